//! How a bucket stores a key in its erasure set: on a quorum of all slots, or in one cache slot (cache.md).
//!
//! Reads, writes and the S3 operations are the same code for both. What differs is in this file, in `admission.rs`, which chooses the
//! target, and in `write/put.rs`, which selects the commit protocol.

use crate::error::StoreError;
use crate::metadata::info::CacheWrite;
use crate::set::bucket_view::{BucketView, Terms};
use crate::set::cache_slot::home::CacheHome;
use crate::set::coordinator::{Coordinator, RunningMean};
use crate::set::quorum::Quorum;
use openlake_drive::{Request, Want};
use openlake_peer::SetLayout;
use std::rc::Rc;
use std::time::Duration;

#[derive(Clone)]
pub(crate) enum Target {
    Quorum,
    /// Operations see a set of one slot, number 0.
    CacheSlot(Rc<CacheHome>),
}

/// The constant properties of a kind of bucket, and of its targets.
pub(crate) struct Properties {
    /// Other slots can replace a shard, so a version can be degraded or unrecoverable.
    pub has_redundancy: bool,
    /// Drives evict objects, and so are never full. Their objects do not move to other sets.
    pub evicts: bool,
    /// A slot's answers depend on its device, so they show its health.
    pub shows_health: bool,
    pub has_commit_marks: bool,
    /// Drives can share or copy the shards that they hold.
    pub reuses_shards: bool,
    /// Clients can stage shards themselves.
    pub takes_direct_writes: bool,
    /// A key can have other versions than `null`.
    pub has_versions: bool,
    pub has_quota: bool,
    /// Otherwise every ETag is a CRC64, whatever the bucket's settings are.
    pub has_md5_etags: bool,
    /// What to read of a key without counting as a use of it.
    pub peek: Want,
    /// The blocks of each shard that come with the head.
    pub first_blocks: u32,
    /// A slot gets its blocks of this many stripes in one request, which its drive writes with one submission.
    pub batch_stripes: usize,
}

const QUORUM: Properties = Properties {
    has_redundancy: true,
    evicts: false,
    shows_health: true,
    has_commit_marks: true,
    reuses_shards: true,
    takes_direct_writes: true,
    has_versions: true,
    has_quota: true,
    has_md5_etags: true,
    peek: Want::Heads,
    // The first stripe and the next one.
    first_blocks: 2,
    batch_stripes: 4,
};

const CACHE_SLOT: Properties = Properties {
    has_redundancy: false,
    evicts: true,
    // A cache answers from memory even if its device hangs.
    shows_health: false,
    has_commit_marks: false,
    reuses_shards: false,
    takes_direct_writes: false,
    has_versions: false,
    has_quota: false,
    has_md5_etags: false,
    peek: Want::Base,
    // A stripe has one block. An object of 2 MiB takes one message, and is verified before its first byte is sent.
    first_blocks: 16,
    batch_stripes: 16,
};

impl BucketView {
    pub(crate) fn properties(self) -> &'static Properties {
        match self.cache {
            None => &QUORUM,
            Some(_) => &CACHE_SLOT,
        }
    }
}

impl Target {
    pub fn properties(&self) -> &'static Properties {
        match self {
            Target::Quorum => &QUORUM,
            Target::CacheSlot(_) => &CACHE_SLOT,
        }
    }
    pub fn cache_home(&self) -> Option<&CacheHome> {
        match self {
            Target::Quorum => None,
            Target::CacheSlot(home) => Some(home),
        }
    }
    /// Refuses a client's operation whose bucket has another kind. Its write would be stored where no reader looks for it.
    pub(super) fn check_kind(&self, terms: Option<Terms>, bucket: u64) -> Result<(), StoreError> {
        match (self, terms) {
            (Target::Quorum, Some(terms)) if terms.cache.is_some() && terms.fence.bucket == bucket => {
                Err(StoreError::Unavailable("this operation does not support cache buckets".to_owned()))
            }
            _ => Ok(()),
        }
    }
    pub(super) fn quorum(&self, set: &SetLayout) -> Quorum {
        match self {
            Target::Quorum => Quorum::of(set),
            Target::CacheSlot(_) => Quorum::new(1, 0),
        }
    }
    /// The set's number for a slot of an operation.
    pub(super) fn slot(&self, slot: u8) -> u8 {
        self.cache_home().map_or(slot, |home| home.slot)
    }
    /// The timeout of one call, if `left` remains of the operation's `deadline`.
    pub(super) fn timeout(&self, request: &Request, deadline: Duration, left: Duration) -> Duration {
        let share = deadline / 4;
        match (self, request) {
            // `call_cache_home` has the timeout.
            (Target::CacheSlot(_), _) => left,
            // The drive may have to free space first, and a slot that misses one part of a body is lost for all of it. If enough others are
            // faster, the sender continues without it.
            (Target::Quorum, Request::Stage(_) | Request::StageCopy { .. }) => left,
            // On a contended key a prepare may wait behind others, as long as enough time is left for the accept.
            (Target::Quorum, Request::Prepare { .. }) => left.saturating_sub(share).max(share).min(left),
            (Target::Quorum, _) => share.min(left),
        }
    }
    /// The estimate of the bytes that a drive sends with a head.
    pub fn first_bytes<'core>(&self, coordinator: &'core Coordinator) -> &'core RunningMean {
        match self {
            Target::Quorum => &coordinator.first_bytes,
            Target::CacheSlot(_) => &coordinator.first_cache_bytes,
        }
    }
    /// Whether it counts as empty without being asked. Starting a read over would only wait for it again.
    pub fn is_absent(&self) -> bool {
        self.cache_home().is_some_and(CacheHome::is_absent)
    }
    /// The error of a read that has not returned a byte yet. In a cache bucket an outage is a miss.
    pub fn read_error(&self, error: StoreError) -> StoreError {
        match self.cache_home() {
            Some(home) if (error.is_outage() || error == StoreError::Moved) && !home.terms_expired.get() => StoreError::NoSuchKey,
            _ => error,
        }
    }
    /// What became of the request's acknowledged writes. `None`: they are durable.
    pub fn outcome(&self) -> Option<CacheWrite> {
        self.cache_home().map(CacheHome::outcome)
    }
    pub(super) fn note_terms_expired(&self) {
        if let Some(home) = self.cache_home() {
            home.terms_expired.set(true);
        }
    }
}
