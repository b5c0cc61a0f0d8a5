//! Keeps a drive's handoff state current, and purges the families that have left its set (rebalancing.md, "The handoff record").
//!
//! This runs beside the healer's other work, because a backfill cannot begin while the state is unknown.

use crate::cluster::handoff_record::read_handoff;
use crate::heal::options::HealOptions;
use crate::pacing::pace::Pace;
use crate::set::coordinator::Coordinator;
use futures_util::future::join;
use openlake_drive::Drive;
use openlake_io::Instant;
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::time::Duration;

/// Between two reads of the record while it is expected to change, and otherwise.
const ACTIVE_INTERVAL: Duration = Duration::from_secs(2);
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// Rows of one step of a purge.
const PURGE_ROWS: usize = 256;

/// Runs as long as the drive is open.
pub(crate) async fn run(coordinator: Rc<Coordinator>, drive: Drive, options: HealOptions) {
    join(
        follow_record(&coordinator, &drive, options.pause),
        purge(&coordinator, &drive, &options),
    )
    .await;
}

async fn follow_record(coordinator: &Rc<Coordinator>, drive: &Drive, pause: Duration) {
    // The placement epoch and the time of the last read.
    let mut last: Option<(u32, Instant)> = None;
    while !drive.is_closed() {
        let (layout, now) = (coordinator.slots.layout(), coordinator.runtime.now());
        let epoch = layout.placements.epoch;
        let is_recent = |(read_in, at): (u32, Instant)| read_in == epoch && now.since(at) < interval(&layout, drive);
        let is_due = drive.is_handoff_unknown() || epoch != 0 && !last.is_some_and(is_recent);
        // A read that began before the adoption may precede a seal that the slot's previous drive acknowledged.
        if is_due && !drive.heal_progress().blank && learn(coordinator, drive).await {
            last = Some((epoch, now));
        }
        coordinator.runtime.sleep(pause).await;
    }
}

fn interval(layout: &ClusterLayout, drive: &Drive) -> Duration {
    let (placements, state) = (&layout.placements, drive.handoff());
    let entered = state.as_ref().map_or(0, |state| state.placements.epoch);
    let is_behind = entered < placements.epoch && placements.has_weight(drive.identity().set);
    match !placements.moves.is_empty() || is_behind || state.is_some_and(|state| state.needs_purge) {
        true => ACTIVE_INTERVAL,
        false => IDLE_INTERVAL,
    }
}

/// Gives the drive the result of a quorum read. False: it must be repeated.
async fn learn(coordinator: &Rc<Coordinator>, drive: &Drive) -> bool {
    let was_unknown = drive.is_handoff_unknown();
    let Ok(stored) = read_handoff(coordinator, drive.identity().set).await else {
        return false;
    };
    // A state that was lost during the read may have been newer than its result.
    if drive.is_handoff_unknown() && !was_unknown {
        return false;
    }
    match stored {
        None if !was_unknown => true,
        stored => drive.learn_handoff(stored.map(|stored| stored.state)).await.is_ok(),
    }
}

async fn purge(coordinator: &Rc<Coordinator>, drive: &Drive, options: &HealOptions) {
    let pace = Pace::new(coordinator, drive, options.busy_share);
    while !drive.is_closed() {
        // The drive reports its own failures, and the next step retries.
        let has_more = drive.handoff().is_some() && matches!(pace.step(drive.purge(PURGE_ROWS)).await, Ok(true));
        if !has_more {
            coordinator.runtime.sleep(options.pause).await;
        }
    }
}
