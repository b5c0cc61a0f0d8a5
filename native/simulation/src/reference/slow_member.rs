//! The job's load while one member of the reference cluster is slow.

use super::client::Site;
use super::figures::WithSlowMember;
use super::load::Load;
use super::size::LIMIT;
use crate::slowness::slowness;
use openlake_io::{SimSlowness, SimWorld};
use openlake_object::{SlowCause, place};
use openlake_peer::SlotId;
use std::rc::Rc;
use std::time::Duration;

const KNOWN_AFTER: Duration = Duration::from_secs(10);

/// Makes the holder of a data shard of the probe slow.
pub fn run_with_slow_member(world: &SimWorld, site: &Site, load: &Rc<Load>, cause: SlowCause) -> WithSlowMember {
    let layout = site.cores[0].mesh.layout();
    let set = &layout.sets[place(site.bucket.id, super::drive::PROBE.as_bytes(), &layout.sets).expect("there are sets")];
    let node = set.slots[1].node;
    let median_get = || {
        let others = (0..layout.nodes.len()).filter(|turn| *turn != node as usize).take(5);
        let mut times: Vec<Duration> = others
            .map(|turn| world.run(&site.job, load.clone().read_probe(turn), LIMIT).time)
            .collect();
        times.sort();
        times[times.len() / 2]
    };
    let sound_get = median_get();
    let kind = match slowness(cause, SlotId { set: set.id, slot: 1 }) {
        // Simulated RDMA bypasses the link, so the messages around a transfer have to take its time.
        SimSlowness::Link { bytes_per_second, .. } => SimSlowness::Link {
            bytes_per_second,
            delay: Duration::from_millis(30),
        },
        other => other,
    };
    world.set_slowness(node, Some(kind));
    let known_at = world.now().after(KNOWN_AFTER);
    while world.now() < known_at {
        median_get();
        world.run_for(Duration::from_secs(1));
    }
    let names_it = |listed: Vec<(u32, SlowCause)>| listed == [(node, cause)];
    let lists = site.cores.iter().map(|core| core.store.slow_members());
    let mut lists = lists.map(|listed| {
        listed
            .iter()
            .map(|(member, _)| (member.place.node, member.evidence.cause))
            .collect()
    });
    let (is_named, get) = (lists.all(names_it), median_get());
    WithSlowMember { is_named, sound_get, get }
}
