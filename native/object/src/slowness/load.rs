//! Measures what this node is doing, for a prober whose probe was late.

use crate::set::coordinator::Coordinator;
use crate::set::node_work::NodeWork;
use crate::slowness::judgement::Load;
use futures_util::future::join_all;
use openlake_drive::{Answer, Request, Route};
use openlake_peer::SlotId;
use std::time::Duration;

const WINDOW: Duration = Duration::from_millis(200);
/// A thread that sleeps so long, and wakes as much too late, is starved.
const STEP: Duration = Duration::from_millis(10);

/// The work so far, and the time of a probe, of each drive that answers.
async fn drive_loads(coordinator: &Coordinator) -> Vec<(SlotId, u64, u64)> {
    let layout = coordinator.slots.layout();
    let slots = layout.sets.iter().flat_map(|set| {
        let own = (0..).zip(&set.slots).filter(|(_, place)| place.node == coordinator.node);
        own.map(|(slot, _)| SlotId { set: set.id, slot })
    });
    let ask = |slot| {
        let call = coordinator.slots.call(slot, None, Route::default(), Request::Load, WINDOW * 2);
        async move {
            match call.await {
                Ok(Answer::Load { work_bytes, probe_us }) => Some((slot, work_bytes, probe_us)),
                _ => None,
            }
        }
    };
    join_all(slots.map(ask)).await.into_iter().flatten().collect()
}

pub(super) async fn measure(coordinator: &Coordinator, work: &NodeWork, slot: SlotId) -> Load {
    let runtime = &coordinator.runtime;
    let (began, coordinated, before) = (runtime.now(), work.bytes(), drive_loads(coordinator).await);
    let mut slept = Duration::ZERO;
    while runtime.now().since(began) < WINDOW {
        runtime.sleep(STEP).await;
        slept += STEP;
    }
    let after = drive_loads(coordinator).await;
    let elapsed = runtime.now().since(began);
    let per_second = |bytes: u64| (bytes as f64 / elapsed.as_secs_f64()) as u64;
    let of = |loads: &[(SlotId, u64, u64)], slot: SlotId| loads.iter().find(|(other, ..)| *other == slot).copied();
    let work_of = |slot: SlotId| Some(of(&after, slot)?.1.saturating_sub(of(&before, slot)?.1));
    let served: u64 = after.iter().filter_map(|(slot, ..)| work_of(*slot)).sum();
    Load {
        node_work: per_second(work.bytes() - coordinated + served),
        drive_work: per_second(work_of(slot).unwrap_or(0)),
        starved_percent: (100.0 * elapsed.saturating_sub(slept).div_duration_f64(elapsed)) as u8,
        drive_probe_us: of(&before, slot).map_or(0, |(.., probe_us)| probe_us),
    }
}
