//! A client completes or aborts a multipart upload, possibly one that another client began.

use crate::client::Client;
use crate::completion::Completion;
use crate::linearizability::Outcome;
use openlake_object::StoreError;
use std::rc::Rc;

/// The least and most pause before the same client tries again, in microseconds.
const AGAIN_US: (u64, u64) = (1_000, 800_000);

impl Client {
    /// Calls Complete once, and tells the history what the reply says of the write as a whole.
    pub async fn complete(&self, completion: &Rc<Completion>) {
        completion.calls.set(completion.calls.get() + 1);
        if completion.calls.get() > 1 {
            self.history.count("complete repeated");
        }
        let text = format!(
            "{} completes upload {:02x?}, call {}",
            self.name,
            &completion.upload[..4],
            completion.calls.get()
        );
        self.history.event(self.runtime.now(), &text);
        let (name, condition) = (self.key(completion.key), self.condition(completion.when));
        let too_late = completion.aborted.get();
        let parts = std::slice::from_ref(&completion.part);
        let result = self
            .store
            .complete_upload(completion.bucket, &name, completion.upload, parts, condition)
            .await;
        completion.ended.set(completion.ended.get() + 1);
        if let Ok(info) = &result
            && let Err(wrong) = self.values.of_head(info)
        {
            self.problem(format!("completing an upload of key {}: {wrong}", completion.key));
        }
        if too_late && result.is_ok() {
            self.problem(format!("an upload of key {} was completed after it was aborted", completion.key));
        }
        let outcome = match result.as_ref().err() {
            // Another Complete or Abort of the same upload was faster to change its record.
            Some(StoreError::ConditionalConflict) => None,
            Some(StoreError::NoSuchUpload) if completion.abort_begun.get() => None,
            error => self.outcome_of_write(completion.when, error),
        };
        let detail = format!("{:?}", result.map(|info| info.version));
        self.history.event(
            self.runtime.now(),
            &format!("{} has a reply to its complete: {outcome:?} {detail}", self.name),
        );
        completion.done.set(completion.done.get() || outcome == Some(Outcome::Done));
        let alone = completion.calls.get() == 1;
        let tells = match outcome {
            Some(Outcome::Done) => true,
            // What failed or had no effect does so for all calls only if none is in flight; and calls before that had no known outcome may
            // have had an effect, unless a condition was evaluated after them.
            Some(Outcome::ConditionFailed) => completion.calls.get() == completion.ended.get(),
            None => alone,
            Some(_) => false,
        };
        if !tells {
            return;
        }
        if let Some(ticket) = completion.ticket.borrow_mut().take() {
            self.values.completions.remove(completion);
            self.history.end(self.runtime.now(), ticket, outcome, &detail);
        }
    }

    /// Aborts an upload whose completion has no known outcome: either it turns out to be complete, or it never will be.
    pub async fn abort_completion(&self, completion: &Rc<Completion>) {
        completion.abort_begun.set(true);
        let name = self.key(completion.key);
        let result = self.store.abort_upload(completion.bucket, &name, completion.upload).await;
        let text = format!("{} aborts upload {:02x?}: {result:?}", self.name, &completion.upload[..4]);
        self.history.event(self.runtime.now(), &text);
        match result {
            Ok(()) => {
                completion.aborted.set(true);
                self.history.count("complete aborted");
            }
            Err(StoreError::NoSuchUpload) => self.history.count("complete not to be aborted"),
            Err(
                StoreError::Unavailable(_)
                | StoreError::Moved
                | StoreError::Unknown(_)
                | StoreError::ConditionalConflict
                | StoreError::Full,
            ) => {}
            Err(StoreError::NoSuchBucket) if self.values.is_bucket_deleted() => {}
            Err(error) => self.problem(format!("aborting an upload that is being completed ended with {error:?}")),
        }
    }

    /// Repeats a completion until its outcome is known, a few times at most. `numbers`: random numbers, one for each try.
    pub async fn complete_again(&self, completion: &Rc<Completion>, numbers: &[u64]) {
        for number in numbers {
            let pause_us = AGAIN_US.0 + number % (AGAIN_US.1 - AGAIN_US.0);
            self.runtime.sleep(std::time::Duration::from_micros(pause_us)).await;
            if !completion.is_open() {
                return;
            }
            self.complete(completion).await;
        }
    }
}
