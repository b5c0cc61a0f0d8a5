//! Who is charged for a request, and what a rate limit does to it.

use crate::access::{set, stranger};
use crate::batches::post;
use crate::client::{Answer, Ask};
use crate::identities::ask_in_session;
use crate::slow_clients::with_node;
use crate::world::{World, with_server};
use futures_util::future::join_all;
use openlake_http::Load;
use openlake_object::Condition;
use std::collections::BTreeMap;
use std::time::Duration;

const HEADER: &str = "x-openlake-rate-limit";
const MIB: usize = 1 << 20;
const UNLIMITED_ROLE: &str = "role ci\nid AROA1\npath /\nallow\naction s3:*\nresource *\n";
const LIMITED_ROLE: &str = "role ci\nid AROA1\npath /\nrequests-per-second 2\nallow\naction s3:*\nresource *\n";
const PUBLIC: &str = "public\nallow\nwho *\naction s3:*\nresource *\n";

/// Stores an object and a role. The node's share is zero, so no token is refilled however long the test takes.
async fn prepare(world: &World, settings: &[(&'static str, &'static str)]) {
    world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
    world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
    set(world, settings);
    world.wait_for_requests(1).await;
    world.load.set_shares(0.0, &BTreeMap::new(), world.runtime.now());
    world.load.take_load();
}

async fn as_role(world: &World, ask: Ask) -> Answer {
    ask_in_session(world, "record role.ci\n", ask).await
}

/// Requests, bytes read, bytes written and refusals by name, once this many requests have ended in all.
async fn loads(world: &World, requests: u64) -> Vec<(String, [u64; 4])> {
    world.wait_for_requests(requests).await;
    let columns = |load: Load| [load.requests, load.read_bytes, load.write_bytes, load.refusals];
    let loads = world.load.take_load().into_iter();
    loads.map(|((_, name), load, _)| (name.to_string(), columns(load))).collect()
}

#[test]
fn load_counts_for_the_verified_user_and_the_authorized_bucket() {
    with_server(async |world: World| {
        prepare(&world, &[("signer", UNLIMITED_ROLE)]).await;
        as_role(&world, Ask::new("GET", "/bucket/k")).await;
        as_role(&world, Ask::new("PUT", "/bucket/new").body(b"12345")).await;
        as_role(&world, Ask::new("GET", "/bucket?list-type=2")).await;
        as_role(&world, post("exists", "k\nnew\nmissing\n")).await;
        as_role(&world, Ask::new("GET", "/missing/k")).await;
        assert_eq!(stranger(&world, "GET", "/bucket/k", "\r\n").await.status, 403);
        let mut forger = world.client().await;
        let signer = forger.signer().of("ASIAX", "not the secret");
        forger.send(Ask::new("GET", "/bucket/k").bytes(&signer)).await;
        assert_eq!(forger.read(false).await.status, 403);
        let expected = [("anonymous", [1, 0, 0, 0]), ("role ci", [7, 7, 5, 0]), ("bucket", [6, 7, 5, 0])];
        assert_eq!(loads(&world, 8).await, expected.map(|(name, load)| (name.to_owned(), load)));
    });
}

#[test]
fn a_request_beyond_its_users_limit_is_refused_by_name_and_has_no_effect() {
    with_server(async |world: World| {
        prepare(&world, &[("signer", LIMITED_ROLE)]).await;
        for _ in 0..4 {
            assert_eq!(as_role(&world, Ask::new("GET", "/bucket/k")).await.status, 200);
        }
        let refused = as_role(&world, Ask::new("DELETE", "/bucket/k")).await;
        assert_eq!(
            (refused.error(), refused.header(HEADER)),
            ((503, "SlowDown".to_owned()), Some("user-requests"))
        );
        assert!(
            refused
                .text()
                .contains("The rate limit of role ci, 2 requests per second, is exceeded")
        );
        assert_eq!(world.ask(Ask::new("GET", "/bucket/k")).await.text(), "content");
        assert!(loads(&world, 7).await.contains(&("role ci".to_owned(), [5, 28, 0, 1])));
        let operations = world.server.counters().operations;
        assert!(operations.iter().all(|(name, row)| row[1] == u64::from(name == "Refused")));

        set(&world, &[("signer", UNLIMITED_ROLE)]);
        assert_eq!(as_role(&world, Ask::new("GET", "/bucket/k")).await.status, 200);
    });
}

#[test]
fn neither_root_nor_an_unauthorized_caller_uses_up_the_limit_of_a_bucket() {
    with_server(async |world: World| {
        prepare(&world, &[("signer", LIMITED_ROLE), ("rate-limit", "requests-per-second 1\n")]).await;
        for _ in 0..5 {
            assert_eq!(stranger(&world, "GET", "/bucket/k", "\r\n").await.status, 403);
            assert_eq!(world.ask(Ask::new("GET", "/bucket/k")).await.status, 200);
        }
        for expected in [
            None,
            None,
            Some("bucket-requests"),
            Some("bucket-requests"),
            Some("bucket-requests"),
        ] {
            assert_eq!(as_role(&world, Ask::new("GET", "/bucket?location")).await.header(HEADER), expected);
        }
        assert_eq!(
            as_role(&world, Ask::new("GET", "/")).await.status,
            200,
            "refusals cost the user nothing"
        );
    });
}

#[test]
fn batches_are_charged_to_a_bucket_only_if_their_caller_has_a_permission_there() {
    const ROLE: &str = "role ci\nid AROA1\npath /\nallow\naction s3:*\nresource arn:aws:s3:::own/*\n\
                        allow\naction s3:getobject\nresource arn:aws:s3:::bucket/open/*\n";
    with_server(async |world: World| {
        prepare(&world, &[("signer", ROLE), ("rate-limit", "requests-per-second 1\n")]).await;
        for operation in ["batch", "exists", "delete"].repeat(3) {
            assert_eq!(as_role(&world, post(operation, "k\n")).await.header(HEADER), None, "{operation}");
        }
        assert!(loads(&world, 10).await.iter().all(|(name, _)| name != "bucket"));
        for expected in [200, 200, 503] {
            assert_eq!(as_role(&world, post("batch", "open/k\n")).await.status, expected);
        }
    });
}

#[test]
fn denied_keys_of_a_batch_leave_the_limit_of_the_bucket_to_others() {
    const ROLE: &str = "role ci\nid AROA1\npath /\nallow\naction s3:getobject\nresource arn:aws:s3:::bucket/k\n";
    let (allowed, denied) = ("k\n".repeat(500), "closed\n".repeat(500));
    let batches = [
        ("exists", format!("k\n{denied}"), 403),
        ("exists", format!("{allowed}closed\n"), 403),
        ("batch", format!("{denied}k\n"), 200),
    ];
    for (operation, keys, status) in batches {
        with_server(async |world: World| {
            prepare(&world, &[("signer", ROLE), ("rate-limit", "requests-per-second 20\n")]).await;
            assert_eq!(as_role(&world, post(operation, &keys)).await.status, status);
            assert_eq!(as_role(&world, Ask::new("GET", "/bucket/k")).await.status, 200, "{operation}");
        });
    }
}

#[test]
fn a_condition_on_tags_charges_a_bucket_only_if_some_tags_would_allow_the_caller() {
    const ROLE: &str = "role ci\nid AROA1\npath /\n\
                        allow\naction s3:getobject\nresource arn:aws:s3:::bucket/open/*\n\
                        allow\naction s3:getobject\nresource arn:aws:s3:::bucket/tagged/*\nif StringEquals s3:existingobjecttag/team\nis ci\n\
                        deny\naction s3:getobject\nresource arn:aws:s3:::bucket/tagged/closed\n";
    const POLICY: &str = "deny\nwho *\naction s3:getobject\nresource *\nif StringNotEquals s3:existingobjecttag/scan\nis clean\n";
    for (keys, is_charged) in [("k\n", false), ("tagged/closed\n", false), ("open/k\n", true), ("tagged/k\n", true)] {
        with_server(async move |world: World| {
            prepare(&world, &[("signer", ROLE), ("policy", POLICY)]).await;
            for operation in ["batch", "exists"] {
                as_role(&world, post(operation, keys)).await;
            }
            let loads = loads(&world, 3).await;
            assert_eq!(loads.iter().any(|(name, _)| name == "bucket"), is_charged, "{keys}");
        });
    }
}

#[test]
fn requests_are_served_while_the_limit_of_their_bucket_cannot_be_read() {
    with_server(async |world: World| {
        world.memory.0.borrow_mut().unreadable = Some("rate-limit");
        prepare(&world, &[("signer", UNLIMITED_ROLE)]).await;
        assert_eq!(as_role(&world, Ask::new("GET", "/bucket/k")).await.status, 200);
        assert!(loads(&world, 2).await.contains(&("bucket".to_owned(), [1, 7, 0, 0])));
    });
}

#[test]
fn bodies_and_batches_are_paced_and_none_is_taken_for_slow() {
    with_node(100, 4 * MIB, async |node| {
        let limit = "requests-per-second 10\nbytes-per-second 131072\n";
        for (name, text) in [("policy", PUBLIC), ("rate-limit", limit)] {
            let written = node
                .store
                .catalog
                .write_bucket_settings("bucket", name, Some(text.into()), Condition::None);
            written.await.expect("the setting is stored");
        }
        let unsigned = async |method: &str, target: &str, body: Vec<u8>| {
            let mut client = node.client().await;
            let head = format!("{method} {target} HTTP/1.0\r\nhost: a\r\ncontent-length: {}\r\n\r\n", body.len());
            client.send([head.into_bytes(), body].concat()).await;
            client.read_to_end().await
        };
        let seconds_of = async |requests: Vec<(&str, String, Vec<u8>)>| {
            node.runtime.sleep(Duration::from_secs(10)).await;
            let began = node.runtime.now();
            for response in join_all(requests.iter().map(|(method, target, body)| unsigned(method, target, body.clone()))).await {
                let head = String::from_utf8_lossy(&response[..response.len().min(400)]).into_owned();
                assert!(head.starts_with("HTTP/1.1 200") && head.contains(HEADER), "{head}");
            }
            node.runtime.now().since(began).as_secs()
        };
        let of_two = |method, body: Vec<u8>| (0..2).map(|key| (method, format!("/bucket/{key}"), body.clone())).collect();
        let batch = |list: String| vec![("POST", "/bucket?batch".to_owned(), list.into_bytes())];
        // Each takes its amount at the limit's rate, less two seconds of burst.
        assert_eq!(seconds_of(of_two("PUT", vec![7; 4 * MIB])).await, 62);
        assert_eq!(seconds_of(of_two("GET", Vec::new())).await, 62);
        assert_eq!(seconds_of(batch("0\n".to_owned())).await, 30);
        assert_eq!(seconds_of(batch("missing\n".repeat(105))).await, 8);
        assert!(node.control.slow.borrow().is_empty());

        let lift = async {
            node.runtime.sleep(Duration::from_secs(15)).await;
            let removed = node
                .store
                .catalog
                .write_bucket_settings("bucket", "rate-limit", None, Condition::None);
            removed.await.expect("the setting is removed");
        };
        let (seconds, ()) = futures_util::join!(seconds_of(of_two("GET", Vec::new())), lift);
        assert!((5..=6).contains(&seconds), "lifting the limit frees running transfers: {seconds} s");
    });
}
