//! One pass over a range: copies each leaving key that its target lacks, or holds in another version or on too few drives
//! (rebalancing.md, "Moving a range").

use crate::error::StoreError;
use crate::list::set_cursor::after;
use crate::pacing::pace::MAX_AT_ONCE;
use crate::protocol::evaluate::Finding;
use crate::read::locate::{Need, locate};
use crate::read::loss::{find_loss, locate_for_copy};
use crate::read::version::ReadError;
use crate::rebalance::budget::MAX_KEYS;
use crate::rebalance::duplicates::fingerprint_of;
use crate::rebalance::mover::Mover;
use crate::rebalance::pacing::CopyPace;
use crate::rebalance::range::{PAGE_ROWS, Range, SPACES, is_same_version, next_bucket, read_page, read_target_page, size_of};
use crate::rebalance::running_move::RunningMove;
use crate::rebalance::status::{Halt, MAX_STUCK, TARGET_DEGRADED, TARGET_FULL};
use crate::set::operation::Operation;
use crate::write::duplicates::Fingerprint;
use crate::write::transfer::{Transferred, needed_to_transfer, transfer};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{OptionFuture, try_join_all};
use futures_util::stream::FuturesUnordered;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Head, Key, Kind, Position, Space};
use openlake_qos::Direction;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// The requests that a copy sends to one drive of its source, about.
const REQUESTS_PER_COPY: u64 = 3;

/// What a pass has found.
#[derive(Clone, Copy, Default)]
pub(super) struct Tally {
    /// All leaving keys of the range, whether or not they had to be copied.
    pub keys: u64,
    pub bytes: u64,
    /// Copied by this pass.
    pub copied_bytes: u64,
    /// The time spent on pages of the source and the targets, without copies.
    pub comparison: Duration,
}

/// A key that its target is not known to hold in the source's version.
struct Difference {
    key: Key,
    target: u32,
    /// The payload bytes that it adds to the target: none if it has a duplicate.
    size: u64,
    in_source: Option<Head>,
    fingerprint: Option<Fingerprint>,
    in_target: Finding,
}

pub(super) struct Pass<'run> {
    mover: &'run Mover,
    running: &'run RunningMove,
    range: &'run Range,
    /// The sequence of the seal. Under it, clients wait, so the pass neither rests nor checks its targets.
    seal: Option<u64>,
    tally: Cell<Tally>,
    /// Of the leaving keys so far. Duplicates count once, as they do in the used bytes of a drive.
    fingerprints: RefCell<BTreeSet<Fingerprint>>,
    failed: RefCell<Vec<(Key, String)>>,
}

impl<'run> Pass<'run> {
    pub fn new(mover: &'run Mover, running: &'run RunningMove, range: &'run Range, seal: Option<u64>) -> Pass<'run> {
        Pass {
            mover,
            running,
            range,
            seal,
            tally: Cell::default(),
            fingerprints: RefCell::default(),
            failed: RefCell::default(),
        }
    }

    /// Under a seal, success means that the targets hold all that leaves in the range.
    pub async fn run(self) -> Result<Tally, Halt> {
        let Range { start, end, .. } = self.range;
        let mut next = Some(start.clone());
        while let Some(Position { bucket, name }) = next.filter(|next| next < end) {
            let spaces = SPACES.map(|space| self.copy_space(Key::new(bucket, space, name.clone())));
            if self.seal.is_some() {
                try_join_all(spaces).await?;
            } else {
                for space in spaces {
                    space.await?;
                }
            }
            if bucket == end.bucket {
                break;
            }
            // Buckets may have received their first key since the range was chosen.
            let bucket = next_bucket(&self.in_source(Key::new(bucket, Space::Object, Bytes::new()))?).await?;
            next = bucket.map(|bucket| Position { bucket, ..Position::START });
        }
        let failed = self.failed.take();
        if failed.is_empty() {
            Ok(self.tally.get())
        } else {
            Err(Halt::Failed(failed))
        }
    }

    fn in_source(&self, key: Key) -> Result<Rc<Operation>, StoreError> {
        let operation = self.mover.operation(&self.running.layout, self.running.source, key)?;
        if let Some(sequence) = self.seal {
            operation.under_seal(sequence);
        }
        Ok(operation)
    }

    fn count(&self, change: impl FnOnce(&mut Tally)) {
        let mut tally = self.tally.get();
        change(&mut tally);
        self.tally.set(tally);
    }

    /// Copies the keys of one space, from `from` to the end of the range. One family may fill many pages.
    async fn copy_space(&self, mut from: Key) -> Result<(), Halt> {
        let (end, runtime) = (&self.range.end, &self.mover.coordinator.runtime);
        let mut limit = (self.range.rows + 1).min(PAGE_ROWS);
        loop {
            let began = runtime.now();
            let page = read_page(&self.in_source(from.clone())?, limit).await?;
            self.mover.pace.note_own(1);
            let mut leaving: BTreeMap<u32, Vec<(Key, Finding, u64)>> = BTreeMap::new();
            for (key, finding) in page.rows {
                let exists = finding != Finding::Absent && end.is_after(key.bucket, &key.name);
                if let Some(target) = self.running.target_of(&key).filter(|_| exists) {
                    let is_first = fingerprint_of(&key, &finding).is_none_or(|found| self.fingerprints.borrow_mut().insert(found));
                    let size = if is_first { size_of(&finding) } else { 0 };
                    self.count(|tally| (tally.keys, tally.bytes) = (tally.keys + 1, tally.bytes + size));
                    leaving.entry(target).or_default().push((key, finding, size));
                }
            }
            let compared = try_join_all(leaving.into_iter().map(|(target, rows)| self.differences(target, rows))).await?;
            self.count(|tally| tally.comparison += runtime.now().since(began));
            let differences: Vec<Difference> = compared.into_iter().flatten().collect();
            for batch in differences.chunks(MAX_KEYS) {
                self.copy_batch(batch).await?;
            }
            match page.cover.map(|cover| after(&cover)) {
                Some(name) if end.is_after(from.bucket, &name) => from.name = name,
                _ => return Ok(()),
            }
            limit = PAGE_ROWS;
        }
    }

    /// Compares rows of the source, which are in order, with their target.
    async fn differences(&self, target: u32, rows: Vec<(Key, Finding, u64)>) -> Result<Vec<Difference>, Halt> {
        let (mut differences, mut rows) = (Vec::new(), rows.into_iter().peekable());
        // The target also has keys from other sets in between, so each page begins at the next key in question.
        while let Some(first) = rows.peek().map(|(key, ..)| key.clone()) {
            let operation = self.mover.operation(&self.running.layout, target, first)?;
            let page = read_target_page(&operation, (rows.len() * 4).min(PAGE_ROWS)).await;
            let page = page.map_err(|error| Halt::Waiting(TARGET_DEGRADED, error.to_string()))?;
            let mut held: BTreeMap<Key, Finding> = page.rows.into_iter().collect();
            while let Some((key, in_source, size)) = rows.next_if(|(key, ..)| page.cover.as_ref().is_none_or(|cover| key.name <= *cover)) {
                let in_target = held.remove(&key).unwrap_or(Finding::Absent);
                let fingerprint = fingerprint_of(&key, &in_source);
                let has_duplicate = fingerprint.is_some() && fingerprint == fingerprint_of(&key, &in_target);
                match (&in_source, &in_target) {
                    (Finding::Committed(one), Finding::Committed(other)) if is_same_version(&one.head, &other.head) => {}
                    _ => differences.push(Difference {
                        key,
                        target,
                        size: if has_duplicate { 0 } else { size },
                        in_source: in_source.found().map(|found| found.head.clone()),
                        fingerprint,
                        in_target,
                    }),
                }
            }
        }
        Ok(differences)
    }

    async fn copy_batch(&self, batch: &[Difference]) -> Result<(), Halt> {
        let (mover, running) = (self.mover, self.running);
        if self.seal.is_none() {
            let mut added: BTreeMap<u32, Vec<_>> = BTreeMap::new();
            for difference in batch {
                let head = difference.in_source.as_ref().filter(|_| difference.size > 0);
                added.entry(difference.target).or_default().push((&difference.key, head));
            }
            try_join_all(added.iter().map(|(target, added)| mover.check_target(running, *target, added))).await?;
        }
        let (mut waiting, mut copies, mut result) = (batch.iter(), FuturesUnordered::new(), Ok(()));
        // After an error, the copies in flight are still finished, so that they leave no staged bytes.
        loop {
            let at_once = match self.seal {
                Some(_) => MAX_AT_ONCE,
                None if mover.is_any_backfilling(running) => 1,
                None => mover.pace.at_once(MAX_AT_ONCE),
            };
            while result.is_ok()
                && copies.len() < at_once
                && let Some(difference) = waiting.next()
            {
                copies.push(self.copy_paced(difference));
            }
            match copies.next().await {
                Some(copied) => result = result.and(copied),
                None => return result,
            }
        }
    }

    /// A key that cannot be copied does not stop the pass, so that the status can name all such keys of the range.
    async fn copy_paced(&self, difference: &Difference) -> Result<(), Halt> {
        let mover = self.mover;
        // Before the copy counts as running: the throttle would park the holder of the lock for those that wait for it.
        let _lock = OptionFuture::from(difference.fingerprint.map(|fingerprint| mover.duplicates.lock(fingerprint))).await;
        let pace = CopyPace::new(mover, self.running);
        let copied = if self.seal.is_some() {
            mover.rate.charge(difference.size);
            self.copy(difference, &pace).await
        } else {
            pace.run(difference.size, self.copy(difference, &pace)).await?
        };
        mover.pace.note_own(REQUESTS_PER_COPY);
        let reason = match copied {
            Ok(bytes) => {
                self.count(|tally| tally.copied_bytes += bytes);
                mover.note_copied(bytes.saturating_sub(pace.reported_bytes.get()));
                return Ok(());
            }
            // A client has overwritten it. The pass under the seal copies its last version.
            Err(ReadError::Vanished) if self.seal.is_none() => return Ok(()),
            Err(ReadError::Vanished) => "its version is no longer stored".to_owned(),
            Err(ReadError::Failed(StoreError::Full)) => {
                return Err(Halt::Waiting(TARGET_FULL, format!("drives of set {} are full", difference.target)));
            }
            Err(ReadError::Failed(error @ StoreError::Moved)) => return Err(error.into()),
            Err(ReadError::Failed(error)) => error.to_string(),
        };
        let mut failed = self.failed.borrow_mut();
        if failed.len() >= MAX_STUCK {
            return Err(Halt::Failed(failed.clone()));
        }
        failed.push((difference.key.clone(), reason));
        Ok(())
    }

    /// Returns the payload bytes copied.
    async fn copy(&self, difference: &Difference, pace: &CopyPace<'_>) -> Result<u64, ReadError> {
        let Difference {
            key, target, in_target, ..
        } = difference;
        let source = self.in_source(key.clone()).map_err(ReadError::Failed)?;
        let located = locate_for_copy(&source, Need::Data { first: 0, count: 0 }).await;
        let Some(mut located) = located.map_err(ReadError::Failed)? else {
            return Ok(0);
        };
        if located.head.kind == Kind::Tombstone && is_on(Mutation::TombstonesStay) {
            return Ok(0);
        }
        let target = self.mover.operation(&self.running.layout, *target, key.clone());
        let target = target.map_err(ReadError::Failed)?;
        let is_same = |head: &Head| is_same_version(head, &located.head);
        let is_held = match in_target {
            Finding::Committed(found) => is_same(&found.head),
            // Usually only its commit mark is missing. If it cannot be resolved, a new copy replaces it.
            Finding::InDoubt(found) if is_same(&found.head) => {
                matches!(locate(&target, Need::Head).await, Ok(Some(held)) if is_same(&held.head))
            }
            Finding::InDoubt(_) | Finding::Absent | Finding::TooFew => false,
        };
        if is_held {
            return Ok(0);
        }
        // This reads the whole version once more, and gives up bytes for good, so errors first get time to pass.
        if self.mover.is_last_attempt(key)
            && !is_on(Mutation::LostBlocksMove)
            && let Some(marked) = Box::pin(find_loss(&source, &located.head)).await
        {
            located = marked;
        }
        let (sealed_copies, head) = (&self.mover.sealed_copies, located.head.clone());
        let candidates = Box::pin(self.mover.candidates(&target, &head)).await.map_err(ReadError::Failed)?;
        let transferred = if self.seal.is_some() {
            Box::pin(sealed_copies.transfer(&source, located, &target, &candidates)).await?
        } else {
            let needed = needed_to_transfer(&target, &head);
            let _memory = target
                .coordinator
                .admit(Direction::Upload, needed)
                .await
                .map_err(ReadError::Failed)?;
            sealed_copies.supersede(key, head.write_id);
            Box::pin(transfer(&source, located, &target, &candidates, Some(pace))).await?
        };
        if transferred == Transferred::Shared {
            return Ok(0);
        }
        self.mover.duplicates.note_stored(key, &head);
        Ok(head.payload_size)
    }
}
