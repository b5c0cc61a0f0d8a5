//! Accompanies a backfill: collects the latency of clients from the nodes of the set, throttles by it, and estimates what is left.

use crate::heal::healer::Healer;
use crate::heal::throttle::{Histogram, Throttle};
use crate::set::client_latency::BUCKETS;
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

impl Healer {
    /// Runs until it is dropped.
    pub async fn monitor(&self) -> Infallible {
        let runtime = &self.coordinator.runtime;
        let (began, mut objects_before) = (runtime.now(), 0);
        self.report(|status| objects_before = status.objects);
        let (mut throttle, mut totals, mut paused_intervals) = (Throttle::default(), Totals::new(), 0);
        self.client_requests(&mut totals).await;
        loop {
            let in_cycle_ms = self.coordinator.wall_ms() % (CYCLE_INTERVALS * INTERVAL_MS);
            let pause_ms = (PAUSE_INTERVALS * INTERVAL_MS).saturating_sub(in_cycle_ms);
            if pause_ms > 0 && throttle.level().is_some() {
                self.pace.pause(Duration::from_millis(pause_ms));
                paused_intervals += 1;
            } else {
                paused_intervals = 0;
            }
            runtime.sleep(Duration::from_millis(INTERVAL_MS - in_cycle_ms % INTERVAL_MS)).await;
            let requests = self.client_requests(&mut totals).await;
            match paused_intervals {
                0 => throttle.note_healing(&requests),
                PAUSE_INTERVALS => throttle.note_paused(&requests),
                _ => {}
            }
            self.pace.set_level(throttle.level());
            let seconds = runtime.now().since(began).as_secs_f64();
            self.report(|status| {
                status.throttled = self.pace.is_throttled();
                status.bytes_left = status.objects_left * status.bytes.checked_div(status.objects).unwrap_or(0);
                let healed = status.objects.saturating_sub(objects_before);
                if healed > 0 {
                    status.seconds_left = (status.objects_left as f64 * seconds / healed as f64).ceil() as u64;
                }
            });
        }
    }

    /// The client requests that the nodes of the set have served since `totals`, which are updated.
    async fn client_requests(&self, totals: &mut Totals) -> Histogram {
        let slots = &self.coordinator.slots;
        let layout = slots.layout();
        let sets = layout.sets.iter().filter(|set| set.id == self.slot.set);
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
}
