//! Unreadable sectors, and a device that stalls: the rest of the log is kept, no promise is forgotten, and lost data is reported as unknown
//! wherever there is evidence that it existed.

use super::harness::*;
use crate::device::options::{DriveOptions, Tuning};
use crate::drive::Drive;
use crate::health::state::{DriveState, OpenError};
use crate::offline;
use crate::protocol::{Answer, Ballot, Request};
use futures_util::FutureExt;
use openlake_io::{OpenOptions, Runtime, SimOptions, SimWorld};
use std::path::Path;
use std::time::Duration;

const CONTAINER: &str = "/data/data.0000";
const PAGE: usize = 4096;
const TIMEOUT: Duration = Duration::from_secs(60);

fn world() -> SimWorld {
    let options = SimOptions {
        // Only the test makes sectors unreadable.
        unreadable_sector_probability: 0.0,
        ..SimOptions::default()
    };
    SimWorld::new(7, options)
}

/// Starts the node again and opens its drive.
fn reopen(world: &SimWorld) -> (Runtime, Result<Drive, OpenError>) {
    let runtime = start_node(world);
    let own = runtime.clone();
    let drive = world.run(&runtime, async move { open_with(&own, options(Path::new(DATA))).await }, TIMEOUT);
    (runtime, drive)
}

fn life(world: &SimWorld) -> (Runtime, Drive) {
    let (runtime, drive) = reopen(world);
    (runtime, drive.expect("the drive opens"))
}

/// Publishes keys of one life, each in a batch of its own.
fn fill(world: &SimWorld, runtime: &Runtime, drive: &Drive, numbers: std::ops::Range<u64>) {
    let (own, drive) = (runtime.clone(), drive.clone());
    let filled = async move {
        for number in numbers {
            let near = ballot(own.wall_ms(), number);
            assert_eq!(
                put(&drive, &format!("k{number}"), near, number, &pattern(number, 3000)).await,
                Answer::Ack
            );
        }
    };
    world.run(runtime, filled, TIMEOUT);
}

fn missing(world: &SimWorld, runtime: &Runtime, drive: &Drive, numbers: std::ops::Range<u64>) -> Vec<u64> {
    let drive = drive.clone();
    let looked = async move {
        let mut missing = Vec::new();
        for number in numbers {
            match read_all(&drive, &format!("k{number}")).await {
                Some(payload) => assert_eq!(payload, pattern(number, 3000)),
                None => missing.push(number),
            }
        }
        missing
    };
    world.run(runtime, looked, TIMEOUT)
}

fn state_of(world: &SimWorld, runtime: &Runtime, drive: &Drive, name: &'static str) -> crate::protocol::KeyState {
    let drive = drive.clone();
    world.run(runtime, async move { heads(&drive, name).await }, TIMEOUT)
}

/// Places of batches in the first container, in the order of their sequences.
fn batches(world: &SimWorld) -> Vec<u64> {
    let bytes = world.read_file(NODE, Path::new(CONTAINER)).expect("the container");
    in_order(
        bytes
            .chunks(PAGE)
            .enumerate()
            .map(|(page, bytes)| ((page * PAGE) as u64, bytes.to_vec())),
    )
}

/// The same, where some pages cannot be read.
fn batches_next_to_damaged_ones(world: &SimWorld, runtime: &Runtime) -> Vec<u64> {
    let file = runtime
        .open(Path::new(CONTAINER), &OpenOptions::default())
        .now_or_never()
        .expect("a simulated name is there at once")
        .expect("the container");
    let read = async move {
        let mut pages = Vec::new();
        for page in 0_u64.. {
            let place = page * PAGE as u64;
            match file.read(place, PAGE).await {
                Ok(bytes) if bytes.is_empty() => break,
                Ok(bytes) => pages.push((place, bytes.as_slice().to_vec())),
                Err(_) => {}
            }
        }
        pages
    };
    in_order(world.run(runtime, read, TIMEOUT).into_iter())
}

/// Places of those pages that begin a batch, in the order of the batches' sequences.
fn in_order(pages: impl Iterator<Item = (u64, Vec<u8>)>) -> Vec<u64> {
    let sequence = |bytes: &[u8]| u64::from_le_bytes(bytes[24..32].try_into().expect("8 bytes"));
    let opening = pages.filter(|(_, bytes)| bytes.starts_with(b"OLBT"));
    let mut found: Vec<(u64, u64)> = opening.map(|(place, bytes)| (sequence(&bytes), place)).collect();
    found.sort_unstable();
    found.into_iter().map(|(_, place)| place).collect()
}

fn spoil(world: &SimWorld, place: u64) {
    world.make_unreadable(NODE, Path::new(CONTAINER), place).expect("a sector");
}

#[test]
fn an_unreadable_sector_inside_the_log_is_damage() {
    let world = world();
    let (runtime, drive) = life(&world);
    fill(&world, &runtime, &drive, 0..10);
    world.crash_node(NODE);
    // The opening, then one batch a key.
    let fifth = batches(&world)[5];
    spoil(&world, fifth);
    let (runtime, drive) = life(&world);
    assert!(matches!(drive.status().state, DriveState::Suspect(_)), "{:?}", drive.status().state);
    assert_eq!(
        missing(&world, &runtime, &drive, 0..10).len(),
        1,
        "all but the record in that sector"
    );
    assert!(
        state_of(&world, &runtime, &drive, "k4").backfilling.is_some(),
        "unknown, not absent"
    );
}

/// In the segment in use nothing but later batches tells that the log went on.
#[test]
fn records_after_long_damage_in_the_newest_segment_are_kept() {
    for is_readable in [false, true] {
        let world = world();
        let life = || {
            let runtime = start_node(&world);
            let options = DriveOptions {
                capacity_bytes: Some(256 << 20),
                index_bytes: 64 << 20,
                ..options(Path::new(DATA))
            };
            let tuning = Tuning {
                segment_bytes: Some(16 << 20),
                log_bytes_between_checkpoints: None,
                ..TINY
            };
            let own = runtime.clone();
            let opened = async move { Drive::open_tuned(&own, options, tuning).await };
            let drive = world.run(&runtime, opened, TIMEOUT);
            (runtime, drive.expect("the drive opens"))
        };
        let (runtime, drive) = life();
        fill(&world, &runtime, &drive, 0..3_000);
        world.crash_node(NODE);
        let damaged = &batches(&world)[100..2_500];
        for place in damaged {
            if is_readable {
                world.corrupt(NODE, Path::new(CONTAINER), *place).expect("a byte");
            } else {
                spoil(&world, *place);
            }
        }
        let (runtime, drive) = life();
        assert!(matches!(drive.status().state, DriveState::Suspect(_)), "{:?}", drive.status().state);
        let missing = missing(&world, &runtime, &drive, 0..3_000);
        assert!(missing.len() <= damaged.len(), "{} are missing", missing.len());
    }
}

#[test]
fn a_promise_behind_an_unreadable_end_is_not_forgotten_and_nothing_becomes_unknown() {
    let world = world();
    let (runtime, drive) = life(&world);
    fill(&world, &runtime, &drive, 0..3);
    let promised = ballot(runtime.wall_ms() + 4_000, 1);
    let asked = drive.clone();
    let answer = world.run(
        &runtime,
        async move {
            asked
                .handle(Request::Prepare {
                    key: key("k0"),
                    ballot: promised,
                })
                .await
        },
        TIMEOUT,
    );
    assert!(matches!(answer, Answer::Promise(_)), "{answer:?}");
    world.crash_node(NODE);
    // The bound of the promise came last.
    let last = *batches(&world).last().expect("batches");
    spoil(&world, last);
    let (runtime, drive) = life(&world);
    assert_eq!(
        drive.status().state,
        DriveState::Healthy,
        "as a sector that was under way at the cut looks the same"
    );
    let state = state_of(&world, &runtime, &drive, "k0");
    assert!(
        state.min_ballot >= promised,
        "the floor is {}, but {promised} was promised",
        state.min_ballot
    );
    assert_eq!((state.backfilling, state.records.len()), (None, 1));
    assert_eq!(missing(&world, &runtime, &drive, 0..3), [0_u64; 0]);
    // A write above its minimum ballot is served at once.
    let (own, writer) = (runtime.clone(), drive.clone());
    let above = Ballot {
        clock: state.min_ballot.clock + 1,
        node: 1,
        boot: 2,
    };
    let taken = async move {
        own.sleep(Duration::from_millis(2)).await;
        put(&writer, "k0", above, 10, b"next").await
    };
    assert_eq!(world.run(&runtime, taken, TIMEOUT), Answer::Ack);
}

#[test]
fn after_an_orderly_end_the_last_batch_is_not_missed_and_once_a_root_knows_it_it_is_damage() {
    let world = world();
    let (runtime, drive) = life(&world);
    fill(&world, &runtime, &drive, 0..3);
    let promised = ballot(runtime.wall_ms() + 4_000, 1);
    let asked = drive.clone();
    let answer = async move {
        asked
            .handle(Request::Prepare {
                key: key("k0"),
                ballot: promised,
            })
            .await
    };
    assert!(matches!(world.run(&runtime, answer, TIMEOUT), Answer::Promise(_)));
    let closing = drive.clone();
    world.run(&runtime, async move { closing.close().await }, TIMEOUT);
    world.stop_node(NODE);
    let last = *batches(&world).last().expect("batches");
    spoil(&world, last);
    let (runtime, drive) = life(&world);
    assert_eq!(drive.status().state, DriveState::Healthy, "all that it said is in the checkpoint");
    let state = state_of(&world, &runtime, &drive, "k0");
    assert!(state.min_ballot >= promised && state.backfilling.is_none(), "{state:?}");
    assert!(
        state.min_ballot.time_ms() < runtime.wall_ms() + 5_000,
        "no higher than what was promised"
    );
    // This start wrote one batch, and a root that names it.
    let last = *batches_next_to_damaged_ones(&world, &runtime).last().expect("batches");
    world.crash_node(NODE);
    spoil(&world, last);
    let (runtime, drive) = life(&world);
    assert!(matches!(drive.status().state, DriveState::Suspect(_)), "{:?}", drive.status().state);
    let state = state_of(&world, &runtime, &drive, "k0");
    assert!(state.backfilling.is_some() && state.min_ballot >= promised, "{state:?}");
    assert_eq!(missing(&world, &runtime, &drive, 0..3), [0_u64; 0]);
}

#[test]
fn a_rebuild_finds_the_newest_segment_though_its_opening_is_unreadable() {
    let world = world();
    let (runtime, drive) = life(&world);
    fill(&world, &runtime, &drive, 0..3);
    world.crash_node(NODE);
    let before = batches(&world).len();
    let (runtime, drive) = life(&world);
    fill(&world, &runtime, &drive, 3..6);
    world.crash_node(NODE);
    let opening = batches(&world)[before];
    spoil(&world, opening);
    let runtime = start_node(&world);
    let own = runtime.clone();
    let rebuilt = async move { offline::rebuild_index(&own, Path::new(DATA)).await.map(|rebuilt| rebuilt.keys) };
    assert_eq!(world.run(&runtime, rebuilt, TIMEOUT).ok(), Some(6));
    world.stop_node(NODE);
    let (runtime, drive) = life(&world);
    assert_eq!(missing(&world, &runtime, &drive, 0..6), [0_u64; 0]);
}

#[test]
fn a_device_that_is_silent_for_a_while_during_a_start_costs_nothing() {
    let mut refused = 0;
    for began in (0..60).step_by(3) {
        for lasts in [1, 4, 16, 1_000] {
            let world = world();
            let (runtime, drive) = life(&world);
            fill(&world, &runtime, &drive, 0..4);
            world.crash_node(NODE);
            let runtime = start_node(&world);
            let own = runtime.clone();
            runtime.spawn(async move {
                let drive = open_with(&own, options(Path::new(DATA))).await;
                own.sleep(TIMEOUT).await;
                drop(drive);
            });
            step(&world, began);
            world.fail_path(NODE, Path::new(DATA));
            step(&world, lasts);
            world.repair_path(NODE, Path::new(DATA));
            step(&world, 300);
            world.crash_node(NODE);
            let (runtime, drive) = reopen(&world);
            let Ok(drive) = drive else {
                refused += 1;
                continue;
            };
            let lost = missing(&world, &runtime, &drive, 0..4);
            assert_eq!(lost, [0_u64; 0], "silent from event {began} on, for {lasts} events");
            assert_eq!(state_of(&world, &runtime, &drive, "k9").backfilling, None);
        }
    }
    assert_eq!(refused, 0, "starts that were refused once the device answered again");
}

fn step(world: &SimWorld, count: u64) {
    let end = world.events() + count;
    while world.events() < end && world.step() {}
}
