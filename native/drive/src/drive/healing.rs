//! The drive's interface for its healer: what it lacks, filling it, and the impact on foreground latency.

use crate::acceptor::fill::Filling;
use crate::drive::Drive;
use crate::drive::handoff::OWN_ROUTE;
use crate::health::Health;
use crate::protocol::{Answer, Ballot, Key, Record, ShardName, Want, WriteId};
use crate::repair::change_log::{ChangePage, LogPosition};
use crate::repair::dirty_keys::DirtyKeys;
use crate::repair::gaps::HealProgress;
use crate::repair::scrub_progress::ScrubProgress;
use crate::repair::sync_point::SyncPoint;
use crate::versions::ReplacedManifest;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_io::Instant;
use std::rc::Rc;

/// Marks background work while this guard lives.
pub struct BackgroundWork(Rc<Health>);

impl Drop for BackgroundWork {
    fn drop(&mut self) {
        self.0.impact.end_work();
    }
}

impl Drive {
    /// The minimum ballot of all keys; see [`Filling`].
    pub fn min_ballot(&self) -> Ballot {
        self.parts().acceptor.state().drive_min_ballot
    }
    /// Begins the service of a blank drive.
    pub fn adopt(&self, min_ballot: Ballot, generation: u32) -> LocalBoxFuture<'_, Result<(), Answer>> {
        self.if_serving(self.parts().ownership.adopt(min_ballot, generation))
    }
    /// Forgets what was staged of a shard. Unlike after `Unstage`, it may be staged again at once.
    pub fn discard_staged(&self, write_id: WriteId) {
        self.parts().volume.forget_staged(write_id);
    }
    /// A shard may be staged although it was unstaged just now.
    pub fn allow_staging(&self, write_id: WriteId) {
        self.parts().volume.allow_staging(write_id);
    }
    /// Ends the service of a drive whose slot was given to another one meanwhile. `reason`: whom.
    pub fn supersede(&self, reason: String) {
        self.parts().health.suspect(reason.clone());
        self.parts().ownership.supersede(reason);
    }
    /// Puts a committed version in its place; its bytes come with it, or were staged. One whose family has moved is ignored.
    pub fn fill(&self, key: Key, record: Record, filling: Filling) -> LocalBoxFuture<'_, Answer> {
        Box::pin(async move {
            if let Err(text) = self.refuse_unless_serving() {
                return Answer::Failed(text);
            }
            let parts = self.parts();
            if let Some(answer) = parts.handoff.why_undecided(OWN_ROUTE, &key) {
                return answer;
            }
            if parts.handoff.has_moved(&key) {
                return Answer::Ack;
            }
            let _write = parts.handoff.writes.begin();
            parts.acceptor.fill(key, record, filling).await
        })
    }
    /// Whether the drive holds both shards, and they take the same space.
    pub fn are_shared<'a>(&'a self, one: &'a ShardName, other: &'a ShardName) -> LocalBoxFuture<'a, Result<bool, Answer>> {
        Box::pin(async move {
            self.refuse_unless_serving().map_err(Answer::Failed)?;
            let queries = &self.parts().queries;
            let start = queries.shard_start(one).await?;
            Ok(start.is_some() && start == queries.shard_start(other).await?)
        })
    }
    /// How much the drive still lacks.
    pub fn heal_progress(&self) -> HealProgress {
        let parts = self.parts();
        let (missed, damaged) = parts.repairs.waiting();
        HealProgress {
            blank: parts.ownership.is_blank(),
            backfilling: parts.acceptor.state().backfilling,
            healed: parts.acceptor.gaps.healed(),
            missed: missed as u64,
            damaged: damaged as u64,
        }
    }
    /// All keys of a backfilling drive below `cursor` were filled.
    pub fn note_healed(&self, cursor: Key) -> LocalBoxFuture<'_, Result<(), Answer>> {
        self.if_serving(self.parts().acceptor.note_healed(cursor))
    }
    /// All keys of a backfilling drive were filled.
    pub fn end_healing(&self) -> LocalBoxFuture<'_, Result<(), Answer>> {
        self.if_serving(self.parts().acceptor.end_healing())
    }
    /// What [`Drive::store_scrub_progress`] stored last, also before a restart.
    pub fn scrub_progress(&self) -> LocalBoxFuture<'_, Result<Option<ScrubProgress>, Answer>> {
        Box::pin(async move {
            Ok(self
                .local(ScrubProgress::key())
                .await?
                .and_then(|bytes| ScrubProgress::decode(&bytes)))
        })
    }
    /// What [`Drive::store_sync_point`] stored last, also before a restart.
    pub fn sync_point(&self) -> LocalBoxFuture<'_, Result<Option<SyncPoint>, Answer>> {
        Box::pin(async move { Ok(self.local(SyncPoint::key()).await?.and_then(|bytes| SyncPoint::decode(&bytes))) })
    }
    /// Stores it durably.
    pub fn store_sync_point(&self, point: &SyncPoint) -> LocalBoxFuture<'_, Result<(), Answer>> {
        self.if_serving(self.parts().acceptor.keep_local(SyncPoint::key(), point.encode()))
    }
    /// The end of the drive's change log.
    pub fn end_of_changes(&self) -> LogPosition {
        self.parts().marks.changes.end(&self.parts().runtime)
    }
    /// A page of that log. `None`: it does not have the position.
    pub fn changes_from(&self, from: LogPosition) -> Option<ChangePage> {
        self.parts().marks.changes.page(from)
    }
    /// Whether it has grown so much that the logs of the other drives, which grow alike, should be read.
    pub fn has_many_changes_since(&self, position: LogPosition) -> bool {
        self.parts().marks.changes.has_many_since(position.offset)
    }
    /// The keys that may have a tombstone to collect.
    pub fn dirty_tombstones(&self) -> Rc<DirtyKeys> {
        self.parts().marks.tombstones.clone()
    }
    /// The names of the objects whose uploads may have left something behind, in the space of uploads.
    pub fn dirty_uploads(&self) -> Rc<DirtyKeys> {
        self.parts().marks.uploads.clone()
    }
    async fn local(&self, key: Key) -> Result<Option<Bytes>, Answer> {
        self.refuse_unless_serving().map_err(Answer::Failed)?;
        match self.parts().queries.read(&key, Want::Heads).await {
            Answer::State { state, .. } => Ok(state.records.first().map(|head| head.metadata.clone())),
            other => Err(other),
        }
    }
    /// Stores the scrub's schedule and position durably.
    pub fn store_scrub_progress(&self, progress: &ScrubProgress) -> LocalBoxFuture<'_, Result<(), Answer>> {
        let bytes = progress.encode();
        self.if_serving(self.parts().acceptor.keep_local(ScrubProgress::key(), bytes))
    }
    /// Takes up to `limit` keys that this drive missed, according to hints.
    pub fn take_missed(&self, limit: usize) -> Vec<Key> {
        self.parts().repairs.take_missed(limit)
    }
    /// Takes up to `limit` keys of which a block was found damaged.
    pub fn take_damaged(&self, limit: usize) -> Vec<Key> {
        self.parts().repairs.take_damaged(limit)
    }
    /// Gives keys back that could not be healed yet.
    pub fn put_back(&self, missed: Vec<Key>, damaged: &[Key]) {
        let repairs = &self.parts().repairs;
        repairs.note_missed(missed, false);
        damaged.iter().for_each(|key| repairs.note_damaged(key));
    }
    /// Takes the manifests of multipart objects that newer versions replaced since the last call, and whether there were more.
    pub fn take_replaced_manifests(&self) -> (Vec<ReplacedManifest>, bool) {
        self.parts().marks.replaced.borrow_mut().take()
    }
    /// When parts of an upload were read here last, if that was not long ago.
    pub fn parts_read_at(&self, upload: [u8; 16]) -> Option<Instant> {
        self.parts().queries.part_reads.last(upload)
    }
    /// Whether writers wait for space, or are refused for want of it.
    pub fn lacks_space(&self) -> bool {
        let capacity = &self.parts().capacity;
        capacity.is_awaited() || capacity.is_full()
    }
    /// Keys may have been missed that no queue holds.
    pub fn note_lost(&self) {
        self.parts().repairs.note_missed(Vec::new(), true);
    }
    /// The drive was cut off from its set.
    pub fn note_outage(&self) {
        self.parts().repairs.had_outage.set(true);
    }
    /// Whether either was noted, and not taken yet.
    pub fn has_lost(&self) -> bool {
        self.parts().repairs.has_lost() || self.parts().repairs.had_outage.get()
    }
    /// Whether keys were missed that no queue holds; the flag is cleared.
    pub fn take_lost(&self) -> bool {
        self.parts().repairs.take_lost()
    }
    /// Whether the drive was cut off; the flag is cleared.
    pub fn take_outage(&self) -> bool {
        self.parts().repairs.had_outage.take()
    }
    /// Begins background work such as healing; it ends when the guard is dropped. Latencies with and without such work are compared, see
    /// [`Drive::is_strained`].
    pub fn background_work(&self) -> BackgroundWork {
        self.parts().health.impact.begin_work();
        BackgroundWork(self.parts().health.clone())
    }
    /// Whether background work increases foreground latency considerably.
    pub fn is_strained(&self) -> bool {
        self.parts().health.impact.is_high()
    }
    /// Keys unrecoverable, each with the ballot up to which what the drive lacks of it is unknown.
    pub fn unrecoverable(&self) -> Vec<(Key, Ballot)> {
        self.parts().acceptor.gaps.unrecoverable.to_vec()
    }
    /// Notes such keys, durably, in at most `most_pages` records. False: there was no room for some of them.
    pub fn note_unrecoverable(&self, found: Vec<(Key, Ballot)>, most_pages: usize) -> LocalBoxFuture<'_, Result<bool, Answer>> {
        self.if_serving(self.parts().acceptor.note_unrecoverable(found, most_pages))
    }
    /// These keys are sound again, or gone.
    pub fn forget_unrecoverable<'a>(&'a self, repaired: &'a [Key]) -> LocalBoxFuture<'a, Result<(), Answer>> {
        self.if_serving(self.parts().acceptor.forget_unrecoverable(repaired))
    }
}
