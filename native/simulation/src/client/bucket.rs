//! Deleting the bucket during the load. That succeeds only while it is empty, so it is no event for the keys: their histories continue in
//! the bucket that replaces it. A write that slipped into the old one would be missing from them.

use crate::client::Client;
use crate::linearizability::{Action, Outcome, When};
use crate::values::BUCKET;
use openlake_object::{BucketView, StoreError};

impl Client {
    /// Deletes all keys, then the bucket, and creates it again.
    pub async fn replace_bucket(&self) {
        for key in 0..self.values.keys.len() {
            self.delete(key, When::Always).await;
        }
        self.values.note_bucket_deleted();
        // Its setting goes with it.
        let action = Action::Delete { when: When::Always };
        let ticket = self
            .history
            .begin(self.runtime.now(), self.values.setting(), &self.name, action, "with the bucket");
        let deleted = self.store.catalog.delete_bucket(BUCKET).await;
        let outcome = match deleted {
            Ok(true) => Some(Outcome::Done),
            Ok(false) => None,
            Err(_) => Some(Outcome::Unknown),
        };
        self.history.end(self.runtime.now(), ticket, outcome, "");
        self.history
            .event(self.runtime.now(), &format!("{} deletes the bucket: {deleted:?}", self.name));
        match deleted {
            Ok(true) => {
                self.history.count("bucket deleted");
                let _ = self.create_bucket().await;
            }
            Ok(false) => self.history.count("bucket not empty"),
            Err(
                StoreError::Unavailable(_)
                | StoreError::Moved
                | StoreError::Unknown(_)
                | StoreError::ConditionalConflict
                | StoreError::NoSuchBucket,
            ) => {
                self.history.count("bucket deletion failed");
            }
            Err(error) => self.problem(format!("deleting the bucket ended with {error:?}")),
        }
    }

    /// Creates the bucket again; `None` while that is impossible, or if another client was faster.
    pub(crate) async fn create_bucket(&self) -> Option<BucketView> {
        let created = self.store.catalog.create_bucket(BUCKET).await;
        self.history
            .event(self.runtime.now(), &format!("{} creates the bucket: {created:?}", self.name));
        match created {
            Ok(view) => return Some(view),
            Err(
                StoreError::PreconditionFailed
                | StoreError::Unavailable(_)
                | StoreError::Moved
                | StoreError::Unknown(_)
                | StoreError::ConditionalConflict,
            ) => self.history.count("bucket unavailable"),
            Err(error) => self.problem(format!("creating the bucket ended with {error:?}")),
        }
        None
    }
}
