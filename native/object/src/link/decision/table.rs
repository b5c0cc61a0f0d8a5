//! What follows from a comparison, and when an import is held (linked-buckets.md, "Decisions"). Pure, and compiled by the model too.

use super::compare::Comparison;

const BULK_OBJECTS: u64 = 10;
/// Fewer bytes say nothing about the worth of an object.
const BULK_BYTES: u64 = 1 << 20;

/// How a record came to be on both sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    Uploaded,
    /// Release 0.3.0 did not note that.
    Unknown,
    /// Its data was fetched from a store that the link no longer uses, or that was emptied since, and was not verified at this one.
    FormerEndpoint,
    Fetched,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Guard {
    Uploads,
    /// Fetched copies are guarded like uploads. A `WriteBack` link of 0.4.0 has this without having asked for it.
    InheritedAll,
    /// They are guarded, and only a forced import follows a loss or an expiration.
    All,
}

/// What the remote has below the link's prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contents {
    Objects,
    Empty,
    /// It counts as empty, which drops the least.
    Unknown,
}

/// A record and its link.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    pub origin: Origin,
    pub has_data: bool,
    pub uploads: bool,
    pub imports: bool,
    pub guard: Guard,
    pub contents: Contents,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Import,
    /// A client's request has found that the record may be out of date.
    Read,
    Verify,
    Repair,
    ForcedRepair,
    Evict,
    /// A lifecycle rule removes the object, and its backup stays.
    ExpireLocally,
    /// It removes the remote's object too.
    ExpireRemotely,
    /// Of a version from before the link, or before its endpoint changed.
    FirstUpload,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Proceed,
    /// Proceed once the remote has shown that it can serve the bytes.
    Prove,
    Refuse,
    /// Keep the data, and note the remote's attributes.
    Adopt,
    /// Replace the record by the remote's object, or by none.
    Follow,
    /// The same, unless the import is held.
    Count,
    /// The same, but only in a forced import. It holds any other.
    Hold,
    MarkDamaged,
    Upload,
    Report,
}

impl Case {
    /// Whether this cluster answers for the object. Any other one belongs to the remote.
    pub fn is_guarded(self) -> bool {
        match self.origin {
            Origin::Uploaded | Origin::FormerEndpoint => true,
            Origin::Unknown if self.uploads => true,
            Origin::Unknown | Origin::Fetched => self.has_data && (self.guard != Guard::Uploads || self.contents != Contents::Objects),
        }
    }

    /// Whether an object's expiration at the remote is no loss. Where the link imports, that costs the local copy.
    fn accepts_expiration(self, is_confirmed: bool) -> bool {
        if !self.imports || !self.is_guarded() {
            return true;
        }
        let has_consent = is_confirmed || !self.has_data;
        has_consent && self.guard != Guard::All && self.contents == Contents::Objects
    }

    pub fn action(self, purpose: Purpose, comparison: Comparison) -> Action {
        use Comparison::{Damaged, Expired, HeadersChanged, HeadersLost, LateUpload, Missing, Newer, Older, Same, Touched};
        use Purpose::{Evict, ExpireLocally, ExpireRemotely, FirstUpload, ForcedRepair, Import, Read, Repair, Verify};
        let needs_force = self.guard == Guard::All || self.has_data && comparison == Expired { is_confirmed: false };
        let comparison = match comparison {
            Expired { is_confirmed } if !self.accepts_expiration(is_confirmed) => Missing,
            other => other,
        };
        match (purpose, self.is_guarded(), comparison) {
            (Import | Read | Verify | Repair | ForcedRepair | FirstUpload, _, Same | Touched) => Action::Adopt,
            (Import | Read | Verify | Repair | ForcedRepair, true, LateUpload) => Action::Upload,

            (Import | Read, _, HeadersChanged | HeadersLost) => Action::Adopt,
            (Import | Read, true, Damaged) => Action::MarkDamaged,
            (Read, ..) if self.has_data => Action::Refuse,
            (Import | Read, false, _) | (Import | Read, true, Expired { .. }) => Action::Follow,
            (Import | Read, true, Older | Newer | Missing) if needs_force => Action::Hold,
            (Import | Read, true, Older | Newer | Missing) => Action::Count,

            (Verify | Repair | ForcedRepair, _, Expired { .. }) => Action::Proceed,
            (Repair, true, HeadersLost | Damaged | Older | Missing) | (ForcedRepair, true, _) => Action::Upload,
            (Verify | Repair | ForcedRepair, ..) => Action::Report,

            (Evict, false, _) | (Evict, true, Expired { .. }) => Action::Proceed,
            (Evict, true, Same | Touched | HeadersChanged | HeadersLost) => Action::Prove,
            (ExpireLocally, _, Same | Touched | HeadersChanged | HeadersLost | Expired { .. }) => Action::Proceed,
            (Evict | ExpireLocally, ..) => Action::Refuse,

            (ExpireRemotely, _, Same | Missing | Expired { .. }) => Action::Proceed,
            (ExpireRemotely, ..) => Action::Follow,

            (FirstUpload, _, Newer) => Action::Refuse,
            (FirstUpload, ..) => Action::Upload,
        }
    }

    /// Whether the purpose proceeds whatever the remote has, so that it need not be asked.
    pub fn always_proceeds(self, purpose: Purpose) -> bool {
        let proceeds = |comparison| self.action(purpose, comparison) == Action::Proceed;
        Comparison::ALL.into_iter().all(proceeds)
    }

    /// Whether a forced import that drops the object confirms its expiration for the link's mode.
    pub fn confirms_expiration(self, comparison: Comparison) -> bool {
        let is_unconfirmed = comparison == Comparison::Expired { is_confirmed: false };
        is_unconfirmed && !self.accepts_expiration(false) && self.accepts_expiration(true)
    }
}

/// Whether an expiration is confirmed after a request has set the link's options. `was_confirmed` is `None` if the link did not have it.
/// Requests repeat the options that they keep, so only one that adds an expiration declares it, for that mode and endpoint.
pub fn is_confirmed_after_change(was_confirmed: Option<bool>, keeps_mode_and_endpoint: bool) -> bool {
    was_confirmed.is_none_or(|was_confirmed| was_confirmed && keeps_mode_and_endpoint)
}

/// Who wants to follow losses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Trigger {
    /// A periodic import, or that of a warm-up or a listing.
    Automatic,
    /// A read of an evicted object.
    Read,
    Sync,
    ForcedSync,
}

/// The records whose action is `Count` or `Hold`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Losses {
    pub missing: u64,
    pub missing_bytes: u64,
    pub replaced: u64,
    /// Some were replaced by an older version, which no other writer does in passing.
    pub has_rollbacks: bool,
    /// The objects and bytes of all guarded records that were compared. `None`: it was only one key.
    pub out_of: Option<(u64, u64)>,
    /// They are all that the bucket has, not only those of a prefix.
    pub is_whole_bucket: bool,
}

/// What a link knows when it meets losses.
#[derive(Clone, Copy, Debug)]
pub struct Circumstances {
    pub guard: Guard,
    pub contents: Contents,
    /// An earlier import is held. A repair or a restore may be on its way, and leave only a few differences.
    pub is_held: bool,
    /// The link has a new mode or endpoint, its remote may have been empty, or an import has met the action `Hold`.
    pub is_wary: bool,
    /// A verification has reported losses.
    pub is_reported: bool,
    /// The missing objects that were dropped within a day.
    pub recently_dropped: u64,
}

impl Losses {
    pub fn is_bulk(self) -> bool {
        if self.missing + self.replaced >= BULK_OBJECTS {
            return true;
        }
        let Some((objects, bytes)) = self.out_of else { return false };
        // The few objects of a prefix are often replaced together.
        let counted = self.missing + if self.is_whole_bucket { self.replaced } else { 0 };
        let is_most = counted >= 3 && counted * 2 > objects;
        let is_half_gone = self.missing >= 2 && self.missing * 2 >= objects;
        let are_most_bytes_gone = self.missing_bytes >= BULK_BYTES && self.missing_bytes * 2 > bytes;
        is_most || is_half_gone || are_most_bytes_gone
    }

    /// Whether the local objects stay until someone chooses a side.
    pub fn are_held(self, trigger: Trigger, link: Circumstances) -> bool {
        if trigger == Trigger::ForcedSync || self.missing + self.replaced == 0 {
            return false;
        }
        let is_emptied = self.missing > 0 && link.contents != Contents::Objects;
        let adds_up = self.missing > 0 && link.recently_dropped + self.missing >= BULK_OBJECTS;
        let needs_sync = match trigger {
            Trigger::Automatic => self.has_rollbacks || link.is_reported,
            Trigger::Read => self.has_rollbacks,
            Trigger::Sync | Trigger::ForcedSync => false,
        };
        link.guard == Guard::All || link.is_held || link.is_wary || self.is_bulk() || is_emptied || adds_up || needs_sync
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bulk_is_many_objects_or_most_of_a_few() {
        let is_bulk = |objects, missing, replaced| {
            let losses = Losses {
                missing,
                replaced,
                out_of: Some((objects, 0)),
                is_whole_bucket: true,
                ..Losses::default()
            };
            losses.is_bulk()
        };
        assert_eq!([is_bulk(1, 0, 1), is_bulk(2, 1, 1), is_bulk(19, 9, 0)], [false; 3]);
        assert_eq!([is_bulk(4, 2, 0), is_bulk(5, 0, 3), is_bulk(5000, 5, 5)], [true; 3]);
    }
}
