//! Checkpoints: a power cut at every step of one loses nothing and leaks nothing, a damaged one is gone behind, a start reads no
//! more log than was written since the last.

use super::harness::*;
use crate::drive::Drive;
use crate::format::Extent;
use crate::health::state::DriveState;
use crate::protocol::{Answer, Chunk, Kind, Request, Shard, StagePart};
use crate::recovery::open::recovered;
use bytes::Bytes;
use openlake_io::{DurabilityClass, Runtime, SimOptions, SimWorld};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

/// What was acknowledged, by key: number of the write and its bytes; `None` for a tombstone.
type Reported = Rc<RefCell<Vec<(String, Option<Vec<u8>>)>>>;

async fn write(drive: &Drive, now: u64, number: u64, reported: &Reported) {
    let name = format!("k{}", number % 7);
    let at = ballot(now, number);
    let (payload, answer) = match number % 5 {
        0 => {
            let payload = pattern(number, 70_000);
            let stage = Request::Stage(StagePart {
                key: key(&name),
                write_id: write_id(number),
                block_shift: 14,
                shard_length: payload.len() as u64,
                offset: 0,
                chunk: Chunk::new(&Bytes::from(payload.clone()), 14),
            });
            drive.handle(stage).await;
            let mut staged = record(at, number, b"");
            staged.coding.block_shift = 14;
            staged.shard = Shard::Staged {
                length: payload.len() as u64,
            };
            (staged.size, staged.payload_size) = (payload.len() as u64, payload.len() as u64);
            let publish = Request::Accept {
                key: key(&name),
                record: staged,
            };
            (Some(payload), drive.handle(publish).await)
        }
        3 => {
            let mut tombstone = record(at, number, b"");
            tombstone.kind = Kind::Tombstone;
            let publish = Request::Accept {
                key: key(&name),
                record: tombstone,
            };
            (None, drive.handle(publish).await)
        }
        _ => {
            let payload = pattern(number, 900);
            let answer = put(drive, &name, at, number, &payload).await;
            (Some(payload), answer)
        }
    };
    if answer == Answer::Ack {
        reported.borrow_mut().push((name.clone(), payload));
        if number % 3 != 1 {
            committed(drive, &name, at).await;
        }
    }
}

/// What was reported last of every key is there, and the drive is exactly what its log reports.
async fn check(drive: &Drive, reported: &Reported) {
    let reported = reported.borrow().clone();
    for number in 0..7 {
        let name = format!("k{number}");
        let state = heads(drive, &name).await;
        if let Some((_, payload)) = reported.iter().rev().find(|(reported, _)| *reported == name) {
            let newest = state.records.first().unwrap_or_else(|| panic!("{name} is gone"));
            let expected = if payload.is_some() { Kind::Data } else { Kind::Tombstone };
            // A newer one that was not acknowledged may be there instead.
            let acknowledged = newest.kind == expected && read_all(drive, &name).await == payload.clone();
            assert!(
                acknowledged || state.records.len() > 1 || state.committed.is_none(),
                "{name} has other bytes than told"
            );
        }
    }
}

async fn work(runtime: Runtime, reported: Reported, from: u64, over: Rc<Cell<bool>>) {
    let drive = open(&runtime, Path::new("/data")).await;
    if from > 0 {
        // No row stays in memory longer than it must.
        drive.parts().index.borrow_mut().set_limit(0);
    }
    let now = runtime.wall_ms();
    for number in from..from + 10 {
        write(&drive, now, number, &reported).await;
    }
    for round in 0..3 {
        let writes = (0..4).map(|number| write(&drive, now, from + 10 + round * 4 + number, &reported));
        let (checkpoint, _) =
            futures_util::future::join(drive.parts().checkpoints.checkpoint(), futures_util::future::join_all(writes)).await;
        checkpoint.expect("a checkpoint");
    }
    over.set(true);
    // Kept until the power goes.
    runtime.sleep(Duration::from_secs(3600)).await;
    drop(drive);
}

fn steps(world: &SimWorld, count: u64) {
    let end = world.events() + count;
    while world.events() < end && world.step() {}
}

/// One life cut after `cut` events, a second one cut at a like point, then a look. False: the work was over before.
fn cut_at(seed: u64, cut: u64) -> bool {
    let classes = [DurabilityClass::ForceUnitAccess, DurabilityClass::Flush, DurabilityClass::Through];
    let options = SimOptions {
        durability_class: classes[(seed % 3) as usize],
        ..SimOptions::default()
    };
    let world = SimWorld::new(seed, options);
    let reported = Reported::default();
    let over = Rc::new(Cell::new(false));
    for life in 0..2 {
        let runtime = start_node(&world);
        let over = if life == 0 { over.clone() } else { Rc::default() };
        runtime.spawn(work(runtime.clone(), reported.clone(), life * 100, over));
        steps(&world, if life == 0 { cut } else { cut / 2 + 40 });
        world.crash_node(1);
    }
    let runtime = world.start_node(1, IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)));
    let opening = runtime.clone();
    let look = async move {
        audit_at_rest(&opening, Path::new("/data")).await;
        let drive = open(&opening, Path::new("/data")).await;
        assert_eq!(drive.status().state, DriveState::Healthy);
        check(&drive, &reported).await;
    };
    world.run(&runtime, look, Duration::from_secs(600));
    !over.get()
}

#[test]
fn a_power_cut_at_any_step_of_a_checkpoint_loses_and_leaks_nothing() {
    let replayed = std::env::var("OPENLAKE_SEED").ok().and_then(|text| text.parse().ok());
    let seeds = replayed.map_or(0..9, |seed: u64| seed..seed + 1);
    for seed in seeds {
        eprintln!("seed {seed}");
        let cuts = (0..4000).find(|cut| !cut_at(seed, *cut)).expect("an end of the work");
        eprintln!("cut at {cuts} events");
    }
}

/// Keys of the tests below.
const RETAINED: u64 = 30;

/// Thirty keys, written over three checkpoints, and the drive left without a clean end; the root's number of checkpoints.
async fn filled(runtime: &Runtime, folder: &Folder) {
    let drive = open(runtime, folder.path()).await;
    let now = runtime.wall_ms();
    for number in 0..RETAINED {
        let name = format!("k{number}");
        assert_eq!(
            put(&drive, &name, ballot(now, number), number, &pattern(number, 3000)).await,
            Answer::Ack
        );
        committed(&drive, &name, ballot(now, number)).await;
        if number % 10 == 9 {
            drive.parts().checkpoints.checkpoint().await.expect("a checkpoint");
        }
    }
    let last = ballot(now, 100);
    assert_eq!(put(&drive, "k0", last, 100, &pattern(100, 3000)).await, Answer::Ack);
}

/// All that `filled` wrote is there.
async fn holds_all(drive: &Drive) {
    for number in 0..RETAINED {
        let id = if number == 0 { 100 } else { number };
        let bytes = read_all(drive, &format!("k{number}")).await;
        assert!(bytes == Some(pattern(id, 3000)), "k{number}");
    }
}

/// Reads the roots of a folder, newest first.
async fn roots(runtime: &Runtime, folder: &Folder) -> Vec<crate::format::root::Root> {
    let (parts, _, _) = recovered(runtime, &options(folder.path()), TINY)
        .await
        .expect("a recoverable drive");
    parts.checkpoints.roots.read_all().await
}

/// Inverts bytes of `place` in a drive of tiny segments (two a container).
fn flip_extent(folder: &Folder, extent: Extent, at: usize) {
    let name = format!("data.{:04}", extent.segment / 2);
    let start = (extent.segment % 2) as usize * (256 << 10) + usize::from(extent.first) * (16 << 10) + at;
    folder.flip(&name, start..start + 64);
}

#[test]
fn a_lost_root_is_gone_behind() {
    let (folder, runtime) = (Folder::new("root"), runtime());
    runtime.run(async {
        filled(&runtime, &folder).await;
        let newest = roots(&runtime, &folder).await[0].sequence;
        let slot = (newest % 8) as usize * 4096;
        folder.flip("roots", slot..slot + 100);
        audit_at_rest(&runtime, folder.path()).await;
        let drive = open(&runtime, folder.path()).await;
        assert_eq!(drive.status().state, DriveState::Healthy);
        holds_all(&drive).await;
    });
}

#[test]
fn a_lost_manifest_is_gone_behind() {
    let (folder, runtime) = (Folder::new("manifest"), runtime());
    runtime.run(async {
        filled(&runtime, &folder).await;
        let newest = roots(&runtime, &folder).await.remove(0);
        let manifest = newest.manifest.expect("a checkpoint");
        flip_extent(&folder, manifest.extents[0], 0);
        audit_at_rest(&runtime, folder.path()).await;
        let drive = open(&runtime, folder.path()).await;
        assert!(matches!(drive.status().state, DriveState::Suspect(concern) if concern.to_string().contains("manifest")));
        holds_all(&drive).await;
        drive.close().await;
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert_eq!(drive.status().state, DriveState::Healthy, "a new checkpoint was made");
    });
}

#[test]
fn without_any_checkpoint_the_index_is_rebuilt_from_the_log() {
    let (folder, runtime) = (Folder::new("rebuild"), runtime());
    runtime.run(async {
        filled(&runtime, &folder).await;
        let named = roots(&runtime, &folder).await.into_iter().filter_map(|root| root.manifest);
        let places: BTreeSet<[u8; 8]> = named.map(|manifest| manifest.extents[0].to_bytes()).collect();
        for place in places {
            flip_extent(&folder, Extent::from_bytes(place), 0);
        }
        // The first roots name no manifest and would begin at a log that is there: they go too.
        for root in roots(&runtime, &folder).await.iter().filter(|root| root.manifest.is_none()) {
            let slot = (root.sequence % 8) as usize * 4096;
            folder.flip("roots", slot..slot + 100);
        }
        let drive = open(&runtime, folder.path()).await;
        assert!(matches!(drive.status().state, DriveState::Suspect(concern) if concern.to_string().contains("rebuilt")));
        holds_all(&drive).await;
        let state = heads(&drive, "k3").await;
        assert!(state.committed.is_some() && state.backfilling.is_none(), "{state:?}");
        drop(drive);
        audit_at_rest(&runtime, folder.path()).await;
        let drive = open(&runtime, folder.path()).await;
        assert_eq!(drive.status().state, DriveState::Healthy);
    });
}

#[test]
fn rows_in_a_damaged_block_are_unknown_and_the_next_start_rebuilds_them() {
    let (folder, runtime) = (Folder::new("block"), runtime());
    runtime.run(async {
        filled(&runtime, &folder).await;
        let mut drive = open(&runtime, folder.path()).await;
        // A start loads what waits to be settled; nothing of the block below shall be among it.
        let newest = heads(&drive, "k0").await.records[0].ballot;
        committed(&drive, "k0", newest).await;
        let now = runtime.wall_ms();
        let more = (0..400).map(|number| {
            let (drive, id) = (drive.clone(), 1000 + number);
            async move {
                let name = format!("more {number:03}");
                put(&drive, &name, ballot(now, id), id, b"bytes").await;
                committed(&drive, &name, ballot(now, id)).await;
            }
        });
        futures_util::future::join_all(more).await;
        // Merges put all of them into one run, and none of them into a newer one.
        let largest = loop {
            drive.parts().checkpoints.checkpoint().await.expect("a checkpoint");
            drop(drive);
            let (parts, _, _) = recovered(&runtime, &options(folder.path()), TINY)
                .await
                .expect("a recoverable drive");
            let runs = parts.index.borrow().runs();
            drop(parts);
            let largest = runs.iter().max_by_key(|run| run.entries()).expect("a run").clone();
            let elsewhere = runs.iter().map(|run| run.entries()).sum::<u64>() - largest.entries();
            if largest.entries() > 430 && elsewhere < 100 {
                break largest.blob.extents.to_vec()[0];
            }
            drive = open(&runtime, folder.path()).await;
            let number = 5000 + runs.len() as u64;
            put(&drive, "other", ballot(now, number), number, b"bytes").await;
        };
        // A block of keys: at the beginning are rows that the cleaner may have moved since, in the second half what a start reads.
        flip_extent(&folder, largest, 2 * 4096);
        let drive = open(&runtime, folder.path()).await;
        let mut unknown = 0;
        for number in 0..400 {
            let read = Request::Read {
                key: key(&format!("more {number:03}")),
                want: crate::protocol::message::Want::Heads,
            };
            match drive.handle(read).await {
                Answer::State { state, .. } => assert_eq!(state.records.len(), 1, "unknown is not absent"),
                Answer::Failed(_) => unknown += 1,
                other => panic!("{other:?}"),
            }
        }
        assert!(
            unknown > 0 && unknown < 400,
            "{unknown} rows are unknown: {:?}",
            drive.status().state
        );
        assert!(matches!(drive.status().state, DriveState::Suspect(_)));
        let asks_for_rebuild = async {
            while !drive.parts().checkpoints.roots.read_all().await.iter().any(|root| root.rebuild) {
                runtime.sleep(Duration::from_millis(10)).await;
            }
        };
        let waited = runtime.timeout(Duration::from_secs(120), asks_for_rebuild).await;
        assert!(waited.is_ok(), "no root asks for a rebuild");
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert!(matches!(drive.status().state, DriveState::Suspect(concern) if concern.to_string().contains("rebuilt")));
        holds_all(&drive).await;
        drop(drive);
        audit_at_rest(&runtime, folder.path()).await;
    });
}

#[test]
fn a_start_reads_no_more_log_than_was_written_since_the_last_checkpoint() {
    let (folder, runtime) = (Folder::new("restart"), runtime());
    runtime.run(async {
        let mut reads = Vec::new();
        let mut drive = open(&runtime, folder.path()).await;
        for round in 0..4_u64 {
            let now = runtime.wall_ms();
            for number in 0..200 {
                let id = round * 1000 + number;
                let name = format!("k{number}");
                assert_eq!(put(&drive, &name, ballot(now, id), id, &pattern(id, 3000)).await, Answer::Ack);
                committed(&drive, &name, ballot(now, id)).await;
            }
            drop(drive);
            drive = open(&runtime, folder.path()).await;
            reads.push(drive.status().read_bytes);
        }
        // 600 KiB of records a round; a checkpoint every 96 KiB.
        let most = reads.iter().copied().max().unwrap_or_default();
        assert!(most < 1_500_000, "{reads:?}");
        assert!(reads[3] < reads[0] + 500_000, "{reads:?}");
    });
}
