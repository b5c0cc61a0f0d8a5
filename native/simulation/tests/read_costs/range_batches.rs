//! The ranges of one object share one lookup and one call to each drive, and a block is read once.

use super::scene::{KIB, MIB, Object, PRODUCTION, Scene, target};
use openlake_object::{AskedEncryption, Range};
use openlake_simulation::random::Random;
use openlake_simulation::value::{ValueBody, content, value_of};
use std::time::Duration;

/// Ranges of up to so many bytes, some of which overlap, or reach beyond the end.
fn rows(size: u64, count: usize, most_bytes: u64) -> Vec<(u64, u64)> {
    let mut random = Random::new(size);
    let mut rows: Vec<_> = (0..count).map(|_| (random.below(size), 1 + random.below(most_bytes))).collect();
    rows.extend([rows[0], (rows[0].0.saturating_sub(7), most_bytes), (size - 1, 9), (0, 1)]);
    rows
}

/// The value of the version of each row that came, after its bytes were verified.
fn gather(scene: &mut Scene, object: Object, rows: &[(u64, u64)]) -> Vec<u64> {
    let ranges: Vec<Range> = rows
        .iter()
        .map(|(first, length)| Range::FromTo(*first, first + length - 1))
        .collect();
    let found = scene.on(3, async move |store, bucket| {
        store.get_ranges(bucket, &object.key.into(), &ranges).await
    });
    let found = found.into_iter().zip(rows).filter_map(|(found, row)| Some((found?, *row)));
    let check = |(found, (first, length)): (openlake_object::SmallObject, (u64, u64))| {
        let (value, end) = (
            value_of(&found.info.metadata).expect("a value"),
            found.info.size.min(first + length),
        );
        let border = end.min((first + 1).next_multiple_of(object.part_bytes));
        let expected = [(first % object.part_bytes, border - first), (0, end - border)];
        let expected = expected.map(|(offset, length)| content(value, offset, length as usize));
        assert!(found.pieces.concat() == expected.concat(), "{length} bytes at {first}");
        value
    };
    found.map(check).collect()
}

#[test]
fn rows_cost_a_quorum_one_call_to_each_drive_and_their_blocks() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    let (size, odd) = (15 * MIB, 5 * MIB + 1001);
    let objects = [
        (scene.put_plain("plain", size), size),
        (scene.put_plain("short", 70 * KIB), 70 * KIB),
        (scene.put_in_parts("parts", 3, odd), 3 * odd),
    ];
    for (object, size) in objects {
        let (rows, before) = (rows(size, 990, 512), scene.totals());
        assert_eq!(gather(&mut scene, object, &rows).len(), rows.len(), "{}", object.key);
        let [calls, _, drive_bytes, peer_bytes] = std::array::from_fn(|index| scene.totals()[index] - before[index]);
        let useful: u64 = rows.iter().map(|(_, length)| length).sum();
        assert!(
            calls <= 3 + 12 + 1 && drive_bytes <= size + size / 20 + 256 * KIB && peer_bytes <= useful + 4 * KIB,
            "{}: {calls} {drive_bytes} {peer_bytes}",
            object.key
        );
        let long = self::rows(size, 12, 256 * KIB);
        assert_eq!(gather(&mut scene, object, &long).len(), long.len(), "{}", object.key);
    }
}

#[test]
fn rows_that_need_more_are_left_to_single_reads() {
    let mut scene = Scene::of(PRODUCTION, |cluster| cluster.encrypt());
    let (plain, rows) = (scene.put_plain("plain", 6 * MIB), rows(6 * MIB, 300, 4 * KIB));
    let encrypted = scene.put("encrypted", 6 * MIB, AskedEncryption::Cluster);
    assert_eq!(gather(&mut scene, encrypted, &rows), [0; 0]);
    [0, 1].into_iter().for_each(|node| scene.cluster.kill(node));
    scene.cluster.run_for(Duration::from_secs(2));
    for _ in 0..2 {
        assert!((rows.len() / 2..rows.len()).contains(&gather(&mut scene, plain, &rows).len()));
    }
}

#[test]
fn the_rows_of_one_call_are_of_one_version_while_it_is_overwritten() {
    let mut scene = Scene::of(PRODUCTION, |_| ());
    let (object, rows, bucket) = (scene.put_plain("table", 2 * MIB), rows(2 * MIB, 100, 512), scene.bucket);
    let writer = scene.servers()[5].1.clone();
    writer.runtime.clone().spawn(async move {
        for value in 2..20 {
            let mut body = ValueBody::new(value, 2 * MIB, MIB);
            writer.store.put(target(bucket, "table"), &mut body).await.expect("a write");
        }
    });
    let mut newest = 0;
    while newest < 19 {
        let mut values = gather(&mut scene, object, &rows);
        values.dedup();
        assert!(
            values.len() <= 1 && values.iter().all(|value| *value >= newest),
            "{values:?} after {newest}"
        );
        newest = values.pop().unwrap_or(newest);
    }
}
