//! Logs of requests that are delivered into buckets.

use crate::client::{ACCESS_KEY, Ask, TLS};
use crate::world::{World, tables, with_limits};
use bytes::Bytes;
use openlake_http::{AccessLog, ControlReply, Limits, Tables};
use openlake_object::StoreError;
use std::sync::Arc;
use std::time::Duration;

const MAX_WAIT: Duration = Duration::from_secs(50);
const OWN_LOG: &str = "bucket logs\nid 77\nprefix of/b%25/\n";

fn want_log(world: &World, text: &'static str) {
    let mut state = world.memory.0.borrow_mut();
    state.buckets.insert("logs".to_owned(), 77);
    state.access.1.insert("logging", text);
}

/// Names and content of what was delivered.
fn delivered(world: &World) -> Vec<(String, String)> {
    let state = world.memory.0.borrow();
    let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
    let of_logs = state.objects.iter().filter(|((bucket, _), _)| *bucket == 77);
    of_logs.map(|((_, key), (_, bytes))| (text(key), text(bytes))).collect()
}

#[test]
fn a_bucket_has_its_requests_logged_as_s3_does_and_a_node_that_ends_delivers_the_rest() {
    with_limits(Limits::default(), async |world: World| {
        want_log(&world, OWN_LOG);
        world.ask(Ask::new("PUT", "/bucket/a%20b").body(b"content")).await;
        world.ask(Ask::new("GET", "/bucket/a%20b").header("range", "bytes=1-2")).await;
        let mut client = world.client().await;
        client
            .send("GET /bucket/none?X-Amz-Security-Token=geheim&x=1&x-amz-copy-source-server-side-encryption-customer-%6bey=geheim HTTP/1.1\r\nhost: a\r\nuser-agent: \"x\" y\r\n\r\n")
            .await;
        client.read(false).await;
        drop(client);
        world.ask(Ask::new("GET", "/-/live")).await;
        assert_eq!(delivered(&world), [], "nothing has waited long enough");
        world.server.drain(MAX_WAIT).await;
        let objects = delivered(&world);
        let [(name, text)] = objects.as_slice() else {
            panic!("{objects:?}")
        };
        assert!(name.starts_with("of/b%/20"), "{name}");
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 3, "{text}");
        let is_secured = TLS.with_borrow(Option::is_some);
        let version = if is_secured { "TLSv1.3" } else { "-" };
        for (line, parts) in [
            (
                0,
                vec![
                    "me bucket [",
                    " 127.0.0.1 me ",
                    " REST.PUT.OBJECT a%20b \"PUT /bucket/a%20b HTTP/1.1\" 200 - - 7 ",
                    " SigV4 ",
                    " AuthHeader ",
                    version,
                ],
            ),
            (1, vec![" REST.GET.OBJECT a%20b \"GET /bucket/a%20b HTTP/1.1\" 206 - 2 7 "]),
            (
                2,
                vec![
                    " 127.0.0.1 - ",
                    "\"GET /bucket/none?X-Amz-Security-Token=-&x=1&x-amz-copy-source-server-side-encryption-customer-%6bey=- HTTP/1.1\" 403 AccessDenied ",
                    "\"-\" \"%22x%22 y\" ",
                ],
            ),
        ] {
            for part in parts {
                assert!(lines[line].contains(part), "{part} is not in {}", lines[line]);
            }
        }
        assert!(!text.contains("geheim") && !text.contains(ACCESS_KEY));
        for line in lines {
            // Log parsers split a line into words, bracketed fields and quoted fields.
            let fields = line.split(' ').fold((0, None), |(count, until), word| match until {
                Some(end) => (count, Some(end).filter(|end| !word.ends_with(*end))),
                None if word.starts_with('[') => (count + 1, Some(']')),
                None if word.starts_with('"') && !(word.len() > 1 && word.ends_with('"')) => (count + 1, Some('"')),
                None => (count + 1, None),
            });
            assert_eq!(fields, (26, None), "{line}");
        }
    });
}

#[test]
fn what_cannot_be_written_waits_and_what_has_no_bucket_is_reported() {
    let limits = Limits {
        log_delivery_seconds: 0,
        ..Limits::default()
    };
    with_limits(limits, async |world: World| {
        want_log(&world, OWN_LOG);
        world.ask(Ask::new("HEAD", "/bucket")).await;
        world.memory.0.borrow_mut().write_failure = Some(StoreError::Unavailable("no quorum".to_owned()));
        while world.control.notes.borrow().is_empty() {
            world.runtime.sleep(Duration::from_millis(20)).await;
        }
        while delivered(&world).is_empty() {
            world.runtime.sleep(Duration::from_millis(20)).await;
        }
        assert!(delivered(&world)[0].1.contains(" REST.HEAD.BUCKET "));
        let notes = std::mem::take(&mut *world.control.notes.borrow_mut());
        assert!(
            notes[0].contains("to the bucket logs") && notes[0].ends_with("will be retried"),
            "{notes:?}"
        );
        world.memory.0.borrow_mut().buckets.remove("logs");
        world.ask(Ask::new("HEAD", "/bucket")).await;
        world.server.drain(MAX_WAIT).await;
        let notes = world.control.notes.borrow();
        assert!(notes[0].ends_with("they were dropped"), "{notes:?}");
    });
}

#[test]
fn a_bucket_that_only_has_the_name_of_the_target_gets_nothing() {
    with_limits(Limits::default(), async |world: World| {
        want_log(&world, "bucket logs\nid 76\n");
        world.ask(Ask::new("HEAD", "/bucket")).await;
        world.server.drain(MAX_WAIT).await;
        assert_eq!(delivered(&world), []);
        let notes = world.control.notes.borrow();
        assert!(notes[0].ends_with("they were dropped"), "{notes:?}");
    });
}

#[test]
fn no_request_waits_for_a_setting_that_cannot_be_read() {
    with_limits(Limits::default(), async |world: World| {
        want_log(&world, OWN_LOG);
        world.memory.0.borrow_mut().unreadable = Some("logging");
        let mut client = world.client().await;
        for _ in 0..20 {
            assert_eq!(client.ask(Ask::new("HEAD", "/bucket")).await.status, 200);
        }
        drop(client);
        world.server.drain(MAX_WAIT).await;
        assert_eq!(delivered(&world), []);
    });
}

#[test]
fn each_object_that_a_request_deletes_has_a_line_of_its_own() {
    let limits = Limits {
        access_log: AccessLog::All,
        ..Limits::default()
    };
    with_limits(limits, async |world: World| {
        want_log(&world, OWN_LOG);
        *world.control.reply.borrow_mut() = Some(ControlReply {
            status: 200,
            headers: vec![("openlake-objects".to_owned(), "204   a b%0Ac\n403 AccessDenied null d\n".to_owned())],
            body: Bytes::from_static(b"<DeleteResult/>"),
            operation: "DeleteObjects".to_owned(),
        });
        let answer = world.ask(Ask::new("POST", "/bucket?delete").body(b"<Delete/>")).await;
        assert_eq!(answer.header("openlake-objects"), None);
        world.server.drain(MAX_WAIT).await;
        let text = delivered(&world)[0].1.clone();
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(lines.len(), 3, "{text}");
        assert!(lines[0].contains(" REST.POST.MULTI_OBJECT_DELETE - \"POST /bucket?delete HTTP/1.1\" 200 - "));
        assert!(lines[1].contains(" BATCH.DELETE.OBJECT a%20b%0Ac - 204 - - "), "{}", lines[1]);
        assert!(lines[2].contains(" BATCH.DELETE.OBJECT d - 403 AccessDenied - "), "{}", lines[2]);
        let json = world.control.lines.borrow();
        assert!(json[2].contains(
            "\"operation\":\"DeleteObjects\",\"bucket\":\"bucket\",\"key\":\"d\",\"versionId\":\"null\",\"error\":\"AccessDenied\""
        ));
    });
}

#[test]
fn the_access_log_is_delivered_too() {
    with_limits(Limits::default(), async |world: World| {
        world.memory.0.borrow_mut().buckets.insert("logs".to_owned(), 77);
        let with_access_log = Tables {
            access_log_bucket: "logs".to_owned(),
            access_log_prefix: "audit/".to_owned(),
            ..(*tables(Limits {
                access_log: AccessLog::Changes,
                ..Limits::default()
            }))
            .clone()
        };
        world.server.set_tables(Arc::new(with_access_log));
        // The control plane names the id of the bucket that may receive it.
        *world.control.reply.borrow_mut() = Some(ControlReply {
            status: 200,
            headers: Vec::new(),
            body: Bytes::from_static(b"77"),
            operation: String::new(),
        });
        world.ask(Ask::new("GET", "/bucket?policy")).await;
        world.ask(Ask::new("DELETE", "/bucket?policy")).await;
        world.server.drain(MAX_WAIT).await;
        let objects = delivered(&world);
        assert_eq!(objects.len(), 1);
        assert!(objects[0].0.starts_with("audit/20"));
        assert_eq!(objects[0].1, format!("{}\n", world.control.lines.borrow()[0]));
    });
}
