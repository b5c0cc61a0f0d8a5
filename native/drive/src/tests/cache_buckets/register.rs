//! What reads return after writes: sizes, conditions, generations, damage, lists and bad requests.

use super::*;
use crate::protocol::{Covers, MAX_LOOKUPS};
use futures_util::future::join;

#[test]
fn objects_of_every_form_are_read_back_without_a_record_in_the_log() {
    simulate(async |client| {
        let (a, records) = (key("a"), client.drive.status().records);
        for length in [0, 1, 1024, 1025, BLOCK] {
            let payload = pattern(length as u64, length);
            assert_eq!(client.accept(&a, &client.record(&payload)).await, Answer::Ack);
            assert_eq!(client.get(&a).await, Some(payload), "{length} bytes");
        }
        let payload = pattern(9, 2 * BLOCK + 5);
        let record = client.staged_record(&payload);
        client.stage(&a, &record, 2, &payload[2 * BLOCK..]).await;
        client.stage(&a, &record, 0, &payload[..2 * BLOCK]).await;
        client.accept(&a, &record).await;
        assert_eq!(client.get(&a).await.as_ref(), Some(&payload));
        assert_eq!(client.blocks(&a, &record, 1, 9).await.as_deref(), Some(&payload[BLOCK..]));
        assert_eq!((client.usage().objects, client.usage().bytes), (1, payload.len() as u64));
        client.delete(&a).await;
        assert_eq!(client.get(&a).await, None);
        let usage = client.usage();
        assert_eq!(
            (usage.objects, usage.bytes, usage.hits, usage.misses, usage.declined),
            (0, 0, 6, 1, 0)
        );
        assert_eq!(client.drive.status().records, records);
    });
}

#[test]
fn writes_apply_in_order_of_arrival_and_a_base_must_match() {
    simulate(async |client| {
        let a = key("a");
        let (low, high) = (client.record(b"low"), client.record(b"high"));
        client.accept(&a, &high).await;
        client.accept(&a, &low).await;
        assert_eq!(client.get(&a).await.expect("a value"), b"low");
        let swap = |base, payload: &[u8]| Record {
            base: Some(base),
            ..client.record(payload)
        };
        for base in [Ballot::ZERO, high.ballot] {
            let answer = client.accept(&a, &swap(base, b"wrong")).await;
            assert!(matches!(answer, Answer::Refuse { committed, .. } if committed == Some(low.ballot)));
        }
        // Both wait for the device after their first comparison.
        let (one, other) = (swap(low.ballot, &pattern(1, 5000)), swap(low.ballot, &pattern(2, 5000)));
        let answers = join(client.accept(&a, &one), client.accept(&a, &other)).await;
        assert!((answers.0 == Answer::Ack) != (answers.1 == Answer::Ack), "{answers:?}");
        assert_eq!(client.accept(&key("b"), &swap(Ballot::ZERO, b"new")).await, Answer::Ack);
    });
}

#[test]
fn a_write_without_all_its_bytes_removes_the_old_value() {
    simulate(async |client| {
        let (a, payload) = (key("a"), pattern(1, 2 * BLOCK));
        for staged in [&[][..], &[0], &[1]] {
            client.put(&a, b"old").await;
            let record = client.staged_record(&payload);
            for first in staged {
                client.stage(&a, &record, *first, &payload[..BLOCK]).await;
            }
            assert_eq!(client.accept(&a, &record).await, Answer::Declined);
            assert_eq!(client.get(&a).await, None, "{staged:?}");
        }
        let record = client.staged_record(b"one");
        client.stage(&a, &record, 0, b"one").await;
        client.stage(&a, &record, 0, b"two").await;
        client.accept(&a, &record).await;
        assert_eq!(client.get(&a).await, None, "chunks that contradict each other");
        assert_eq!(client.usage().declined, 4);
    });
}

#[test]
fn a_higher_generation_empties_the_cache_and_voids_writes_in_progress() {
    simulate(async |client| {
        client.fill(&["a"]).await;
        let (staged, inline) = (client.staged_record(b"staged"), client.record(&pattern(1, 5000)));
        client.stage(&key("b"), &staged, 0, b"staged").await;
        let reopen = async {
            client.change(|limits| limits.generation = 2);
            client.exists(&["a"]).await
        };
        let (answer, found) = join(client.accept(&key("c"), &inline), reopen).await;
        assert!(matches!(answer, Answer::Wrong(_)) && found == 0, "{answer:?}, {found}");
        assert_eq!(client.accept(&key("b"), &staged).await, Answer::Declined);
        assert_eq!(client.objects().await, [""; 0]);
        assert_eq!(client.drive.status().borrowed_bytes, 0);
        let answer = client.drive.handle(Request::CacheUsage { buckets: vec![9, 5] }).await;
        let buckets = vec![CacheUsage::default(), client.usage()];
        assert_eq!(answer, Answer::CacheUsage { generation: 2, buckets });
        assert_eq!(client.usage().written_bytes, BLOCK as u64, "counters survive");
    });
}

#[test]
fn a_replaced_version_stays_readable_by_write_id_only_while_it_is_read() {
    simulate(async |client| {
        let (a, payload) = (key("a"), pattern(1, 2 * BLOCK));
        let unread = client.put(&a, &payload).await;
        let read = client.put(&a, &payload).await;
        client.get(&a).await;
        client.put(&a, b"new").await;
        assert_eq!(client.blocks(&a, &unread, 0, 1).await, None);
        for _ in 0..3 {
            client.sleep(8).await;
            assert_eq!(client.blocks(&a, &read, 1, 1).await.as_deref(), Some(&payload[BLOCK..]));
        }
        client.sleep(12).await;
        assert_eq!(client.blocks(&a, &read, 1, 1).await, None);
    });
}

#[test]
fn an_object_is_served_from_memory_after_its_second_read() {
    simulate(async |client| {
        client.fill(&["a"]).await;
        let read = Request::Read {
            key: key("a"),
            want: WHOLE,
        };
        for _ in 0..2 {
            assert_eq!(client.drive.answer_routed_in_memory(client.route(), &read), None);
            client.get(&key("a")).await;
        }
        let Some(Answer::State { shard, .. }) = client.drive.answer_routed_in_memory(client.route(), &read) else {
            panic!("the object is not in memory");
        };
        assert_eq!(shard.map(joined), Some(pattern(1, BLOCK)));
        assert_eq!((client.usage().hits, client.usage().memory_hits), (3, 1));
        assert!(client.drive.status().memory.cache_limit < (1 << 20) - BLOCK as u64);
        client.put(&key("a"), b"new").await;
        assert_eq!(client.get(&key("a")).await.expect("a value"), b"new");
    });
}

#[test]
fn a_damaged_object_is_a_miss() {
    let (folder, runtime) = (Folder::new("cache-damage"), runtime());
    runtime.run(async {
        let client = Client::new(open(&runtime, folder.path()).await);
        client.fill(&["a"]).await;
        for file in std::fs::read_dir(folder.path()).expect("the drive's files") {
            let name = file.expect("a file").file_name().into_string().expect("a name");
            for at in folder.find(&name, &pattern(1, 64)) {
                folder.flip(&name, at..at + 1);
            }
        }
        assert_eq!(client.get(&key("a")).await, None);
        assert_eq!((client.usage().objects, client.usage().misses), (0, 1));
    });
}

#[test]
fn a_list_has_pages_and_one_row_for_each_common_prefix() {
    simulate(async |client| {
        for name in ["a", "p/1", "p/d/1", "p/d/2", "p/e", "q"] {
            client.put(&key(name), b"x").await;
        }
        let list = |from: &str, limit| Request::List {
            bucket: 5,
            space: Space::Object,
            prefix: key("p/").name,
            delimiter: key("/").name,
            from: key(from).name,
            limit,
            shows: crate::Shows::Objects,
        };
        assert_eq!(names_in(client.ask(list("", 9)).await), ["p/1", "p/d/1", "p/e"]);
        assert_eq!(names_in(client.ask(list("p/d0", 9)).await), ["p/e"]);
        let page = client.ask(list("", 1)).await;
        assert!(matches!(&page, Answer::Page { covers: Covers::UpTo(name), .. } if name == "p/1"));
    });
}

#[test]
fn bad_requests_fail_and_so_does_a_failed_drive() {
    simulate(async |client| {
        let lookup = |bucket, count| Request::CacheLookup {
            bucket,
            names: vec![Bytes::new(); count],
        };
        let prepare = Request::Prepare {
            key: key("a"),
            ballot: ballot(1, 1),
        };
        for request in [lookup(5, MAX_LOOKUPS + 1), lookup(0, 1), prepare] {
            assert!(matches!(client.ask(request).await, Answer::Failed(_)));
        }
        assert!(matches!(client.drive.handle(lookup(5, 1)).await, Answer::Failed(_)));
        client.drive.parts().health.fail("broken".to_owned());
        let probe = Request::CacheUsage { buckets: Vec::new() };
        assert_eq!(client.drive.handle(probe).await, Answer::Failed("broken".to_owned()));
        assert_eq!(client.ask(lookup(5, 1)).await, Answer::Failed("broken".to_owned()));
    });
}
