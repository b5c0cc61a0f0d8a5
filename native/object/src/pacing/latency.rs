//! Accompanies a backfill or a move: collects the latency of clients from the nodes of the set, and throttles by it.

use crate::pacing::pace::Pace;
use crate::pacing::throttle::{Histogram, Throttle, Tolerance};
use crate::set::client_latency::BUCKETS;
use crate::set::coordinator::Coordinator;
use futures_util::future::join_all;
use openlake_peer::{NodeAnswer, NodeRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::Duration;

const INTERVAL_MS: u64 = 200;
/// While clients are busy, healing pauses once in this many intervals. The wall clock determines when, so that all healers of a cluster
/// pause together.
const CYCLE_INTERVALS: u64 = 20;
/// In the first interval of a pause, work in flight ends. The second one shows the latency without healing.
const PAUSE_INTERVALS: u64 = 2;
/// A node that takes longer is left out of the interval.
const NODE_TIMEOUT: Duration = Duration::from_millis(INTERVAL_MS / 2);

/// The last histogram of each node.
type Totals = BTreeMap<u32, Vec<u64>>;

/// Adjusts `pace` to the latency of clients on the nodes of a set, and calls `on_interval` each time. Runs until it is dropped.
pub(crate) async fn follow_latency(
    coordinator: &Coordinator,
    set: u32,
    pace: &Pace,
    tolerance: Tolerance,
    on_interval: &dyn Fn(),
) -> Infallible {
    let runtime = &coordinator.runtime;
    let (mut throttle, mut totals, mut paused_intervals) = (Throttle::new(tolerance), Totals::new(), 0);
    client_requests(coordinator, set, &mut totals).await;
    loop {
        let in_cycle_ms = coordinator.wall_ms() % (CYCLE_INTERVALS * INTERVAL_MS);
        let pause_ms = (PAUSE_INTERVALS * INTERVAL_MS).saturating_sub(in_cycle_ms);
        if pause_ms > 0 && throttle.level().is_some() {
            pace.pause(Duration::from_millis(pause_ms));
            paused_intervals += 1;
        } else {
            paused_intervals = 0;
        }
        runtime.sleep(Duration::from_millis(INTERVAL_MS - in_cycle_ms % INTERVAL_MS)).await;
        let requests = client_requests(coordinator, set, &mut totals).await;
        match paused_intervals {
            0 => throttle.note_healing(&requests),
            PAUSE_INTERVALS => throttle.note_paused(&requests),
            _ => {}
        }
        pace.set_level(throttle.level());
        on_interval();
    }
}

/// The client requests that the nodes of the set have served since `totals`, which are updated.
async fn client_requests(coordinator: &Coordinator, set: u32, totals: &mut Totals) -> Histogram {
    let slots = &coordinator.slots;
    let layout = slots.layout();
    let sets = layout.sets.iter().filter(|candidate| candidate.id == set);
    let nodes: BTreeSet<u32> = sets.flat_map(|set| set.slots.iter().map(|place| place.node)).collect();
    let answers = join_all(nodes.iter().map(|node| slots.call_node(*node, NodeRequest::Latency, NODE_TIMEOUT))).await;
    let before = std::mem::take(totals);
    let mut requests: Histogram = [0; BUCKETS];
    for (node, answer) in nodes.into_iter().zip(answers) {
        let Ok(NodeAnswer::Latency(counts)) = answer else { continue };
        let earlier = before.get(&node).into_iter().flatten();
        for ((sum, count), earlier) in requests.iter_mut().zip(&counts).zip(earlier) {
            // The counts of a node that has restarted are lower.
            *sum += count.saturating_sub(*earlier);
        }
        totals.insert(node, counts);
    }
    requests
}
