//! The erasure set to which an operation and those on its relatives send their requests. They stay in one set, as promises do not move.

use crate::error::StoreError;
use crate::set::bucket_view::CacheLimits;
use crate::set::cache_slot::home::CacheHome;
use crate::set::cache_slot::share::share_bytes;
use crate::set::coordinator::Coordinator;
use crate::set::target::Target;
use openlake_drive::{CacheRoute, Key, Route};
use openlake_peer::{ClusterLayout, SetLayout, SlotId};
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

/// A set, and how it was chosen. A clone allocates nothing.
#[derive(Clone)]
pub(crate) struct Destination {
    pub(super) layout: Arc<ClusterLayout>,
    /// In the layout's sets.
    pub(super) position: usize,
    pub(super) route: Cell<Route>,
    /// A key of the family whose home the set is presumed to be. `None`: the caller named the set.
    pub(super) family: Option<Key>,
    pub target: Target,
}

impl Destination {
    /// The presumed home of a key's family. The key must be complete, because a prefix does not determine the family.
    pub fn home_of(coordinator: &Coordinator, key: &Key) -> Result<Destination, StoreError> {
        let layout = coordinator.slots.layout();
        let home = coordinator.routing.borrow().home(&layout, key);
        let home = home.ok_or_else(|| StoreError::Unavailable("the layout has no erasure set".to_owned()))?;
        Ok(Destination {
            family: Some(key.clone()),
            ..Destination::of_set(layout, home)?
        })
    }
    /// The set with this id, whatever it holds.
    pub(super) fn of_set(layout: Arc<ClusterLayout>, id: u32) -> Result<Destination, StoreError> {
        let position = layout.sets.iter().position(|set| set.id == id);
        let position = position.ok_or_else(|| StoreError::Unavailable(format!("the layout has no set {id}")))?;
        Ok(Destination::at(layout, position))
    }
    /// The same by its position in the layout.
    pub fn at(layout: Arc<ClusterLayout>, position: usize) -> Destination {
        let epoch = layout.placements.epoch;
        Destination {
            layout,
            position,
            route: Cell::new(Route { epoch, ..Route::default() }),
            family: None,
            target: Target::Quorum,
        }
    }
    /// One slot of the set, as the home of keys in a cache bucket.
    pub fn in_cache(self, coordinator: &Coordinator, home: CacheHome, bucket: u64, limits: CacheLimits) -> Destination {
        let destination = Destination {
            target: Target::CacheSlot(Rc::new(home)),
            ..self
        };
        destination.set_limits(coordinator, bucket, Some(limits));
        destination
    }
    /// Sets the limits that requests to its cache home carry, if it has one.
    pub(super) fn set_limits(&self, coordinator: &Coordinator, bucket: u64, limits: Option<CacheLimits>) {
        let Some(limits) = limits else { return };
        let cache = self.target.cache_home().map(|home| CacheRoute {
            generation: home.generation,
            share_bytes: share_bytes(&coordinator.routing.borrow(), &self.layout, self.set(), bucket, limits.max_bytes),
            max_bytes: limits.max_bytes,
            max_age_seconds: limits.max_age_seconds,
        });
        self.route.set(Route { cache, ..self.route.get() });
    }
    /// The layout by which the set was chosen.
    pub fn layout(&self) -> &Arc<ClusterLayout> {
        &self.layout
    }
    pub(super) fn slot_id(&self, slot: u8) -> SlotId {
        SlotId {
            set: self.set().id,
            slot: self.target.slot(slot),
        }
    }
    /// Panics if [`Destination::at`] was given a position that the layout does not have.
    pub fn set(&self) -> &SetLayout {
        &self.layout.sets[self.position]
    }
}
