//! A log segment in which nothing lives comes back, whichever writes of the device failed and whenever the run ended: while the log claimed
//! it, opened it, filled it or left it, and while it was given back.

use super::harness::*;
use crate::drive::Drive;
use crate::health::state::DriveState;
use crate::protocol::Answer;
use openlake_io::{Runtime, SimOptions, SimWorld};
use std::path::Path;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
/// As long as the cleaner and its checkpoints may take.
const REST: Duration = Duration::from_secs(10);
const WRITERS: u64 = 8;
/// Writes of the device until the log has been through some segments and the first of them were given back.
const WRITES: u64 = 120;
/// Those of a start.
const WRITES_OF_START: u64 = 8;

/// What happens to a drive under load.
#[derive(Clone, Copy, Debug)]
struct Trouble {
    /// After this many writes of the device.
    after: u64,
    /// This many of its operations fail.
    errors: u64,
    /// Then the power is cut, and once more during the next start; otherwise the drive continues as long as it can.
    is_cut: bool,
}

fn life(world: &SimWorld) -> (Runtime, Drive) {
    let runtime = start_node(world);
    let own = runtime.clone();
    let drive = world.run(&runtime, async move { open(&own, Path::new(DATA)).await }, TIMEOUT);
    (runtime, drive)
}

/// The power is cut after this many writes of a start.
fn cut_start(world: &SimWorld, writes: u64) {
    let (runtime, last) = (start_node(world), world.writes_completed(NODE) + writes);
    let own = runtime.clone();
    runtime.spawn(async move { drop(open(&own, Path::new(DATA)).await) });
    world.run_until(|| world.writes_completed(NODE) >= last, TIMEOUT);
    world.crash_node(NODE);
}

/// Writes the same few keys over and over, until the drive takes no more. Of several writers together, batches wait behind those that fail.
fn overwrite(runtime: &Runtime, drive: &Drive) {
    for writer in 1..=WRITERS {
        let (own, drive) = (runtime.clone(), drive.clone());
        runtime.spawn(async move {
            for round in 0..20 {
                let (id, name) = (round * WRITERS + writer, format!("k{writer}"));
                let near = ballot(own.wall_ms(), id);
                if put(&drive, &name, near, id, &pattern(id, 40_000)).await != Answer::Ack {
                    return;
                }
                committed(&drive, &name, near).await;
            }
        });
    }
}

/// Log segments in which nothing lives, but for those that the log uses or is about to use.
fn dead_segments(drive: &Drive) -> Vec<String> {
    let parts = drive.parts();
    let (log, space) = (parts.log.borrow(), parts.volume.space());
    let ends = [log.head(), log.durable_head()]
        .into_iter()
        .flat_map(|head| [head.segment, head.next]);
    let used: Vec<u32> = ends.chain(log.segments_ahead()).collect();
    let dead = space
        .log_segments()
        .filter(|(number, segment)| segment.live_records == 0 && !used.contains(number));
    dead.map(|(number, segment)| format!("{number}: {segment:?}")).collect()
}

/// Waits until all of them came back.
fn check(world: &SimWorld, drive: &Drive, when: &str, trouble: Trouble) {
    let is_clean = world.run_until(|| dead_segments(drive).is_empty(), REST);
    assert!(is_clean, "{when}, {trouble:?}: {:?}", dead_segments(drive));
}

fn run_case(trouble: Trouble) {
    let world = SimWorld::new(trouble.after, SimOptions::default());
    let (runtime, drive) = life(&world);
    let begun = world.writes_completed(NODE);
    overwrite(&runtime, &drive);
    world.run_until(|| world.writes_completed(NODE) >= begun + trouble.after, TIMEOUT);
    if trouble.errors > 0 {
        world.change_options(|options| options.disk_error_probability = 1.0);
        world.run_until(|| world.device_faults(NODE).errors >= trouble.errors, TIMEOUT);
        world.change_options(|options| options.disk_error_probability = 0.0);
    }
    if !trouble.is_cut {
        world.run_for(REST);
        if !matches!(drive.status().state, DriveState::Failed(_)) {
            check(&world, &drive, "in the same run", trouble);
        }
    }
    world.crash_node(NODE);
    if trouble.is_cut {
        cut_start(&world, trouble.after % WRITES_OF_START);
    }
    let (_runtime, drive) = life(&world);
    check(&world, &drive, "after a start", trouble);
}

#[test]
fn dead_segments_come_back_whatever_failed() {
    for after in 0..WRITES {
        let errors = after % 3;
        run_case(Trouble {
            after,
            errors,
            is_cut: true,
        });
        run_case(Trouble {
            after,
            errors: 1 + errors % 2,
            is_cut: false,
        });
    }
}
