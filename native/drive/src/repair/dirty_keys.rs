//! The keys that a periodic job has to look at in its next pass. They are kept in memory, so the first pass looks at all keys.

use crate::protocol::Space;
use bytes::Bytes;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

/// The memory of an entry, without its name.
const ENTRY_BYTES: usize = 64;

/// By bucket and space, their names. `None` stands for all, at either level.
#[derive(Default)]
pub struct DirtySet(Option<BTreeMap<(u64, Space), Names>>);

type Names = Option<BTreeSet<Bytes>>;

impl DirtySet {
    /// `None`: all names.
    pub fn names_in(&self, space: (u64, Space)) -> Option<&BTreeSet<Bytes>> {
        static CLEAN: BTreeSet<Bytes> = BTreeSet::new();
        self.0.as_ref()?.get(&space).map_or(Some(&CLEAN), Option::as_ref)
    }
}

/// Collects a [`DirtySet`] in bounded memory. It costs nothing on a drive that never runs the job.
pub struct DirtyKeys {
    set: RefCell<DirtySet>,
    bytes: Cell<usize>,
    limit_bytes: usize,
    passes: Cell<u64>,
}

impl DirtyKeys {
    pub(crate) fn new(limit_bytes: usize) -> DirtyKeys {
        DirtyKeys {
            set: RefCell::default(),
            bytes: Cell::new(0),
            limit_bytes,
            passes: Cell::new(0),
        }
    }
    /// Adds a name, or with `None` the whole space.
    pub fn note(&self, space: (u64, Space), name: Option<&[u8]>) {
        let mut set = self.set.borrow_mut();
        let Some(spaces) = &mut set.0 else { return };
        let entry = spaces.entry(space).or_insert_with(|| Some(BTreeSet::new()));
        let Some(names) = entry else { return };
        match name {
            Some(name) if names.contains(name) => {}
            Some(name) if self.bytes.get() < self.limit_bytes => {
                names.insert(Bytes::copy_from_slice(name));
                self.bytes.update(|bytes| bytes + ENTRY_BYTES + name.len());
            }
            _ => {
                let freed: usize = names.iter().map(|name| ENTRY_BYTES + name.len()).sum();
                self.bytes.update(|bytes| bytes - freed);
                *entry = None;
            }
        }
        if spaces.len() * ENTRY_BYTES > self.limit_bytes {
            set.0 = None;
        }
    }
    pub fn note_all(&self) {
        self.set.take();
    }
    /// Begins a pass, which must note again what it leaves unfinished. As a safety net, one in `full_every` passes gets all keys.
    pub fn take(&self, full_every: u64) -> DirtySet {
        if self.passes.replace(self.passes.get() + 1).is_multiple_of(full_every) {
            self.note_all();
        }
        self.bytes.set(0);
        self.set.replace(DirtySet(Some(BTreeMap::new())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pass_gets_the_noted_names_or_more() {
        let (dirty, spaces) = (DirtyKeys::new(1024), [1, 2, 3].map(|bucket| (bucket, Space::Object)));
        let pass = || {
            let set = dirty.take(3);
            spaces.map(|space| set.names_in(space).map(BTreeSet::len))
        };
        assert_eq!(pass(), [None; 3]);
        (0..100).for_each(|name| dirty.note(spaces[0], Some(&[name])));
        (0..100).for_each(|_| dirty.note(spaces[1], Some(b"same")));
        assert_eq!(pass(), [None, Some(1), Some(0)]);
        assert_eq!(pass(), [Some(0); 3]);
        assert_eq!(pass(), [None; 3]);
    }
}
