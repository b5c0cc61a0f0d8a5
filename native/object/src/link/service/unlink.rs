//! Removes a link, so that an ordinary bucket remains. It compares both sides, stops new stubs, and then looks for the existing ones.

use crate::bucket::lookup::live_record;
use crate::bucket::record::BucketRecord;
use crate::bucket::revision::bring_into_force;
use crate::bucket::settings;
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::records::LocalPage;
use crate::link::eviction::evict::partial_fetches;
use crate::link::record::difference::{Difference, DifferenceKind};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::Health;
use crate::link::record::settings::setting_name;
use crate::link::record::step::{LinkOperation, Progress};
use crate::link::record::tally::Tally;
use crate::link::verification::verify::Verifier;
use crate::metadata::link_mark::is_stub;
use crate::set::bucket_view::LinkView;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use std::time::Duration;

/// How long pending writes may take before they are a reason to refuse.
const FLUSH_WAIT: Duration = Duration::from_secs(8);
const KEYS_AT_ONCE: usize = 64;

/// What a stage of unlinking has found.
enum Verdict {
    Passed,
    /// The next step continues.
    Unfinished,
    /// Why the bucket is not unlinked without force, as the predicate of a sentence about it.
    Refused(String),
}

impl Link {
    /// Does the next part. Returns whether the bucket is unlinked.
    pub async fn unlink(&self, is_forced: bool, progress: &mut Progress) -> Result<bool, StoreError> {
        let name = &self.name;
        let record = live_record(&self.store().buckets, name).await?;
        if record.view.revision != self.bucket.revision {
            return Ok(false);
        }
        match self.prepare_unlink(&record, is_forced, progress).await? {
            Verdict::Passed => {}
            Verdict::Unfinished => return Ok(false),
            Verdict::Refused(reason) => {
                if self.view.is_unlinking {
                    self.set_unlinking(&record, false).await?;
                }
                return Err(StoreError::invalid_state(format!(
                    "The bucket {name} {reason}, or unlink it with force."
                )));
            }
        }
        self.context.set_link(name, &record, None).await?;
        // Otherwise it goes with the bucket.
        let _ = settings::write(&self.store().buckets, name, &setting_name(self.view.id), None, &Condition::None).await;
        Ok(true)
    }

    /// Passes once neither side has data that the other one was to get.
    async fn prepare_unlink(&self, record: &BucketRecord, is_forced: bool, progress: &mut Progress) -> Result<Verdict, StoreError> {
        if self.view.mode.imports() {
            if !is_forced && let Some(reason) = self.why_not_imported().await? {
                return Ok(Verdict::Refused(reason.to_owned()));
            }
            let verdict = match self.view.is_unlinking {
                false => self.stop_imports(record, is_forced, progress).await?,
                true => self.remove_stubs(record, is_forced, progress).await?,
            };
            if !matches!(verdict, Verdict::Passed) {
                return Ok(verdict);
            }
        }
        if !is_forced && let Some(reason) = self.why_pending().await? {
            return Ok(Verdict::Refused(format!(
                "has writes that have not reached its remote{reason}. Flush it"
            )));
        }
        Ok(Verdict::Passed)
    }

    async fn why_not_imported(&self) -> Result<Option<&'static str>, StoreError> {
        if self.state().await?.imported.is_none() {
            return Ok(Some("has not imported all keys of its remote yet. Wait for that and warm it"));
        }
        let is_held = !Health::read(self).await?.hold.is_empty();
        Ok(is_held.then_some("differs from its remote, and its import is held. Follow the reason in its status"))
    }

    /// Compares a page of both sides. After the last one, the link makes no more stubs.
    async fn stop_imports(&self, record: &BucketRecord, is_forced: bool, progress: &mut Progress) -> Result<Verdict, StoreError> {
        if !is_forced {
            let (reason, is_last_page) = Box::pin(self.compare_page(progress)).await?;
            if let Some(reason) = reason {
                return Ok(Verdict::Refused(reason));
            }
            if !is_last_page {
                return Ok(Verdict::Unfinished);
            }
        }
        self.set_unlinking(record, true).await?;
        Ok(Verdict::Unfinished)
    }

    async fn set_unlinking(&self, record: &BucketRecord, is_unlinking: bool) -> Result<(), StoreError> {
        let view = LinkView { is_unlinking, ..self.view };
        self.context.set_link(&self.name, record, Some(view)).await
    }

    /// Looks for stubs on a page. Force deletes them.
    async fn remove_stubs(&self, record: &BucketRecord, is_forced: bool, progress: &mut Progress) -> Result<Verdict, StoreError> {
        // The link may have made stubs again between two revisions.
        if progress.version != record.view.revision.clock {
            bring_into_force(&self.store().buckets, &self.name, record.view).await?;
            *progress = Progress::new(progress.link, progress.phase);
            progress.version = record.view.revision.clock;
        }
        let LocalPage { rows, end, unknown } = self.page("", &progress.after).await?;
        if let Some((key, _)) = unknown {
            let key = String::from_utf8_lossy(&key);
            return Err(StoreError::Unavailable(format!(
                "the state of {key} is unknown. Overwrite or delete it if that lasts"
            )));
        }
        let stubs: Vec<_> = rows.iter().filter(|(_, head)| is_stub(head)).collect();
        if !is_forced && let Some((key, _)) = stubs.first() {
            let key = String::from_utf8_lossy(key);
            let reason = format!("has objects whose data is only at its remote, such as {key}. Warm it");
            return Ok(Verdict::Refused(reason));
        }
        let nothing = Bytes::new();
        let removed = stream::iter(stubs).map(|(key, head)| self.put_tombstone(key, head, &nothing));
        match removed.buffer_unordered(KEYS_AT_ONCE).try_collect::<()>().await {
            Err(failure) if failure == Failure::superseded() => return Ok(Verdict::Unfinished),
            removed => removed?,
        }
        progress.objects += rows.len() as u64;
        progress.bytes += rows.iter().map(|(_, head)| head.size).sum::<u64>();
        if let Some(end) = end {
            progress.after = end;
            return Ok(Verdict::Unfinished);
        }
        for partial in partial_fetches(self, "").await? {
            // Otherwise the sweep of uploads removes it.
            let _ = self.upload_of(&partial.key, partial.origin).await?.abort().await;
        }
        Ok(Verdict::Passed)
    }

    /// Returns why the remote may have more than the bucket, and whether the page was the last. A remote that cannot be
    /// used must not keep a bucket linked, as it may have been shut down for good.
    async fn compare_page(&self, progress: &mut Progress) -> Result<(Option<String>, bool), StoreError> {
        let compare = async { Verifier::of_all(self, &*self.remote().await?).advance(progress).await };
        let compared = compare.await;
        // An unlink reports no counts, so its token need not carry them.
        progress.tally = Tally::default();
        match compared {
            Ok((differences, is_done)) => {
                let reason = |Difference { key, kind, .. }| match kind {
                    DifferenceKind::Missing | DifferenceKind::Archived => None,
                    DifferenceKind::Unlisted => Some(format!(
                        "may lack keys that its remote does not list, as with {key}. Follow the reason that 'openlake remote verify' gives"
                    )),
                    _ => Some(format!("lacks changes that were made at its remote, such as {key}. Warm it")),
                };
                Ok((differences.into_iter().find_map(reason), is_done))
            }
            Err(failure) if matches!(failure.cause, Cause::Unavailable | Cause::Denied | Cause::Suspended) && self.is_unusable().await => {
                Ok((None, true))
            }
            Err(failure) => Err(failure.into()),
        }
    }

    async fn is_unusable(&self) -> bool {
        self.remote().await.is_err() || self.probe().await.is_err()
    }

    /// Flushes for a while. `None`: the remote has all earlier writes.
    async fn why_pending(&self) -> Result<Option<String>, StoreError> {
        let (mut flush, until) = (
            Progress::new(self.view.id, LinkOperation::Flush),
            self.coordinator().after(FLUSH_WAIT),
        );
        while self.coordinator().runtime.now() < until {
            if self.count_pending(1).await?.is_some() || self.flush(&mut flush).await? {
                return Ok(None);
            }
        }
        Ok(Some(
            self.state()
                .await?
                .upload_failure
                .map(|failure| format!(" ({})", failure.text))
                .unwrap_or_default(),
        ))
    }
}
