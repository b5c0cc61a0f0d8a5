//! Whether and how a write preserves the version that it replaces (protocol.md, "Object versioning").

use crate::set::bucket_view::Versioning;
use std::cell::Cell;

/// The terms of one write. `Preserver`: how a version is kept, which is a write of its own.
pub(crate) struct Preservation<Preserver: Copy> {
    /// For a client's write: what the bucket wants.
    versioning: Cell<Option<Versioning>>,
    preserver: Cell<Option<Preserver>>,
    looks_first: Cell<bool>,
}

impl<Preserver: Copy> Preservation<Preserver> {
    /// For a write that keeps nothing.
    pub fn nothing() -> Preservation<Preserver> {
        Preservation {
            versioning: Cell::new(None),
            preserver: Cell::new(None),
            looks_first: Cell::new(false),
        }
    }
    /// A client's write: the bucket's versioning state decides whether replaced versions are preserved.
    pub fn follow(&self, versioning: Versioning, preserver: Preserver) {
        self.versioning.set(Some(versioning));
        self.preserver.set(Some(preserver));
    }
    /// What the write does with the version that it takes the place of.
    pub fn versioning(&self) -> Versioning {
        self.versioning.get().unwrap_or_default()
    }
    /// How it keeps a version, if it has to.
    pub fn preserver(&self) -> Option<Preserver> {
        self.preserver.get().filter(|_| self.versioning() != Versioning::Off)
    }
    /// Whether the bucket wants something else by now.
    pub fn is_out_of_date(&self, versioning: Versioning) -> bool {
        self.versioning.get().is_some_and(|known| known != versioning)
    }
    /// The write has to know what the key holds before it proposes anything.
    pub fn look_first(&self) {
        self.looks_first.set(true);
    }
    /// Whether it does what it does because of what the key holds.
    pub fn depends_on_found(&self) -> bool {
        self.looks_first.get()
    }
    /// Whether it has to begin with a prepare.
    pub fn must_look_first(&self) -> bool {
        self.looks_first.get() || self.versioning() != Versioning::Off
    }
}
