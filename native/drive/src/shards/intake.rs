//! Shards that clients supply themselves (direct.md, "Writes").
//!
//! An intake admits each block once, and only between the coordinator's two requests. So the digests describe exactly the staged bytes, and
//! a client cannot stage anything under a write id after its parity was verified. Intakes are in memory only, like staged shards.

use crate::mutation::{Mutation, is_on};
use crate::protocol::chunk::STAGED_BLOCK_SHIFTS;
use crate::protocol::{Answer, Ballot, Chunk, ExpectedShard, ShardDigests, StagePart, SuppliedBlocks, WriteId};
use crate::volume::Volume;
use openlake_erasure::Fingerprint;
use openlake_io::{Instant, Runtime};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// An intake without a request for this long has lost its client or its coordinator.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// The fingerprint, the longest key, and the checksums of 128 MiB.
const INTAKE_BYTES: usize = Fingerprint::BYTES + (18 << 10);
/// Further uploads are relayed.
const MIN_INTAKES: usize = 16;
/// A signer may have this many intakes for each that is free: seven eighths of all, if it is alone.
const OWN_PER_FREE: usize = 7;

struct Intake {
    shard: ExpectedShard,
    fingerprint: Fingerprint,
    checksums: Vec<(u64, u32)>,
    admitted_bytes: u64,
    /// Those of them that the device has.
    staged_bytes: u64,
    min_ballot: Ballot,
    touched: Instant,
}

/// The open intakes of a drive.
pub(crate) struct Intakes {
    runtime: Runtime,
    volume: Rc<Volume>,
    limit: usize,
    open: RefCell<BTreeMap<WriteId, Intake>>,
}

impl Intakes {
    /// They may take about `memory_bytes`.
    pub fn new(runtime: &Runtime, volume: &Rc<Volume>, memory_bytes: u64) -> Intakes {
        Intakes {
            runtime: runtime.clone(),
            volume: volume.clone(),
            limit: (memory_bytes as usize / INTAKE_BYTES).max(MIN_INTAKES),
            open: RefCell::default(),
        }
    }
    /// Answers `OpenIntake`.
    pub fn open(&self, shard: ExpectedShard) -> Answer {
        self.expire();
        let mut open = self.open.borrow_mut();
        if open.len() >= self.limit {
            return Answer::Failed(format!("the drive has its maximum of {} direct uploads", self.limit));
        }
        // One signer leaves a share of what is free to the others.
        let free = self.limit - open.len();
        let own = || open.values().filter(|intake| intake.shard.signer == shard.signer).count();
        if open.len() >= free * OWN_PER_FREE && own() >= free * OWN_PER_FREE {
            return Answer::Failed("the access key has its share of the drive's direct uploads".to_owned());
        }
        if !STAGED_BLOCK_SHIFTS.contains(&shard.block_shift) || open.contains_key(&shard.write_id) {
            return Answer::Failed("the shard is expected already, or its block size is invalid".to_owned());
        }
        // An `Unstage` has overtaken this request.
        if self.volume.was_unstaged(shard.write_id) {
            return Answer::NotStaged;
        }
        let intake = Intake {
            fingerprint: Fingerprint::new(shard.seed),
            checksums: Vec::new(),
            admitted_bytes: 0,
            staged_bytes: 0,
            min_ballot: Ballot::ZERO,
            touched: self.runtime.now(),
            shard: ExpectedShard {
                key: shard.key.to_own(),
                ..shard
            },
        };
        open.insert(intake.shard.write_id, intake);
        Answer::Ack
    }
    /// The shard that a client may supply under this write id.
    pub fn expected(&self, write_id: WriteId) -> Option<ExpectedShard> {
        self.open.borrow().get(&write_id).map(|intake| intake.shard.clone())
    }
    /// Adds the digests of the next blocks of a shard, and returns the part to stage. `None`: they are not expected.
    pub fn admit(&self, supplied: SuppliedBlocks) -> Option<StagePart> {
        let (mut open, now) = (self.open.borrow_mut(), self.runtime.now());
        let (shard, offset, chunk) = (supplied.shard, supplied.offset, Chunk { blocks: supplied.blocks });
        // The intake may have been opened again, with another seed, while the blocks were digested.
        let is_open = |intake: &&mut Intake| intake.shard == shard && now.since(intake.touched) < IDLE_TIMEOUT;
        let intake = open.get_mut(&shard.write_id).filter(is_open)?;
        let end = offset.checked_add(chunk.len() as u64)?;
        let is_next = offset == intake.admitted_bytes;
        let has_whole_blocks = end == shard.length || end < shard.length && chunk.len().is_multiple_of(1 << shard.block_shift);
        if !has_whole_blocks || chunk.is_empty() || !is_next && !is_on(Mutation::IntakeRewritten) {
            return None;
        }
        if is_next {
            intake.fingerprint.merge(&supplied.fingerprint);
            intake.checksums.extend(supplied.checksums);
        }
        (intake.admitted_bytes, intake.touched) = (intake.admitted_bytes.max(end), now);
        Some(StagePart {
            key: shard.key,
            write_id: shard.write_id,
            block_shift: shard.block_shift,
            shard_length: shard.length,
            offset,
            chunk,
        })
    }
    /// Records the outcome of staging `bytes` that were admitted. After a failure the shard can never be complete.
    pub fn note_staged(&self, write_id: WriteId, bytes: u64, answer: &Answer) {
        if let (Some(intake), Answer::Staged { min_ballot }) = (self.open.borrow_mut().get_mut(&write_id), answer) {
            intake.staged_bytes += bytes;
            (intake.min_ballot, intake.touched) = (intake.min_ballot.max(*min_ballot), self.runtime.now());
        }
    }
    /// Answers `CloseIntake`.
    pub fn close(&self, write_id: WriteId) -> Answer {
        match self.open.borrow_mut().remove(&write_id) {
            Some(intake) if intake.staged_bytes >= intake.shard.length => Answer::Supplied(Box::new(ShardDigests {
                min_ballot: intake.min_ballot,
                checksums: intake.checksums,
                fingerprint: intake.fingerprint.finish().into(),
            })),
            Some(intake) => {
                self.discard(&intake);
                Answer::NotStaged
            }
            None => Answer::NotStaged,
        }
    }
    /// The coordinator has given up.
    pub fn forget(&self, write_id: WriteId) {
        self.open.borrow_mut().remove(&write_id);
    }
    /// Frees the shards of idle intakes.
    pub fn expire(&self) {
        let (mut open, now) = (self.open.borrow_mut(), self.runtime.now());
        for (_, intake) in open.extract_if(.., |_, intake| now.since(intake.touched) >= IDLE_TIMEOUT) {
            self.discard(&intake);
        }
    }
    /// If no client has used the intake, the coordinator may be staging the relayed body under the same write id.
    fn discard(&self, intake: &Intake) {
        if intake.admitted_bytes > 0 {
            self.volume.unstage(intake.shard.write_id);
        }
    }
    pub fn memory_bytes(&self) -> usize {
        self.open.borrow().len() * INTAKE_BYTES
    }
}
