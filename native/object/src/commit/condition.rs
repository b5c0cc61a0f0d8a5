//! Conditions of conditional requests.

use openlake_drive::Ballot;

/// When a write may take effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    None,
    /// If-None-Match: *
    Absent,
    /// If-Match: *
    Exists,
    /// If-Match: an ETag with its part count (0: plain).
    Matches {
        etag: [u8; 16],
        parts: u16,
    },
    /// If-None-Match: an ETag. Holds also if there is no object.
    Differs {
        etag: [u8; 16],
        parts: u16,
    },
    /// The object must still be this version of it ([`crate::ObjectInfo::version`]). Versions with the same bytes have the same ETag.
    Version(Ballot),
}

impl Condition {
    /// Whether it holds for an object with this ETag and part count; `None`: there is no object. `Version` cannot be evaluated from these,
    /// only by the store: here it needs any object.
    pub fn holds(&self, object: Option<([u8; 16], u16)>) -> bool {
        match self {
            Condition::None => true,
            Condition::Absent => object.is_none(),
            Condition::Exists | Condition::Version(_) => object.is_some(),
            Condition::Matches { etag, parts } => object == Some((*etag, *parts)),
            Condition::Differs { etag, parts } => object != Some((*etag, *parts)),
        }
    }
}
