//! GetObjects and HeadObjects: the wire format, authorization of each key, limits, logs, and the memory budget.

use crate::access::{set, stranger};
use crate::client::{Ask, Client, hex};
use crate::slow_clients::with_node;
use crate::world::{World, with_limits, with_server};
use futures_util::future::join_all;
use openlake_checksum::{crc64, md5};
use openlake_http::{AccessLog, Limits};
use openlake_object::StoreError;
use std::time::Duration;

const KIB: usize = 1024;
const SECOND: Duration = Duration::from_secs(1);
const READ_OPEN: &str = "public\nallow\nwho *\naction s3:getobject\nresource arn:aws:s3:::bucket/open/*\n";
const READ_OPEN_AND_LIST: &str = "public\nallow\nwho *\naction s3:getobject\nresource arn:aws:s3:::bucket/open/*\n\
                                  allow\nwho *\naction s3:listbucket\nresource arn:aws:s3:::bucket\n";

/// The first line of an entry, and its bytes.
type Entry = (String, Vec<u8>);

fn content(seed: usize, length: usize) -> Vec<u8> {
    (0..length).map(|at| (seed + at + at / 251) as u8).collect()
}

fn found(status: u16, part: &[u8], object: &[u8]) -> Entry {
    let line = format!("{status} {} {} {}", part.len(), object.len(), hex(&md5::digest(object)));
    (line, part.to_vec())
}

pub fn failed(status: u16, code: &str) -> Entry {
    (format!("{status} 0 0 {code}"), Vec::new())
}

pub fn post(operation: &str, list: &str) -> Ask {
    Ask::new("POST", &format!("/bucket?{operation}")).body(list.as_bytes())
}

/// The end of an unsigned request's head, and its body.
fn unsigned(list: &str) -> String {
    format!("content-length: {}\r\n\r\n{list}", list.len())
}

fn take_line(rest: &mut &[u8]) -> String {
    let all = *rest;
    let end = all.iter().position(|byte| *byte == b'\n').expect("a line");
    *rest = &all[end + 1..];
    String::from_utf8(all[..end].to_vec()).expect("text")
}

/// Parses a response body, and verifies its checksums.
fn parse(mut rest: &[u8]) -> Vec<Entry> {
    let mut entries = Vec::new();
    while !rest.is_empty() {
        let line = take_line(&mut rest);
        let (bytes, after) = rest.split_at(line.split(' ').nth(1).expect("a length").parse().expect("a number"));
        rest = after;
        if line.starts_with('2') {
            assert_eq!(take_line(&mut rest), format!("{:016x}", crc64(bytes)), "{line}");
        }
        entries.push((line, bytes.to_vec()));
    }
    entries
}

async fn receive(client: &mut Client) -> Vec<Entry> {
    let answer = client.read(false).await;
    assert_eq!(answer.status, 200, "{}", answer.text());
    assert_eq!(answer.header("content-type"), Some("application/vnd.openlake.batch"));
    parse(&client.read_chunks().await.expect("a complete response").concat())
}

pub async fn get(client: &mut Client, list: &str) -> Vec<Entry> {
    client.send(post("batch", list).bytes(&client.signer())).await;
    receive(client).await
}

async fn put(client: &mut Client, key: &str, bytes: &[u8]) {
    assert_eq!(client.ask(Ask::new("PUT", &format!("/bucket/{key}")).body(bytes)).await.status, 200);
}

#[test]
fn entries_arrive_in_order_each_with_its_own_status() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        let large = content(1, 700 * KIB);
        put(&mut client, "a/b%20%3F", b"0123456789").await;
        put(&mut client, "empty", b"").await;
        put(&mut client, "large", &large).await;
        world.memory.0.borrow_mut().piece_bytes = 100_000;
        let cases = [
            ("large", found(200, &large, &large)),
            ("a/b%20%3F", found(200, b"0123456789", b"0123456789")),
            ("none", failed(404, "NoSuchKey")),
            ("a/b%20%3F?range=2-4&versionId=null", found(206, b"234", b"0123456789")),
            ("a/b%20%3F?range=10-", failed(416, "InvalidRange")),
            ("empty", found(200, b"", b"")),
            ("empty?range=-8", found(200, b"", b"")),
            ("large?range=-3", found(206, &large[large.len() - 3..], &large)),
            ("large?range=5-", found(206, &large[5..], &large)),
            ("large", found(200, &large, &large)),
        ];
        let (lines, expected): (Vec<&str>, Vec<Entry>) = cases.into_iter().unzip();
        assert!(get(&mut client, &lines.join("\r\n")).await == expected);
        assert!(get(&mut client, "").await.is_empty(), "the connection is still usable");
    });
}

/// Reverse proxies may use HTTP/1.0 towards their upstream.
#[test]
fn an_http_1_0_client_gets_no_chunks() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        let large = content(1, 700 * KIB);
        put(&mut client, "small", b"content").await;
        put(&mut client, "large", &large).await;
        let request = String::from_utf8(post("batch", "small\nlarge\nnone").bytes(&client.signer())).expect("text");
        client
            .send(request.replacen("HTTP/1.1", "HTTP/1.0\r\nconnection: keep-alive", 1))
            .await;
        let answer = client.read(false).await;
        assert_eq!(answer.header("transfer-encoding"), None);
        assert_eq!(answer.header("connection"), Some("close"));
        let expected = [
            found(200, b"content", b"content"),
            found(200, &large, &large),
            failed(404, "NoSuchKey"),
        ];
        assert!(parse(&client.read_to_end().await) == expected);
    });
}

#[test]
fn small_entries_share_chunks() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        put(&mut client, "k", b"content").await;
        assert_eq!(client.ask(post("batch", &"k\n".repeat(1000))).await.status, 200);
        let chunks = client.read_chunks().await.expect("a complete response");
        assert!(chunks.len() <= 32, "{} chunks", chunks.len());
        assert_eq!(parse(&chunks.concat()), vec![found(200, b"content", b"content"); 1000]);
    });
}

#[test]
fn a_read_error_fails_its_entry_until_bytes_were_sent_and_then_the_connection() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        put(&mut client, "small", b"content").await;
        put(&mut client, "large", &content(1, 2000 * KIB)).await;
        world.memory.0.borrow_mut().break_after = Some(0);
        assert_eq!(get(&mut client, "small\nlarge").await, vec![failed(503, "ServiceUnavailable"); 2]);
        world.wait_for_requests(3).await;
        let rows = world.server.counters().operations;
        let (_, row) = rows.iter().find(|(name, _)| name == "GetObjects").expect("a row");
        assert_eq!(row[..4], [1, 1, 11, 2 * "503 0 0 ServiceUnavailable\n".len() as u64]);
        world.memory.0.borrow_mut().piece_bytes = 100 * KIB;
        world.memory.0.borrow_mut().break_after = Some(1000 * KIB as u64);
        assert_eq!(client.ask(post("batch", "small\nlarge\nsmall")).await.status, 200);
        assert!(client.read_chunks().await.is_none());
    });
}

#[test]
fn the_bitmap_has_one_bit_for_each_key() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        put(&mut client, "k", b"content").await;
        let answer = client.ask(post("exists", "k\nn\nn\nk\nn\nn\nn\nn\nn\nk\n")).await;
        assert_eq!((answer.status, answer.body), (200, vec![0b1001, 0b10]));
        assert_eq!(client.ask(post("exists", &"n\nk\n".repeat(8192))).await.body, vec![0xaa; 2048]);
        world.memory.0.borrow_mut().failure = Some(StoreError::Unavailable("no quorum".to_owned()));
        let answer = client.ask(post("exists", "first\nk")).await;
        assert_eq!(answer.error(), (503, "ServiceUnavailable".to_owned()));
        assert!(answer.text().contains("<Key>first</Key>"), "{}", answer.text());
    });
}

#[test]
fn invalid_requests_are_refused_as_a_whole() {
    with_server(async |world: World| {
        for (ask, status, text) in [
            (post("batch", &"k\n".repeat(1001)), 400, "at most 1000"),
            (post("exists", &"k\n".repeat(16_385)), 400, "at most 16384"),
            (post("batch", "").header("content-length", "2097153"), 400, "at most 2097152 bytes"),
            (post("exists", "").header("content-length", "4194305"), 400, "at most 4194304 bytes"),
            (post("batch", "k\nk?range=x"), 400, "Line 2"),
            (post("exists", "k?range=0-1"), 400, "Line 1"),
            (post("batch", "k").header("if-match", "*"), 400, "if-match"),
            (post("batch", "k").payload(&"0".repeat(64)), 400, "XAmzContentSHA256Mismatch"),
            (Ask::new("POST", "/none?batch").body(b"k"), 404, "NoSuchBucket"),
        ] {
            let answer = world.ask(ask).await;
            assert!(answer.status == status && answer.text().contains(text), "{text}: {}", answer.text());
        }
    });
}

#[test]
fn each_key_gets_the_decision_of_its_single_request() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        put(&mut client, "open/a", b"content").await;
        put(&mut client, "secret", b"content").await;
        assert_eq!(stranger(&world, "POST", "/bucket?batch", &unsigned("open/a")).await.status, 403);
        let keys = ["open/a", "open/none", "secret", "none", "open/a?versionId=null"];
        for (policy, statuses) in [
            (READ_OPEN, [200, 403, 403, 403, 403]),
            (READ_OPEN_AND_LIST, [200, 404, 403, 404, 403]),
        ] {
            set(&world, &[("policy", policy)]);
            let request = format!("POST /bucket?batch HTTP/1.1\r\nhost: a\r\n{}", unsigned(&keys.join("\n")));
            client.send(request).await;
            let entries = receive(&mut client).await;
            for (index, key) in keys.iter().enumerate() {
                let single = stranger(&world, "GET", &format!("/bucket/{key}"), "\r\n").await.status;
                assert_eq!(single, statuses[index], "{key}");
                assert!(entries[index].0.starts_with(&single.to_string()), "{key}: {}", entries[index].0);
                if !key.contains('?') {
                    let answer = stranger(&world, "POST", "/bucket?exists", &unsigned(&format!("open/a\n{key}"))).await;
                    match single {
                        403 => assert!(
                            answer.status == 403 && answer.text().contains(&format!("<Key>{key}</Key>")),
                            "{key}"
                        ),
                        _ => assert_eq!(answer.body, [if single == 200 { 0b11 } else { 0b01 }], "{key}"),
                    }
                }
            }
        }
    });
}

#[test]
fn the_access_log_has_a_record_for_each_entry() {
    let limits = Limits {
        access_log: AccessLog::All,
        ..Limits::default()
    };
    with_limits(limits, async |world: World| {
        let mut client = world.client().await;
        put(&mut client, "open/a", b"content").await;
        set(&world, &[("policy", READ_OPEN)]);
        let request = format!("POST /bucket?batch HTTP/1.1\r\nhost: a\r\n{}", unsigned("open/a\nsecret%0A"));
        client.send(request).await;
        receive(&mut client).await;
        world.wait_for_requests(2).await;
        let lines = world.control.lines.borrow().clone();
        assert_eq!(lines.len(), 4, "{lines:?}");
        for (line, fields) in lines[1..].iter().zip([
            r#""status":200"#,
            r#""key":"open/a","status":200"#,
            r#""key":"secret\u000a","error":"AccessDenied","denied":"s3:GetObject","status":403"#,
        ]) {
            let expected = format!(r#""who":"anonymous","method":"POST","operation":"GetObjects","bucket":"bucket",{fields}"#);
            assert!(line.contains(&expected), "{line}");
        }
    });
}

#[test]
fn batches_that_need_many_times_the_memory_budget_all_finish() {
    with_node(4096, 10 << 20, async |node| {
        let mut client = node.client().await;
        let objects: Vec<Vec<u8>> = [100 * KIB, 4 * KIB, 200 * KIB, 700 * KIB]
            .map(|length| content(length, length))
            .into();
        for (key, bytes) in objects.iter().enumerate() {
            put(&mut client, &key.to_string(), bytes).await;
        }
        let list = "0\n1\n2\n0\n2\n3\n".repeat(2);
        let of_key = |key: &str| &objects[key.parse::<usize>().expect("a number")];
        let expected: Vec<Entry> = list.lines().map(|key| found(200, of_key(key), of_key(key))).collect();
        let mut clients = join_all((0..40).map(|_| node.client())).await;
        let results = join_all(clients.iter_mut().map(|client| get(client, &list))).await;
        assert!(results.iter().all(|entries| *entries == expected));
    });
}

#[test]
fn a_paused_batch_releases_what_it_read_ahead_and_resumes() {
    with_node(4096, 16 << 20, async |node| {
        let mut client = node.client().await;
        let (small, large) = (content(1, 100 * KIB), content(2, 8 << 20));
        put(&mut client, "small", &small).await;
        put(&mut client, "large", &large).await;
        // One client pauses inside a large entry, which then needs no memory; the other within one send of small entries.
        let lists = [
            format!("large\n{}", "small\n".repeat(100)),
            format!("{}large\n", "small\n".repeat(100)),
        ];
        let mut paused = Vec::new();
        for list in &lists {
            let client = node.client().await;
            client.send(post("batch", list).bytes(&client.signer())).await;
            paused.push(client);
            node.runtime.sleep(SECOND * 30).await;
        }
        assert!(node.store.has_spare_memory((8 << 20) - 512 * KIB));
        for (client, list) in paused.iter_mut().zip(&lists) {
            let objects = list.lines().map(|key| if key == "large" { &large } else { &small });
            let expected: Vec<Entry> = objects.map(|object| found(200, object, object)).collect();
            assert!(receive(client).await == expected);
        }
    });
}

#[test]
fn reads_overlap() {
    with_node(4096, 64 << 20, async |node| {
        let mut client = node.client().await;
        put(&mut client, "k", b"content").await;
        (0..4).for_each(|slot| node.world.slow_down(slot, Duration::from_millis(1)));
        let began = node.runtime.now();
        for _ in 0..200 {
            assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.status, 200);
        }
        let (singly, began) = (node.runtime.now().since(began), node.runtime.now());
        assert_eq!(get(&mut client, &"k\n".repeat(200)).await.len(), 200);
        let batched = node.runtime.now().since(began);
        assert!(batched * 5 < singly, "in simulated time: {batched:?} and {singly:?}");
    });
}
