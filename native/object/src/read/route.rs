//! Confirms a family's home before a write, so that its body is not sent to a set that the family has left.

use crate::error::StoreError;
use crate::read::gather::Gather;
use crate::read::plan::Goal;
use crate::read::round::{Round, Weight};
use crate::set::bucket_view::Terms;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use openlake_drive::{Key, Want};
use std::rc::Rc;

/// If the family may have moved, updates the coordinator's cursors until a read quorum of its presumed home serves it. A set that is
/// unavailable is left for the write to report.
pub(crate) async fn confirm_home(coordinator: &Rc<Coordinator>, key: &Key, terms: Option<Terms>) {
    let may_have_moved = || coordinator.routing.borrow().may_have_moved(&coordinator.slots.layout(), key);
    if !may_have_moved() {
        return;
    }
    let confirming = following(async || match may_have_moved() {
        true => prove_home(&Operation::new(coordinator, key.clone(), terms)?).await,
        false => Ok(()),
    });
    let _ = Box::pin(confirming).await;
}

/// Succeeds if a read quorum serves the key. What the key holds does not matter: a write may replace a version that cannot be read.
pub(crate) async fn prove_home(operation: &Rc<Operation>) -> Result<(), StoreError> {
    let needed = operation.quorum.read();
    let mut gather = Gather::new(operation, Want::Heads);
    let mut round = Round::new(operation, Goal::Quorum { first: 0, needed }, Weight::Heads);
    while gather.answers.len() < needed && round.next(&mut gather).await.is_some() {
        if operation.router.has_moved() {
            return Err(StoreError::Moved);
        }
    }
    match gather.answers.len() {
        had if had < needed => Err(operation.unavailable(&format!("route: {had} slots confirmed the key's home, {needed} needed"))),
        _ => Ok(()),
    }
}
