//! What follows from a comparison (linked-buckets.md, "Decisions"). Pure, and compiled by the model too.

use super::compare::Comparison;

/// How a record came to be on both sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    Uploaded,
    /// Release 0.3.0 did not note that.
    Unknown,
    /// Its data was fetched from a store that the link no longer uses, or that was emptied since.
    FormerEndpoint,
    Fetched,
}

/// A record and its link.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    pub origin: Origin,
    pub has_data: bool,
    pub uploads: bool,
    pub guards_fetched: bool,
    /// The remote is empty, or a read cannot tell.
    pub guards_all: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Import,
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
            Origin::Unknown | Origin::Fetched => self.has_data && (self.guards_fetched || self.guards_all),
        }
    }

    pub fn action(self, purpose: Purpose, comparison: Comparison) -> Action {
        use Comparison::{Damaged, Expired, HeadersChanged, HeadersLost, LateUpload, Missing, Newer, Older, Same, Touched};
        use Purpose::{Evict, ExpireLocally, ExpireRemotely, FirstUpload, ForcedRepair, Import, Repair, Verify};
        let comparison = if comparison == Expired && self.guards_all {
            Missing
        } else {
            comparison
        };
        match (purpose, self.is_guarded(), comparison) {
            (Import | Verify | Repair | ForcedRepair | FirstUpload, _, Same | Touched) => Action::Adopt,
            (Import | Verify | Repair | ForcedRepair, true, LateUpload) => Action::Upload,

            (Import, _, HeadersChanged | HeadersLost) => Action::Adopt,
            (Import, false, _) | (Import, true, Expired) => Action::Follow,
            (Import, true, Damaged) => Action::MarkDamaged,
            (Import, true, Older | Newer | Missing) => Action::Count,

            (Verify | Repair | ForcedRepair, _, Expired) => Action::Proceed,
            (Repair, true, HeadersLost | Damaged | Older | Missing) | (ForcedRepair, true, _) => Action::Upload,
            (Verify | Repair | ForcedRepair, ..) => Action::Report,

            (Evict, false, _) | (Evict, true, Expired) => Action::Proceed,
            (Evict, true, Same | Touched | HeadersChanged | HeadersLost) => Action::Prove,
            (ExpireLocally, _, Same | Touched | HeadersChanged | HeadersLost | Expired) => Action::Proceed,
            (Evict | ExpireLocally, ..) => Action::Refuse,

            (ExpireRemotely, _, Same | Missing | Expired) => Action::Proceed,
            (ExpireRemotely, ..) => Action::Follow,

            (FirstUpload, _, Newer) => Action::Refuse,
            (FirstUpload, ..) => Action::Upload,
        }
    }
}
