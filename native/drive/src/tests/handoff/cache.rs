//! Cache keys in a handoff: nothing is copied, seals are passed, and the purge drops what has moved.

use super::purge::purge_when_due;
use super::*;
use crate::tests::cache_buckets::Client;

#[test]
fn cache_keys_pass_seals_and_are_refused_and_purged_once_they_have_moved() {
    life(&world(), async |_, drive| {
        let client = Client::new(drive.clone());
        let (moved, stays, sealed) = (leaving("a"), staying("ab"), leaving("b"));
        for name in [&moved, &stays] {
            client.put(&key(name), b"old").await;
        }
        send(&drive, &growing(1, at("b"), Some("c"))).await;
        client.put(&key(&sealed), b"new").await;
        assert!(matches!(client.ask(read(&moved)).await, Answer::Redirect(_)));
        let answer = client.accept(&key(&moved), &client.record(b"new")).await;
        assert!(matches!(answer, Answer::Redirect(_)));
        assert_eq!(client.exists(&[&moved, &stays, &sealed]).await, 0b110);
        let page = client.ask(scan("", "", 9)).await;
        assert!(matches!(page, Answer::RoutedPage { .. }));
        assert_eq!(names_in(&page), [stays.clone(), sealed]);
        purge_when_due(&drive).await;
        assert_eq!(client.usage().objects, 2);
        send(&drive, &growing(2, Position::END, None)).await;
        purge_when_due(&drive).await;
        assert!(drive.is_purged() && client.usage().objects == 1);
        assert!(client.get(&key(&stays)).await.is_some());
        client.epoch.set(1);
        assert!(matches!(client.ask(read(&stays)).await, Answer::Redirect(_)));
    });
}
