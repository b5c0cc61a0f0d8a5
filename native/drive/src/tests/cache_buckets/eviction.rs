//! What makes room, and when: share, pins, age, the device, memory, and the daily limit.

use super::*;

#[test]
fn the_oldest_unread_object_makes_room() {
    simulate(async |client| {
        client.fill(&["a", "b", "c", "d"]).await;
        client.get(&key("a")).await;
        client.sleep(3).await;
        client.fill(&["e", "f"]).await;
        assert_eq!(client.objects().await, ["a", "d", "e", "f"]);
        let usage = client.usage();
        assert_eq!((usage.evictions, usage.eviction_age_ms / 1000, usage.declined), (2, 6, 0));
    });
}

#[test]
fn what_a_lookup_found_stays_for_ten_seconds_unless_it_is_overwritten() {
    simulate(async |client| {
        client.fill(&["a", "b", "c", "d"]).await;
        assert_eq!(client.exists(&["a", "x", "b", "c", "d"]).await, 0b11101);
        client.sleep(9).await;
        client.fill(&["e"]).await;
        assert_eq!(client.objects().await, ["a", "b", "c", "d"]);
        client.put(&key("d"), &pattern(2, BLOCK)).await;
        assert_eq!(client.get(&key("d")).await, Some(pattern(2, BLOCK)));
        client.sleep(1).await;
        client.fill(&["e"]).await;
        assert_eq!(client.objects().await, ["b", "c", "d", "e"]);
        let usage = client.usage();
        assert_eq!((usage.lookup_hits, usage.lookup_misses, usage.declined), (4, 1, 1));
    });
}

#[test]
fn one_object_may_exceed_the_share_but_not_the_bucket() {
    simulate(async |client| {
        client.fill(&["a"]).await;
        client.put(&key("large"), &pattern(1, 16 * BLOCK)).await;
        client.sleep(3).await;
        assert_eq!(client.objects().await, ["large"]);
        client.put(&key("large"), &pattern(1, 16 * BLOCK + 1)).await;
        assert_eq!(client.objects().await, [""; 0]);
    });
}

#[test]
fn a_lowered_share_and_the_age_limit_apply_without_writes() {
    simulate(async |client| {
        client.fill(&["a", "b", "c", "d"]).await;
        client.change(|limits| (limits.share_bytes, limits.max_age_seconds) = (2 * BLOCK as u64, 60));
        client.objects().await;
        client.sleep(2).await;
        assert_eq!(client.objects().await, ["c", "d"]);
        client.sleep(60).await;
        assert_eq!((client.usage().objects, client.drive.status().borrowed_bytes), (0, 0));
        client.sleep(24 * 3600).await;
        assert_eq!(client.drive.status().cache_buckets, []);
    });
}

#[test]
fn a_pin_defers_the_age_limit_only_once() {
    simulate(async |client| {
        client.change(|limits| limits.max_age_seconds = 5);
        client.fill(&["a"]).await;
        client.sleep(4).await;
        assert_eq!(client.exists(&["a"]).await, 1);
        client.sleep(9).await;
        assert!(client.get(&key("a")).await.is_some());
        assert_eq!(client.exists(&["a"]).await, 0);
        client.sleep(1).await;
        assert_eq!(client.get(&key("a")).await, None);
    });
}

#[test]
fn a_condition_sees_an_overage_object_as_long_as_a_get_does() {
    simulate(async |client| {
        client.change(|limits| limits.max_age_seconds = 5);
        let stored = client.put(&key("a"), b"first").await;
        assert_eq!(client.exists(&["a"]).await, 1);
        client.sleep(7).await;
        let (key, want) = (key("a"), Want::Base);
        let Answer::State { state, .. } = client.ask(Request::Read { key: key.clone(), want }).await else {
            panic!("no state");
        };
        assert_eq!(state.records.first().map(|head| head.ballot), Some(stored.ballot));
        let if_absent = Record {
            base: Some(Ballot::ZERO),
            ..client.record(b"second")
        };
        assert!(matches!(client.accept(&key, &if_absent).await, Answer::Refuse { .. }));
        assert_eq!((client.usage().lookup_hits, client.usage().hits), (1, 0));
    });
}

#[test]
fn a_full_device_evicts_the_oldest_of_the_largest_bucket() {
    simulate(async |client| {
        client.change(|limits| (limits.share_bytes, limits.max_bytes) = (1 << 40, 1 << 40));
        let (other, payload) = (Key { bucket: 6, ..key("other") }, pattern(1, 8 * BLOCK));
        client.put(&other, &payload).await;
        client.sleep(1).await;
        for number in 0..200 {
            client.put(&key(&format!("{number:03}")), &payload).await;
        }
        let (names, usage) = (client.objects().await, client.usage());
        assert!(usage.declined == 0 && (16..64).contains(&names.len()), "{usage:?}");
        assert_eq!(names[0], format!("{:03}", 200 - names.len()));
        assert_eq!(client.get(&other).await.as_ref(), Some(&payload));
        assert_eq!(client.get(&key("199")).await, Some(payload));
    });
}

#[test]
fn durable_data_takes_the_space_and_no_read_returns_its_bytes() {
    simulate(async |client| {
        client.change(|limits| limits.share_bytes = 1 << 40);
        for number in 0..64 {
            client.put(&key(&number.to_string()), &pattern(number, 8 * BLOCK)).await;
        }
        let held = client.usage().objects;
        for number in 0..400 {
            let at = ballot(client.drive.parts().runtime.wall_ms(), 1);
            let key = Key {
                bucket: 7,
                ..key(&number.to_string())
            };
            let record = record(at, 1000 + number, &pattern(number, 40_000));
            assert_eq!(client.drive.handle(Request::Accept { key, record }).await, Answer::Ack);
        }
        settle_down(&client.drive).await;
        client.sleep(2).await;
        let (left, mut hits) = (client.usage().objects, 0);
        for number in 0..64 {
            if let Some(bytes) = client.get(&key(&number.to_string())).await {
                assert!(bytes == pattern(number, 8 * BLOCK), "object {number}");
                hits += 1;
            }
        }
        assert!(left < held && hits == left, "{held} before, {left} after, {hits} hits");
    });
}

#[test]
fn a_full_index_evicts_tiny_objects() {
    simulate(async |client| {
        for number in 0..3000 {
            client.accept(&key(&format!("{number:04}")), &client.record(b"x")).await;
        }
        let (names, usage) = (client.objects().await, client.usage());
        assert!(usage.declined == 0 && (400..1000).contains(&names.len()), "{usage:?}");
        assert_eq!(names[0], format!("{:04}", 3000 - names.len()));
    });
}

#[test]
fn abandoned_staged_bytes_give_way() {
    simulate(async |client| {
        let payload = pattern(1, 4 * BLOCK);
        let (unstaged, silent) = (client.staged_record(&payload), client.staged_record(&payload));
        client.stage(&key("x"), &unstaged, 0, &payload).await;
        let write_id = unstaged.write_id;
        client.drive.handle(Request::Unstage { write_id }).await;
        assert_eq!(client.drive.status().borrowed_bytes, 0);
        client.stage(&key("x"), &silent, 0, &payload).await;
        client.fill(&["a"]).await;
        client.sleep(61).await;
        client.fill(&["b"]).await;
        assert_eq!(client.objects().await, ["b"]);
    });
}

#[test]
fn the_daily_limit_declines_writes_and_refills_by_the_hour() {
    simulate(async |client| {
        client.drive.set_cache_bytes_per_day(Some(24 * 2 * BLOCK as u64));
        client.sleep(7200).await;
        client.fill(&["a", "b", "c", "a"]).await;
        assert_eq!(client.objects().await, ["b"]);
        client.sleep(1801).await;
        client.fill(&["d", "e"]).await;
        assert_eq!(client.objects().await, ["b", "d"]);
    });
}
