//! What follows from a comparison (linked-buckets.md, "Decisions"). Pure, and compiled by the model too.

use super::compare::Comparison;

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
    /// They are guarded, and only a forced import follows an expiration.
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
            (Import | Read, true, Older | Newer | Missing) => Action::Hold,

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
