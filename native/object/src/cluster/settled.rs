//! Decides when the copies of a new placement epoch may be marked as complete (rebalancing.md, "Listings and background walks").

use crate::cluster::handoff_record::read_handoff;
use crate::error::StoreError;
use crate::set::bucket_view::{RESERVED_BUCKET, reserved_key};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use futures_util::future::{join_all, try_join_all};
use openlake_drive::{Answer, Request};
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::sync::Arc;

/// Fails unless every record is in the set of the last placement, and no node of an earlier layout can change one.
pub(crate) async fn check_settled(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>) -> Result<(), StoreError> {
    let checks = layout.sets_with_keys().map(|position| check_set(coordinator, layout, position));
    try_join_all(checks).await.map(drop)
}

async fn check_set(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>, position: usize) -> Result<(), StoreError> {
    let operation = Operation::in_set(coordinator, reserved_key(String::new()), None, layout.clone(), position)?;
    let (set, placements) = (operation.set().id, &layout.placements);
    let state = read_handoff(coordinator, set).await?.map(|stored| stored.state);
    let Some(state) = state.filter(|state| state.placements.epoch == placements.epoch) else {
        return Err(operation.unavailable("copies: the set has not entered the layout"));
    };
    let mut cursors = state.positions.iter().enumerate();
    if cursors.any(|(index, cursor)| placements.is_source(index, set) && cursor.bucket == RESERVED_BUCKET) {
        return Err(operation.unavailable("copies: the set has not handed off its records"));
    }
    operation.deadline.restart();
    let answers = join_all(operation.slots().map(|slot| operation.call(slot, Request::Handoff { state: None }))).await;
    let has_entered = |answer: &Answer| matches!(answer, Answer::Handoff(status) if status.epoch >= placements.epoch);
    let (had, needed) = (answers.into_iter().flatten().filter(has_entered).count(), operation.quorum.write());
    match had >= needed {
        true => Ok(()),
        false => Err(operation.unavailable(&format!("copies: {had} drives have entered the layout, {needed} needed"))),
    }
}
