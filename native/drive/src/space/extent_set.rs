//! Reference-counted extents, which are freed when their last user or reader drops them.
//!
//! A set is *published* while durable entries refer to it, so it stays allocated when their rows are evicted from memory. Other sets
//! (staged, not yet logged, deleted but still being read, or part of the index) are tracked only in memory. A checkpoint's image omits
//! them, so recovery finds their space free.
//!
//! Records of several rows can *share* a shard. Each row then has its own set with the same extents. The registry counts these sets,
//! including those of evicted rows, and frees the extents with the last one. A checkpoint stores how many are published.

use crate::format::{Extent, pieces};
use crate::space::shares::ShardStart;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::{Rc, Weak};

/// The changes that a drive's extent sets report to its space.
#[derive(Default)]
pub(crate) struct ExtentRegistry {
    /// Extents whose last holder is gone, waiting to be marked free.
    returned: RefCell<Vec<Extent>>,
    /// Sets in memory that no durable entry refers to.
    unpublished: RefCell<BTreeMap<u64, Weak<ExtentSet>>>,
    /// Segments whose published extents changed since [`ExtentRegistry::take_changed`].
    changed: RefCell<BTreeSet<u32>>,
    last_number: Cell<u64>,
    /// How many sets a shard has, if it has more than one.
    holders: RefCell<BTreeMap<ShardStart, u32>>,
    /// A shard is shared or was, so the runs may hold counts that a checkpoint has to replace.
    has_shared: Cell<bool>,
}

impl ExtentRegistry {
    /// Takes the extents released since the last call.
    pub fn take_returned(&self) -> Vec<Extent> {
        std::mem::take(&mut *self.returned.borrow_mut())
    }
    /// Takes the numbers of segments in which extents were published or withdrawn since the last call.
    pub fn take_changed(&self) -> BTreeSet<u32> {
        std::mem::take(&mut *self.changed.borrow_mut())
    }
    /// Extents that are held but that no durable entry refers to.
    pub fn unpublished(&self) -> Vec<Extent> {
        let mut holders = BTreeMap::new();
        // A shared shard counts once, and only if all of its sets are unpublished.
        let mut is_last = |set: &Rc<ExtentSet>| {
            let Some(start) = set.start().filter(|_| set.is_shared()) else {
                return true;
            };
            let left = holders.entry(start).or_insert_with(|| self.holders_of(start));
            *left -= 1;
            *left == 0
        };
        let sets = self.unpublished_sets();
        sets.iter().filter(|set| is_last(set)).flat_map(|set| set.to_vec()).collect()
    }
    /// Segments that an unpublished set has extents in: moving records does not empty them.
    pub fn pinned_segments(&self) -> BTreeSet<u32> {
        let extents = self.unpublished_sets().into_iter().flat_map(|set| set.to_vec());
        extents.map(|extent| extent.segment).collect()
    }
    /// The shards beginning in `segments` that durable entries of several rows refer to, and the number of these rows.
    pub fn published_shares(&self, segments: impl IntoIterator<Item = u32>) -> BTreeMap<ShardStart, u32> {
        let holders = self.holders.borrow();
        let within = |segment| holders.range(ShardStart::within(segment));
        let mut shares: BTreeMap<_, _> = segments.into_iter().flat_map(within).map(|(start, sets)| (*start, *sets)).collect();
        for start in self.unpublished_sets().iter().filter_map(|set| set.start()) {
            shares.entry(start).and_modify(|sets| *sets -= 1);
        }
        shares.retain(|_, rows| *rows >= 2);
        shares
    }
    /// Whether any shard was shared at recovery or since.
    pub fn has_shared(&self) -> bool {
        self.has_shared.get()
    }
    /// Increments a shard's reference count.
    pub fn add_holder(&self, start: ShardStart) {
        self.restore_shares([(start, self.holders_of(start) + 1)]);
    }
    /// Restores the counts from a checkpoint or a rebuild.
    pub fn restore_shares(&self, shares: impl IntoIterator<Item = (ShardStart, u32)>) {
        for (start, sets) in shares {
            self.holders.borrow_mut().insert(start, sets);
            self.has_shared.set(true);
        }
    }
    /// Clears all counts before recovery is retried.
    pub fn forget_shares(&self) {
        self.holders.borrow_mut().clear();
    }
    /// Memory of the counts, estimated.
    pub fn shares_bytes(&self) -> usize {
        self.holders.borrow().len() * 2 * size_of::<(ShardStart, u32)>()
    }
    fn holders_of(&self, start: ShardStart) -> u32 {
        self.holders.borrow().get(&start).copied().unwrap_or(1)
    }
    /// Decrements a shard's reference count. Returns whether references remain.
    fn remove_holder(&self, start: ShardStart) -> bool {
        let mut holders = self.holders.borrow_mut();
        let Some(sets) = holders.get_mut(&start) else { return false };
        *sets -= 1;
        if *sets == 1 {
            holders.remove(&start);
        }
        true
    }
    fn unpublished_sets(&self) -> Vec<Rc<ExtentSet>> {
        self.unpublished.borrow().values().filter_map(Weak::upgrade).collect()
    }
    fn note(&self, extents: &[Extent]) {
        self.changed.borrow_mut().extend(extents.iter().map(|extent| extent.segment));
    }
}

/// The bulk space of one shard, or of a piece of the index. Records, deleted records in their grace period, staged writes and reads in
/// flight each hold a reference, which prevents reuse.
pub(crate) struct ExtentSet {
    extents: RefCell<Vec<Extent>>,
    /// Durable entries that refer to it, in memory or not.
    published: Cell<u32>,
    number: u64,
    registry: Rc<ExtentRegistry>,
}

impl ExtentSet {
    /// Takes ownership of unpublished `extents`.
    pub fn new(extents: Vec<Extent>, registry: &Rc<ExtentRegistry>) -> Rc<ExtentSet> {
        let set = ExtentSet::with_published(extents, 0, registry);
        registry.unpublished.borrow_mut().insert(set.number, Rc::downgrade(&set));
        set
    }
    /// Owns `extents` that `published` (1 or more) durable entries refer to: those of a row read from the index.
    pub fn with_published(extents: Vec<Extent>, published: u32, registry: &Rc<ExtentRegistry>) -> Rc<ExtentSet> {
        let number = registry.last_number.get() + 1;
        registry.last_number.set(number);
        Rc::new(ExtentSet {
            extents: RefCell::new(extents),
            published: Cell::new(published),
            number,
            registry: registry.clone(),
        })
    }
    /// Another set with the same extents, for another row. The caller holds this one through an entry of a row in memory, a retired entry,
    /// or alone: one that was decoded outside the index does not keep the shard allocated.
    pub fn share(&self) -> Rc<ExtentSet> {
        self.start().into_iter().for_each(|start| self.registry.add_holder(start));
        ExtentSet::new(self.to_vec(), &self.registry)
    }
    /// Whether another set has the same extents.
    pub fn is_shared(&self) -> bool {
        self.start().is_some_and(|start| self.registry.holders_of(start) > 1)
    }
    /// Where the shard begins.
    pub fn start(&self) -> Option<ShardStart> {
        ShardStart::of(&self.extents.borrow())
    }
    /// Whether it consists of exactly these extents.
    pub fn is_at(&self, extents: &[Extent]) -> bool {
        *self.extents.borrow() == extents
    }
    /// Adds a reference from a durable entry.
    pub fn publish(&self) {
        if self.published.replace(self.published.get() + 1) == 0 {
            self.registry.unpublished.borrow_mut().remove(&self.number);
            self.registry.note(&self.extents.borrow());
        }
    }
    /// Removes the reference of a durable entry that left its row.
    pub fn withdraw(self: &Rc<ExtentSet>) {
        let published = self.published.get().saturating_sub(1);
        if self.published.replace(published) == 1 {
            self.registry.unpublished.borrow_mut().insert(self.number, Rc::downgrade(self));
            self.registry.note(&self.extents.borrow());
        }
    }
    /// The extents in the shard's order.
    pub fn to_vec(&self) -> Vec<Extent> {
        self.extents.borrow().clone()
    }
    /// The pieces of the device that hold `length` bytes from `offset` on: see [`pieces`].
    pub fn pieces(&self, granule_bytes: u32, offset: u64, length: u64) -> Vec<(u32, u32, u64)> {
        pieces(&self.extents.borrow(), granule_bytes, offset, length)
    }
    /// Memory of the list.
    pub fn memory_bytes(&self) -> usize {
        self.extents.borrow().capacity() * size_of::<Extent>()
    }
    /// Granules held.
    pub fn granules(&self) -> u64 {
        self.extents.borrow().iter().map(|extent| u64::from(extent.granules)).sum()
    }
    /// Appends extents, and merges adjacent ones.
    pub fn extend(&self, more: Vec<Extent>) {
        let mut extents = self.extents.borrow_mut();
        for extent in more {
            match extents.last_mut() {
                Some(last) if last.segment == extent.segment && u32::from(last.first) + last.granules == u32::from(extent.first) => {
                    last.granules += extent.granules;
                }
                _ => extents.push(extent),
            }
        }
    }
    /// Frees everything after the first `granules`.
    pub fn trim(&self, granules: u64) {
        let mut kept = granules;
        let mut extents = self.extents.borrow_mut();
        let mut surplus = Vec::new();
        extents.retain_mut(|extent| {
            let keep = u64::from(extent.granules).min(kept) as u32;
            kept -= u64::from(keep);
            if keep < extent.granules {
                surplus.push(Extent {
                    segment: extent.segment,
                    first: (u32::from(extent.first) + keep) as u16,
                    granules: extent.granules - keep,
                });
            }
            extent.granules = keep;
            keep > 0
        });
        self.registry.returned.borrow_mut().append(&mut surplus);
    }
}

impl Drop for ExtentSet {
    fn drop(&mut self) {
        if self.published.get() > 0 {
            // Evicted rows still refer to it.
            return;
        }
        self.registry.unpublished.borrow_mut().remove(&self.number);
        if !self.start().is_some_and(|start| self.registry.remove_holder(start)) {
            self.registry.returned.borrow_mut().append(self.extents.get_mut());
        }
    }
}
