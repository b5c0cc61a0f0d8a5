//! Operations on a link run in steps of a few seconds, so that any node can continue them. The client holds their state, as a token.

use crate::error::StoreError;
use crate::link::wire::{decode, encode};
use openlake_checksum::hex;
use std::time::Duration;

/// How long a step works before it reports.
pub(super) const STEP: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkOperation {
    Flush,
    Sync,
    Warm,
    Evict,
    Unlink { is_forced: bool },
}

wire_enum!(LinkOperation { 1 => Flush {}, 2 => Sync {}, 3 => Warm {}, 4 => Evict {}, 5 => Unlink { is_forced } });

/// The progress of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// `None`: it is complete.
    pub token: Option<String>,
    pub phase: LinkOperation,
    /// Of all steps of the phase so far.
    pub objects: u64,
    pub bytes: u64,
}

/// What a token says.
#[derive(Clone, Debug)]
pub(super) struct Progress {
    pub link: u64,
    pub phase: LinkOperation,
    /// The last key that is done.
    pub after: String,
    /// For a flush: the leader's term, and the round. For a warm-up: the stub that follows `after`, and its parts that are done. For
    /// unlinking: the bucket's revision.
    pub version: u64,
    pub count: u64,
    pub objects: u64,
    pub bytes: u64,
    /// Of the object that follows `after`.
    pub partial_bytes: u64,
    /// The last object that a warm-up had to skip, and why.
    pub refusal: String,
}

wire_struct!(Progress {
    link,
    phase,
    after,
    version,
    count,
    objects,
    bytes,
    partial_bytes,
    refusal
});

impl Progress {
    pub fn new(link: u64, phase: LinkOperation) -> Progress {
        Progress {
            link,
            phase,
            after: String::new(),
            version: 0,
            count: 0,
            objects: 0,
            bytes: 0,
            partial_bytes: 0,
            refusal: String::new(),
        }
    }
    pub fn parse(token: &str, link: u64) -> Result<Progress, StoreError> {
        let byte = |at: usize| u8::from_str_radix(token.get(at..at + 2)?, 16).ok();
        let bytes: Option<Vec<u8>> = (0..token.len()).step_by(2).map(byte).collect();
        let progress = bytes.and_then(|bytes| decode::<Progress>(&bytes));
        let invalid = || StoreError::Invalid("The continuation token is not one of this link: start the operation again.".to_owned());
        progress.filter(|progress| progress.link == link).ok_or_else(invalid)
    }
    pub fn into_step(self, is_done: bool) -> Step {
        Step {
            token: (!is_done).then(|| hex(&encode(&self))),
            phase: self.phase,
            objects: self.objects,
            bytes: self.bytes.saturating_add(self.partial_bytes),
        }
    }
}
