//! Operations on a link run in steps of a few seconds, so that any node can continue them. The client holds their state, as a token.

use crate::error::StoreError;
use crate::link::record::difference::Difference;
use crate::link::record::tally::Tally;
use crate::link::record::wire::{decode, encode};
use openlake_checksum::{hex, vec_from_hex};
use openlake_peer::{wire_enum, wire_struct};
use std::time::Duration;

/// How long a step works before it reports.
pub(crate) const STEP: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LinkOperation {
    #[default]
    Flush,
    Sync,
    /// Follows the remote, even if that costs guarded objects.
    ForcedSync,
    Warm,
    Evict,
    Unlink {
        is_forced: bool,
    },
    /// `reads_data`: it also downloads the objects that have local data.
    Verify {
        repairs: bool,
        reads_data: bool,
    },
    /// A repair that also replaces the newer objects of other writers.
    ForcedRepair {
        reads_data: bool,
    },
}

wire_enum!(LinkOperation {
    1 => Flush {}, 2 => Sync {}, 3 => Warm {}, 4 => Evict {}, 5 => Unlink { is_forced }, 6 => ForcedSync {},
    7 => Verify { repairs, reads_data }, 8 => ForcedRepair { reads_data },
});

/// The progress of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// `None`: it is complete.
    pub token: Option<String>,
    pub phase: LinkOperation,
    /// Of all steps of the phase so far.
    pub objects: u64,
    pub bytes: u64,
    /// What this step of a verification has found, or what an eviction had to keep.
    pub differences: Vec<Difference>,
}

/// What a token says.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    pub link: u64,
    pub phase: LinkOperation,
    /// The last key that is done, or the text of a `Position` while both listings are compared.
    pub after: String,
    /// For a flush: the leader's term, and the round. For a warm-up, an eviction or a verification: the object that follows
    /// `after`, and its parts that are done. For unlinking: the bucket's revision.
    pub version: u64,
    pub count: u64,
    pub objects: u64,
    pub bytes: u64,
    /// Of the object that follows `after`.
    pub partial_bytes: u64,
    /// The last object that had to be skipped and why, or why an import is held.
    pub refusal: String,
    /// It follows the other fields after a hyphen, unless it is empty.
    pub tally: Tally,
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
    refusal;
    tally
});

impl Progress {
    pub fn new(link: u64, phase: LinkOperation) -> Progress {
        Progress {
            link,
            phase,
            ..Progress::default()
        }
    }
    pub fn parse(token: &str, link: u64) -> Result<Progress, StoreError> {
        let (fields, tally) = token.split_once('-').unwrap_or((token, ""));
        let progress = vec_from_hex(fields)
            .and_then(|bytes| decode::<Progress>(&bytes))
            .and_then(|mut progress| {
                if !tally.is_empty() {
                    progress.tally = decode(&vec_from_hex(tally)?)?;
                }
                Some(progress)
            });
        let invalid = || StoreError::Invalid("The continuation token is not one of this link: start the operation again.".to_owned());
        progress.filter(|progress| progress.link == link).ok_or_else(invalid)
    }
    fn token(&self) -> String {
        match self.tally == Tally::default() {
            true => hex(&encode(self)),
            false => format!("{}-{}", hex(&encode(self)), hex(&encode(&self.tally))),
        }
    }
    pub fn into_step(self, is_done: bool, differences: Vec<Difference>) -> Step {
        Step {
            token: (!is_done).then(|| self.token()),
            phase: self.phase,
            objects: self.objects,
            bytes: self.bytes.saturating_add(self.partial_bytes),
            differences,
        }
    }
}
