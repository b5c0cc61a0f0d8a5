//! What one bucket can do to another: bucket 5 is within its limits, and bucket 6 takes what it can.

use super::*;

fn other(number: usize) -> Key {
    Key {
        bucket: 6,
        ..key(&format!("{number:05}"))
    }
}

fn unlimited(client: &Client) {
    client.change(|limits| (limits.share_bytes, limits.max_bytes) = (1 << 40, 1 << 40));
}

async fn pin(client: &Client, key: Key) {
    let (bucket, names) = (key.bucket, vec![key.name]);
    client.ask(Request::CacheLookup { bucket, names }).await;
}

#[test]
fn a_flood_of_any_object_size_evicts_only_its_own_bucket() {
    // These fill the index, the device by rounding, and the device with one object.
    for (bytes, count) in [(0, 3000), (1000, 3000), (1025, 3000), (8 * BLOCK, 200), (1024 * BLOCK, 1)] {
        simulate(async move |client| {
            unlimited(&client);
            client.fill(&["a", "b", "c"]).await;
            client.sleep(1).await;
            let payload = pattern(1, bytes);
            for number in 0..count {
                match bytes {
                    ..BLOCK => drop(client.accept(&other(number), &client.record(&payload)).await),
                    _ => drop(client.put(&other(number), &payload).await),
                }
            }
            assert!(!client.holds(&other(0)).await, "{bytes} bytes: the flood must reach a limit");
            assert_eq!(client.objects().await, ["a", "b", "c"], "{bytes} bytes");
        });
    }
}

#[test]
fn pins_keep_neither_the_index_nor_the_device_from_a_smaller_bucket() {
    for (bytes, count) in [(1, 1200), (BLOCK, 600)] {
        simulate(async move |client| {
            unlimited(&client);
            let (payload, mut last) = (pattern(1, bytes), Answer::Ack);
            for number in 0..count {
                last = client.accept(&other(number), &client.record(&payload)).await;
                pin(&client, other(number)).await;
            }
            assert_eq!(last, Answer::Declined, "{bytes} bytes: its own pins hold against a bucket");
            client.fill(&["a", "b", "c"]).await;
            assert_eq!(client.objects().await, ["a", "b", "c"], "{bytes} bytes");
        });
    }
}

#[test]
fn a_bucket_beyond_its_share_gives_way_before_a_larger_one_within_it() {
    simulate(async |client| {
        unlimited(&client);
        let payload = pattern(1, 8 * BLOCK);
        for number in 0..64 {
            client.put(&key(&number.to_string()), &payload).await;
        }
        client.delete(&key("63")).await;
        let held = client.objects().await;
        client.change(|limits| limits.share_bytes = BLOCK as u64);
        client.put(&other(0), &pattern(1, 64 * BLOCK)).await;
        assert!(!client.holds(&other(0)).await);
        unlimited(&client);
        assert_eq!(client.objects().await, held);
    });
}

#[test]
fn a_full_bucket_leaves_the_slow_write_of_another_alone() {
    simulate(async |client| {
        let payload = pattern(1, BLOCK);
        let slow = client.staged_record(&payload);
        client.stage(&key("slow"), &slow, 0, &payload).await;
        client.sleep(61).await;
        for number in 0..5 {
            client.put(&other(number), &payload).await;
            pin(&client, other(number)).await;
        }
        assert_eq!(client.accept(&key("slow"), &slow).await, Answer::Ack);
    });
}

#[test]
fn each_bucket_has_its_part_of_the_daily_limit_and_gets_what_others_leave() {
    simulate(async |client| {
        unlimited(&client);
        client.drive.set_cache_bytes_per_day(Some(24 * 8 * BLOCK as u64));
        client.objects().await;
        let flood = async |numbers: std::ops::Range<usize>| {
            let mut stored = 0;
            for number in numbers {
                client.put(&other(number), &pattern(1, BLOCK)).await;
                stored += usize::from(client.holds(&other(number)).await);
            }
            stored
        };
        assert_eq!(flood(0..10).await, 4);
        client.sleep(1801).await;
        assert_eq!(flood(10..20).await, 4, "half an hour at the whole rate");
        client.fill(&["a", "b", "c", "d", "e"]).await;
        assert_eq!(client.objects().await, ["a", "b", "c", "d"]);
        client.sleep(1801).await;
        assert_eq!(flood(20..30).await, 2, "half an hour at half the rate");
    });
}

#[test]
fn a_deleted_bucket_leaves_nothing() {
    simulate(async |client| {
        client.put(&other(0), &pattern(1, BLOCK)).await;
        client.objects().await;
        client.drive.forget_cache_bucket(6).await;
        assert_eq!(
            (client.drive.cache_bucket_ids(), client.drive.status().borrowed_bytes),
            (vec![5], 0)
        );
    });
}
