//! Drives that are added or removed while their node serves.

use crate::cluster::registration::slot_record;
use crate::heal::options::HealOptions;
use crate::heal::supervise;
use crate::set::quorum::Quorum;
use crate::store::Store;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_drive::{Answer, Drive, Request, Route, Step};
use openlake_peer::SlotId;

impl Store {
    /// Begins to look after a drive.
    pub fn add_drive(&self, drive: &Drive, options: HealOptions) {
        self.healing.drives.borrow_mut().push(drive.clone());
        supervise::begin_added(&self.healing, drive, options);
    }
    /// Closes the drive of a slot. Requests that it is working on fail.
    pub fn remove_drive(&self, slot: SlotId) {
        let is_it = |drive: &mut Drive| {
            let identity = drive.identity();
            (identity.set, identity.slot) == (slot.set, u32::from(slot.slot))
        };
        let removed: Vec<Drive> = self.healing.drives.borrow_mut().extract_if(.., is_it).collect();
        removed.iter().for_each(Drive::abandon);
        self.healing.statuses.forget(slot);
    }
    /// Whether the set can do without a slot's drive and adopt another: enough other drives serve, and none is being replaced.
    pub fn can_replace(&self, slot: SlotId) -> LocalBoxFuture<'_, bool> {
        Box::pin(async move {
            let coordinator = &self.coordinator;
            let layout = coordinator.slots.layout();
            let Some(set) = layout.sets.iter().find(|set| set.id == slot.set) else {
                return false;
            };
            let others = (0..set.slots.len() as u8).filter(|other| *other != slot.slot);
            let calls = others.map(|other| {
                let (other, request) = (SlotId { slot: other, ..slot }, Request::SlotOwnership { step: Step::Ask });
                coordinator.slots.call(other, None, Route::default(), request, coordinator.deadline)
            });
            let mut serving = 0;
            for answer in join_all(calls).await {
                match answer {
                    Ok(Answer::Blank) => return false,
                    Ok(Answer::SetView(view)) if view.backfilling => return false,
                    Ok(Answer::SetView(view)) if view.serves => serving += 1,
                    _ => {}
                }
            }
            serving >= Quorum::new(set.data, set.parity).ownership()
        })
    }
    /// Whether any drive was ever registered for a slot.
    pub fn was_filled(&self, slot: SlotId) -> LocalBoxFuture<'_, Result<bool, String>> {
        Box::pin(async move {
            let record = slot_record(&self.coordinator, slot).await;
            record.map(|record| record.is_some()).map_err(|error| error.to_string())
        })
    }
}
