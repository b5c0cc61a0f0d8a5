//! Conditional requests.

use crate::client::Ask;
use crate::objects::{ETAG, put_digits};
use crate::world::{World, with_server};

#[test]
fn conditions_of_reads_are_evaluated() {
    with_server(async |world: World| {
        put_digits(&world).await;
        for (name, value, status) in [
            ("if-match", ETAG, 200),
            ("if-match", "\"x\"", 412),
            ("if-none-match", ETAG, 304),
            ("if-none-match", "\"x\"", 200),
            ("if-modified-since", "Tue, 14 Nov 2023 22:13:20 GMT", 304),
            ("if-unmodified-since", "Tue, 14 Nov 2023 22:13:19 GMT", 412),
        ] {
            for method in ["GET", "HEAD"] {
                let mut client = world.client().await;
                let answer = client.ask(Ask::new(method, "/bucket/digits").header(name, value)).await;
                assert_eq!(answer.status, status, "{method} {name}: {value}");
                if status == 304 {
                    assert_eq!((answer.header("etag"), answer.header("content-length")), (Some(ETAG), None));
                }
                assert_eq!(
                    client.ask(Ask::new("GET", "/bucket/digits")).await.text(),
                    "0123456789",
                    "the connection goes on"
                );
            }
        }
        let beyond = Ask::new("GET", "/bucket/digits")
            .header("range", "bytes=99-")
            .header("if-none-match", ETAG);
        assert_eq!(world.ask(beyond).await.status, 304);
    });
}

#[test]
fn conditions_of_writes_are_evaluated() {
    with_server(async |world: World| {
        let absent = || Ask::new("PUT", "/bucket/digits").header("if-none-match", "*").body(b"0123456789");
        assert_eq!(world.ask(absent()).await.status, 200);
        assert_eq!(world.ask(absent()).await.error(), (412, "PreconditionFailed".to_owned()));
        let matching = |etag: &str| Ask::new("PUT", "/bucket/digits").header("if-match", etag).body(b"0123456789");
        assert_eq!(world.ask(matching(ETAG)).await.status, 200);
        for other in [
            "\"x\"",
            "\"781e5e245d69b566979b86e28d23f2c8\"",
            "\"781e5e245d69b566979b86e28d23f2c7-2\"",
        ] {
            assert_eq!(
                world.ask(matching(other)).await.error(),
                (412, "PreconditionFailed".to_owned()),
                "{other}"
            );
        }
        for (name, value, status) in [
            ("if-match", "*", 200),
            ("if-none-match", ETAG, 412),
            ("if-none-match", "\"781e5e245d69b566979b86e28d23f2c8\"", 200),
            ("if-none-match", "\"x\"", 200),
        ] {
            let ask = Ask::new("PUT", "/bucket/digits").header(name, value).body(b"0123456789");
            assert_eq!(world.ask(ask).await.status, status, "{name}: {value}");
        }
        for value in [ETAG, "*"] {
            let missing = Ask::new("PUT", "/bucket/missing").header("if-match", value);
            assert_eq!(world.ask(missing).await.error(), (404, "NoSuchKey".to_owned()), "{value}");
        }
        let missing = Ask::new("PUT", "/bucket/missing").header("if-none-match", ETAG);
        assert_eq!(world.ask(missing).await.status, 200);
        let large = Ask::new("PUT", "/bucket/digits")
            .header("if-none-match", "*")
            .header("expect", "100-continue")
            .header("content-length", "2000000");
        let mut client = world.client().await;
        client.send(large.payload("UNSIGNED-PAYLOAD").head(&client.signer()).0).await;
        assert_eq!(
            client.read(false).await.error(),
            (412, "PreconditionFailed".to_owned()),
            "judged before the body is sent"
        );
    });
}

#[test]
fn deletes_succeed_for_absent_keys_and_honour_if_match() {
    with_server(async |world: World| {
        put_digits(&world).await;
        let mismatched = Ask::new("DELETE", "/bucket/digits").header("if-match", "\"781e5e245d69b566979b86e28d23f2c8\"");
        assert_eq!(world.ask(mismatched).await.status, 412);
        for tag in [ETAG, "*"] {
            let absent = Ask::new("DELETE", "/bucket/nothere").header("if-match", tag);
            assert_eq!(world.ask(absent).await.error(), (404, "NoSuchKey".to_owned()), "{tag}");
        }
        let any = Ask::new("DELETE", "/bucket/digits").header("if-match", "*");
        assert_eq!(world.ask(any).await.status, 204);
        put_digits(&world).await;
        let mut client = world.client().await;
        for _ in 0..2 {
            let answer = client.ask(Ask::new("DELETE", "/bucket/digits")).await;
            assert_eq!((answer.status, answer.header("content-length")), (204, None));
        }
        assert_eq!(
            world.ask(Ask::new("GET", "/bucket/digits")).await.error(),
            (404, "NoSuchKey".to_owned())
        );
        assert_eq!(
            world.ask(Ask::new("DELETE", "/nothere/k")).await.error(),
            (404, "NoSuchBucket".to_owned())
        );
    });
}

#[test]
fn deletes_can_be_about_an_object_of_a_certain_size_and_time() {
    with_server(async |world: World| {
        const SIZE: &str = "x-amz-if-match-size";
        const TIME: &str = "x-amz-if-match-last-modified-time";
        const WRITTEN: &str = "Tue, 14 Nov 2023 22:13:20 GMT";
        for (headers, status) in [
            (vec![(SIZE, "10")], 204),
            (vec![(TIME, WRITTEN)], 204),
            (vec![("if-match", ETAG), (SIZE, "10"), (TIME, WRITTEN)], 204),
            (vec![(SIZE, "11")], 412),
            (vec![(TIME, "Tue, 14 Nov 2023 22:13:21 GMT")], 412),
            (vec![(SIZE, "10"), (TIME, "Tue, 14 Nov 2023 22:13:19 GMT")], 412),
            (vec![("if-match", "\"781e5e245d69b566979b86e28d23f2c8\""), (SIZE, "10")], 412),
            (vec![(SIZE, "ten")], 400),
            (vec![(TIME, "today")], 400),
        ] {
            put_digits(&world).await;
            let ask = |key: &str| {
                let ask = Ask::new("DELETE", key);
                headers.iter().fold(ask, |ask, (name, value)| ask.header(name, value))
            };
            let answer = world.ask(ask("/bucket/digits")).await;
            assert_eq!(answer.status, status, "{headers:?}: {}", answer.text());
            // The last header of a case is the one that is not met.
            if status == 412 && headers[0].0 != "if-match" {
                let condition = format!("<Condition>{}</Condition>", headers.last().unwrap().0);
                assert!(answer.text().contains(&condition), "{}", answer.text());
            }
            let is_there = world.ask(Ask::new("HEAD", "/bucket/digits")).await.status == 200;
            assert_eq!(is_there, status != 204, "{headers:?}");
            // What is not there need not be deleted, but for If-Match.
            let absent = match (status, headers[0].0) {
                (400, _) => 400,
                (_, "if-match") => 404,
                _ => 204,
            };
            assert_eq!(world.ask(ask("/bucket/nothere")).await.status, absent, "{headers:?}");
        }
        let upload = Ask::new("PUT", "/bucket/digits").header(SIZE, "10").body(b"x");
        assert_eq!(
            world.ask(upload).await.error(),
            (501, "NotImplemented".to_owned()),
            "only a deletion checks it"
        );
    });
}
