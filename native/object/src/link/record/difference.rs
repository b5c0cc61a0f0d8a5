//! What a verification reports.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DifferenceKind {
    /// The remote lacks the key.
    Missing,
    /// It has other bytes or headers.
    Different,
    /// It serves the key, but does not list it, so a restore would miss it.
    Unlisted,
    /// One of the sides refuses to read it.
    Unreadable,
    /// For information: it has to be restored from an archive tier before it can be read.
    Archived,
    /// For information: only the remote has the key.
    RemoteOnly,
}

const LOSSES: [DifferenceKind; 2] = [DifferenceKind::Missing, DifferenceKind::Different];

impl DifferenceKind {
    /// Whether an import would drop or replace the local object, and a repair uploads it.
    pub(crate) fn is_loss(self) -> bool {
        LOSSES.contains(&self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub key: String,
    pub kind: DifferenceKind,
    /// May be empty.
    pub reason: String,
    /// The object is pending again.
    pub is_repaired: bool,
    /// The ETags are equal, so no import follows it.
    pub is_damage: bool,
}

impl Difference {
    /// Without its key.
    pub(crate) fn new(kind: DifferenceKind, reason: &str) -> Difference {
        Difference {
            key: String::new(),
            kind,
            reason: reason.to_owned(),
            is_repaired: false,
            is_damage: false,
        }
    }
    /// For the status. It begins with the kind, unless it is damage.
    pub(crate) fn text(&self) -> String {
        match self.reason.is_empty() {
            _ if self.is_damage => format!("Damaged: {}", self.reason),
            true => format!("{:?}", self.kind),
            false => format!("{:?}: {}", self.kind, self.reason),
        }
    }
}

/// Whether the text of a difference is that of a loss that an import would follow.
pub(crate) fn is_loss(text: &str) -> bool {
    LOSSES.iter().any(|kind| text.starts_with(&format!("{kind:?}")))
}
