//! Starts a request over when its family or the layout has changed under it.

use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use openlake_drive::MAX_MOVES;

/// Runs `attempt` again while it ends with [`StoreError::Moved`]: once for each move, and once for a change of the layout. Each attempt
/// must route again, and reread all that it relies on.
pub(crate) async fn following<T>(mut attempt: impl AsyncFnMut() -> Result<T, StoreError>) -> Result<T, StoreError> {
    let mut repetitions = 0;
    loop {
        match attempt().await {
            Err(StoreError::Moved) if repetitions <= MAX_MOVES => repetitions += 1,
            result => return result,
        }
    }
}

/// Runs a walk of all sets again if it failed while the placement epoch changed: drives that have entered the new layout refuse its pages.
pub(crate) async fn across_layouts<T>(
    coordinator: &Coordinator,
    mut attempt: impl AsyncFnMut() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    let epoch = || coordinator.slots.layout().placements.epoch;
    following(async || {
        let before = epoch();
        match attempt().await {
            Err(StoreError::Unavailable(_)) if epoch() != before => Err(StoreError::Moved),
            result => result,
        }
    })
    .await
}
