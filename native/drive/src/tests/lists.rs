//! Lists that pass over what they need not read show what a look at every key shows.

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, Covers, Kind, Record, Request, Shard, Space, behind_prefix, common_prefix_bytes};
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

async fn write(drive: &Drive, runtime: &Runtime, (name, is_there): (&String, bool), id: u64) {
    let ballot = ballot(runtime.wall_ms(), id);
    let mut record = record(ballot, id, b"x");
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

async fn list(drive: &Drive, (prefix, delimiter): (&str, &str), from: &str, limit: usize) -> (Vec<String>, Covers) {
    let request = Request::List {
        bucket: key("").bucket,
        space: Space::Object,
        prefix: Bytes::copy_from_slice(prefix.as_bytes()),
        delimiter: Bytes::copy_from_slice(delimiter.as_bytes()),
        from: Bytes::copy_from_slice(from.as_bytes()),
        limit: limit as u32,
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
                    let (page, covers) = list(drive, (prefix, delimiter), &from, limit).await;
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
            let names = draw_names(&mut dice);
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
        });
    }
}
