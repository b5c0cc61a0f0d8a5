//! Lists that pass over what they need not read show what a look at every key shows.

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, Covers, Kind, Record, Request, Shard, Shows, Space, behind_prefix, common_prefix_bytes};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_io::Runtime;
use std::collections::BTreeMap;

/// Names, and whether they are there; those that are not were deleted.
type Names = BTreeMap<String, bool>;

struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// Folders of all sizes, some of which begin with deleted keys, folders within them, and keys between.
fn draw_names(dice: &mut Dice) -> Names {
    let mut names = Names::new();
    for folder in 0..dice.below(60) {
        let keys = [1, 3, 50, 200, 1100][dice.below(if folder % 20 == 0 { 5 } else { 4 }) as usize];
        let deleted = [0, 0, 1, 60, keys][dice.below(5) as usize];
        let is_deep = dice.below(3) == 0;
        for key in 0..keys {
            let below = if is_deep { format!("{}/", key / 70) } else { String::new() };
            names.insert(format!("{folder:02}/{below}{key:04}"), key >= deleted);
        }
        names.insert(format!("{folder:02}"), dice.below(2) == 0);
    }
    names
}

async fn write(drive: &Drive, runtime: &Runtime, name: (&String, bool), id: u64) {
    write_with(drive, runtime, name, id, b"").await;
}

async fn write_with(drive: &Drive, runtime: &Runtime, (name, is_there): (&String, bool), id: u64, metadata: &'static [u8]) {
    let ballot = ballot(runtime.wall_ms(), id);
    let mut record = record(ballot, id, b"x");
    record.metadata = Bytes::from_static(metadata);
    if !is_there {
        record = Record {
            kind: Kind::Tombstone,
            size: 0,
            payload_size: 0,
            shard: Shard::None,
            ..record
        };
    }
    let answer = drive.handle(Request::Accept { key: key(name), record }).await;
    assert_eq!(answer, Answer::Ack, "{name}");
    committed(drive, name, ballot).await;
}

/// What a list shows from a name on.
fn shown(names: &Names, prefix: &str, delimiter: &str, from: &str) -> Vec<String> {
    let mut shown: Vec<String> = Vec::new();
    let mut common: Option<&str> = None;
    for (name, _) in names
        .iter()
        .filter(|(name, is_there)| **is_there && name.as_str() >= from && name.starts_with(prefix))
    {
        if common.is_none_or(|common| !name.starts_with(common)) {
            let bytes = common_prefix_bytes(name.as_bytes(), prefix.as_bytes(), delimiter.as_bytes());
            common = bytes.map(|bytes| &name[..bytes]);
            shown.push(name.clone());
        }
    }
    shown
}

async fn list(drive: &Drive, (prefix, delimiter): (&str, &str), from: &str, limit: usize, shows: Shows) -> (Vec<String>, Covers) {
    let request = Request::List {
        bucket: key("").bucket,
        space: Space::Object,
        prefix: Bytes::copy_from_slice(prefix.as_bytes()),
        delimiter: Bytes::copy_from_slice(delimiter.as_bytes()),
        from: Bytes::copy_from_slice(from.as_bytes()),
        limit: limit as u32,
        shows,
    };
    let Answer::Page { rows, covers, .. } = drive.handle(request).await else {
        panic!("no page")
    };
    (
        rows.iter().map(|row| String::from_utf8_lossy(row.name).into_owned()).collect(),
        covers,
    )
}

/// Where a list continues behind a name that it showed.
fn behind(name: &str, prefix: &str, delimiter: &str) -> String {
    match common_prefix_bytes(name.as_bytes(), prefix.as_bytes(), delimiter.as_bytes()) {
        // Names are ASCII.
        Some(bytes) => String::from_utf8(behind_prefix(&name.as_bytes()[..bytes]).expect("a name above").to_vec()).expect("text"),
        None => format!("{name}\0"),
    }
}

async fn check(drive: &Drive, names: &Names, dice: &mut Dice) {
    for (prefix, delimiter) in [("", "/"), ("", ""), ("0", "/"), ("07/", "/"), ("", "1"), ("40/", "")] {
        let some = names.keys().nth(dice.below(names.len().max(1) as u64) as usize);
        for from in [prefix, some.map_or("", |some| some.as_str())] {
            let expected = shown(names, prefix, delimiter, from);
            for limit in [7, 1000] {
                let (mut reported, mut from) = (Vec::new(), from.to_owned());
                loop {
                    let shows = [Shows::Markers, Shows::Objects][dice.below(2) as usize];
                    let (page, covers) = list(drive, (prefix, delimiter), &from, limit, shows).await;
                    assert!(page.len() <= limit);
                    reported.extend(page);
                    let Covers::UpTo(end) = covers else { break };
                    from = behind(&String::from_utf8_lossy(&end), prefix, delimiter);
                }
                assert!(
                    reported == expected,
                    "{prefix:?} by {delimiter:?} from {from:?}: {reported:?} instead of {expected:?}"
                );
            }
        }
    }
}

#[test]
fn a_list_that_jumps_shows_what_a_look_at_every_key_shows() {
    let seeds = match std::env::var("OPENLAKE_SEED").ok().and_then(|text| text.parse().ok()) {
        Some(seed) => seed..seed + 1,
        None => 1..7,
    };
    for seed in seeds {
        eprintln!("seed {seed}");
        let (folder, runtime) = (Folder::new("lists"), runtime());
        runtime.run(async {
            let mut dice = Dice(seed);
            let drive = open(&runtime, folder.path()).await;
            let parts = drive.parts().clone();
            // Rows leave memory as soon as they may, or all stay.
            if seed % 3 != 0 {
                parts.index.borrow_mut().set_limit(0);
            }
            let mut names = draw_names(&mut dice);
            // In any order, some of them twice, so that runs overlap.
            let mut order: Vec<(&String, bool)> = names.iter().map(|(name, is_there)| (name, *is_there)).collect();
            (1..order.len()).for_each(|at| order.swap(at, dice.below(at as u64 + 1) as usize));
            let twice: Vec<_> = order.iter().take(300).map(|(name, _)| (*name, dice.below(2) == 0)).collect();
            let all: Vec<_> = twice.into_iter().chain(order).enumerate().collect();
            for batch in all.chunks(1 + all.len() / (1 + dice.below(5) as usize)) {
                for some in batch.chunks(256) {
                    join_all(some.iter().map(|(id, name)| write(&drive, &runtime, *name, *id as u64))).await;
                }
                if dice.below(4) > 0 {
                    parts.checkpoints.checkpoint().await.expect("a checkpoint");
                }
            }
            check(&drive, &names, &mut dice).await;
            // Keys come and go in the ranges that the lists have learned to skip.
            for round in 0..2 {
                for id in 0..40 {
                    let name = names.keys().nth(dice.below(names.len() as u64 + 1) as usize);
                    let name = format!("{}{}", name.map_or("", String::as_str), ["", "x"][dice.below(2) as usize]);
                    let is_there = dice.below(3) > 0;
                    write(&drive, &runtime, (&name, is_there), 30_000 + 100 * round + id).await;
                    names.insert(name, is_there);
                }
                if round == 1 {
                    parts.checkpoints.checkpoint().await.expect("a checkpoint");
                }
                check(&drive, &names, &mut dice).await;
            }
        });
    }
}

/// The names of a whole list, and its cost in requests and in bytes read from the device.
async fn list_all(drive: &Drive, delimiter: &str, shows: Shows) -> (Vec<String>, u64, u64) {
    let (mut names, mut from, mut requests, before) = (Vec::new(), String::new(), 0, drive.status().read_bytes);
    loop {
        let (page, covers) = list(drive, ("", delimiter), &from, 1000, shows).await;
        names.extend(page);
        requests += 1;
        let Covers::UpTo(end) = covers else {
            return (names, requests, drive.status().read_bytes - before);
        };
        from = format!("{}\0", String::from_utf8_lossy(&end));
    }
}

#[test]
fn deleted_keys_are_passed_once_and_then_skipped() {
    const MARKER: &[u8] = b"\x01\x10\x00openlake-version\x00\x00";
    for is_in_runs in [false, true] {
        let (folder, runtime) = (Folder::new("deleted"), runtime());
        runtime.run(async {
            let drive = open(&runtime, folder.path()).await;
            let deleted: Vec<String> = (0..20_000).map(|number| format!("gone/{number:05}")).collect();
            for some in deleted.chunks(500) {
                join_all(some.iter().map(|name| write(&drive, &runtime, (name, false), 1))).await;
            }
            let [marker, live] = ["gone/10000-marker", "live"].map(String::from);
            write_with(&drive, &runtime, (&marker, false), 2, MARKER).await;
            write(&drive, &runtime, (&live, true), 3).await;
            if is_in_runs {
                settle_down(&drive).await;
                drive.parts().checkpoints.checkpoint().await.expect("a checkpoint");
            }
            for (shows, expected) in [
                (Shows::Objects, vec![live.clone()]),
                (Shows::Markers, vec![marker.clone(), live.clone()]),
            ] {
                let (names, requests, first_bytes) = list_all(&drive, "", shows).await;
                assert_eq!((&names, requests), (&expected, 2), "a request passes at most 16,384 rows");
                for delimiter in ["", "/"] {
                    let (names, requests, bytes) = list_all(&drive, delimiter, shows).await;
                    assert_eq!((&names, requests), (&expected, 1));
                    assert!(!is_in_runs || bytes * 4 < first_bytes, "{bytes} bytes after {first_bytes}");
                }
            }
            write(&drive, &runtime, (&deleted[19_000], true), 4).await;
            let (names, requests, _) = list_all(&drive, "", Shows::Objects).await;
            assert_eq!((names, requests), (vec![deleted[19_000].clone(), live], 1));
        });
    }
}

#[test]
fn clean_keys_of_a_link_are_passed_once_and_then_skipped() {
    const CLEAN: &[u8] = b"\x01\x0f\x00openlake-remote\x16\x000000000000000001 clean";
    for is_in_runs in [false, true] {
        let (folder, runtime) = (Folder::new("clean"), runtime());
        runtime.run(async {
            let (drive, pending) = (open(&runtime, folder.path()).await, Shows::Pending { link: 1 });
            let clean: Vec<String> = (0..20_000).map(|number| format!("{number:05}")).collect();
            for some in clean.chunks(500) {
                join_all(some.iter().map(|name| write_with(&drive, &runtime, (name, true), 1, CLEAN))).await;
            }
            if is_in_runs {
                settle_down(&drive).await;
                drive.parts().checkpoints.checkpoint().await.expect("a checkpoint");
            }
            let (names, requests, first_bytes) = list_all(&drive, "", pending).await;
            assert_eq!((names.len(), requests), (0, 2), "a request passes at most 16,384 rows");

            let changed = [clean[7].clone(), clean[19_000].clone()];
            write(&drive, &runtime, (&changed[0], true), 2).await;
            write(&drive, &runtime, (&changed[1], false), 3).await;
            let (names, requests, bytes) = list_all(&drive, "", pending).await;
            assert_eq!((&names[..], requests), (&changed[..], 1));
            assert!(!is_in_runs || bytes * 4 < first_bytes, "{bytes} bytes after {first_bytes}");

            let (names, ..) = list_all(&drive, "", Shows::Pending { link: 2 }).await;
            assert_eq!(names, clean, "the marks and the ranges of an earlier link mean nothing to the next");
        });
    }
}
