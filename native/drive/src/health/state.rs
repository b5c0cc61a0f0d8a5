//! The states of a drive, and errors of opening it.

use std::fmt;

/// Healthy, or why not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DriveState {
    Healthy,
    /// It works, but an operator should look at it.
    Suspect(Concern),
    /// It serves nothing yet: its index is being rebuilt, or its device is slow, and the others work meanwhile.
    Rebuilding(String),
    Failed(String),
}

/// Why an operator should look at a drive. The text has the details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Concern {
    /// Parts of its log are unreadable.
    DamagedLog(String),
    /// Its filesystem has less room than its capacity.
    NoRoomToGrow(String),
    Other(String),
}

impl From<String> for Concern {
    fn from(text: String) -> Concern {
        Concern::Other(text)
    }
}

impl fmt::Display for Concern {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Concern::DamagedLog(text) | Concern::NoRoomToGrow(text) | Concern::Other(text)) = self;
        out.write_str(text)
    }
}

/// Why a drive could not be opened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpenError {
    /// The path is missing or unreadable.
    Unavailable(String),
    /// Blank, but may not be adopted.
    Blank(String),
    /// Belongs to another cluster, set or slot; the text names both.
    Foreign(String),
    /// Another process holds it.
    Busy(String),
    /// Its contents cannot be used; the text explains what was expected.
    Damaged(String),
    /// It has no root: it ended before it wrote its first one, or all are damaged.
    Rootless(String),
}

impl OpenError {
    /// What is the matter, without the kind of it.
    pub fn text(&self) -> &str {
        let (OpenError::Unavailable(text)
        | OpenError::Blank(text)
        | OpenError::Foreign(text)
        | OpenError::Busy(text)
        | OpenError::Damaged(text)
        | OpenError::Rootless(text)) = self;
        text
    }
}
