//! S3 over RDMA for clients with queue pairs of their own, over a network in memory. The requests of a transfer go to different cores.

use crate::client::{ACCESS_KEY, Ask, Client, TLS};
use crate::pair_network::Fault;
use crate::pair_node::{COOKIE, Node, step};
use crate::world::{World, tables, with_limits, with_server, without_timeouts};
use futures_util::future::join;
use openlake_checksum::{Algorithm, Hasher, base64};
use openlake_fabric::{Direction, NoQueuePair};
use openlake_http::{AccessLog, Limits, SubjectKind, Tables};
use std::sync::Arc;
use std::time::Duration;

fn pattern(length: usize) -> Vec<u8> {
    (0..length).map(|index| (index * 31 + index / 251) as u8).collect()
}

async fn store(world: &World, bytes: &[u8]) {
    assert_eq!(world.ask(Ask::new("PUT", "/bucket/object").body(bytes)).await.status, 200);
    world.memory.0.borrow_mut().piece_bytes = 7001;
}

const PUT: (&str, &str) = ("x-amz-rdma-op", "PUT");

/// The bytes read and written by the user and in the bucket, once this many transfers have ended.
async fn attributed_bytes(node: &Node, transfers: u64) -> Vec<(SubjectKind, [u64; 2])> {
    let ended = || node.other.counters().operations.iter().map(|(_, row)| row[0]).sum::<u64>();
    node.world.wait_until(|| ended() >= transfers).await;
    let loads = node.other_load.take_load().into_iter();
    loads
        .map(|((kind, _), load, _)| (kind, [load.read_bytes, load.write_bytes]))
        .collect()
}

const SUBJECTS: [SubjectKind; 2] = [SubjectKind::User, SubjectKind::Bucket];

#[test]
fn a_range_goes_into_the_clients_memory_and_the_cookie_comes_last() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        let bytes = pattern(100_000);
        store(&world, &bytes).await;
        node.network.state().memory = vec![0; 50_000];
        let answer = node.prepare(&[("x-amz-rdma-offset", "5")]).await;
        assert_eq!(
            (answer.status, answer.header("x-amz-rdma-protocol")),
            (200, Some("hipobj-rc-v2")),
            "{}",
            answer.text()
        );
        let token = "0199000000070707070707070707070707070707070000000000000000000000000000000000000000010300";
        assert_eq!(answer.header("x-amz-rdma-reply"), Some(&*format!("200:{token}")));
        assert_eq!(
            (answer.header("x-amz-rdma-qpn"), answer.header("x-amz-rdma-mr-addr")),
            (Some("99"), None)
        );
        let wish = node.network.state().wishes[0].clone();
        assert_eq!((&*wish.user, wish.direction, wish.bytes), (ACCESS_KEY, Direction::ToPeer, 50_000));
        assert_eq!(answer.header("x-amz-rdma-psn"), Some(&*format!("{:06x}", wish.first_packet)));

        let session = answer.header("x-amz-rdma-session").expect("a session");
        let answer = node.ready(session, &[]).await;
        assert_eq!(
            (answer.status, answer.header("content-length")),
            (200, Some("0")),
            "{}",
            answer.text()
        );
        assert_eq!(answer.header("x-amz-rdma-cookie"), Some("1a2b3c4d"));
        assert_eq!(answer.header("x-amz-rdma-bytes-transferred"), Some("50000"));
        let mut checksum = Hasher::new(Algorithm::Crc64Nvme);
        checksum.update(&bytes[5..50_005]);
        let checksum = format!("CRC64NVME {}", base64::encode(&checksum.finish()));
        assert_eq!(answer.header("x-amz-rdma-checksum"), Some(&*checksum));
        let etag = answer.header("x-amz-rdma-etag").expect("an ETag");
        assert_eq!(answer.header("etag"), Some(&*format!("\"{etag}\"")));
        node.is_idle().await;
        assert_eq!(attributed_bytes(&node, 1).await, SUBJECTS.map(|kind| (kind, [50_000, 0])));
        let state = node.network.state();
        assert!(state.memory == bytes[5..50_005]);
        assert_eq!(state.marks, [(COOKIE, 50_000)]);
        let peer = state.peers[0];
        assert_eq!(
            (peer.number, peer.first_packet, peer.gid[12..] == [10, 0, 0, 1]),
            (0x123ab, 15, true)
        );
    });
}

#[test]
fn what_the_client_writes_is_stored() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        let part = "/bucket/object?partNumber=3&uploadId=abababababababababababababababab";
        for (count, target, stored) in [(1, "/bucket/object", "/bucket/object"), (2, part, "/bucket/object%23part3")] {
            let answer = node.prepare(&[PUT, ("x-amz-rdma-target", target)]).await;
            assert_eq!(
                (answer.header("x-amz-rdma-mr-addr"), answer.header("x-amz-rdma-mr-rkey")),
                (Some("abc"), Some("de"))
            );
            let session = answer.header("x-amz-rdma-session").expect("a session");
            let bytes = pattern(50_000);
            // The client writes when it has sent the request.
            let write = async {
                node.has_connected(count).await;
                node.network.state().upload = Some((COOKIE, bytes.clone()));
            };
            // The second header would make a copy of an upload over HTTP.
            let headers = [("x-amz-meta-colour", "red"), ("x-amz-copy-source", "/bucket/other")];
            let (answer, ()) = join(node.ready(session, &headers), write).await;
            assert_eq!(
                (answer.status, answer.header("x-amz-rdma-bytes-transferred")),
                (200, Some("50000")),
                "{}",
                answer.text()
            );
            assert!(answer.header("x-amz-rdma-etag").is_some());
            let read = world.ask(Ask::new("GET", stored)).await;
            assert!(read.body == bytes, "{target}");
            assert_eq!(read.header("x-amz-meta-colour"), (target != part).then_some("red"));
            assert_eq!(
                attributed_bytes(&node, count as u64).await,
                SUBJECTS.map(|kind| (kind, [0, 50_000]))
            );
        }
    });
}

#[test]
fn an_upload_that_is_not_what_was_announced_stores_nothing() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        for upload in [(COOKIE + 1, pattern(50_000)), (COOKIE, pattern(49_999))] {
            let session = node.prepared(&[PUT]).await;
            node.network.state().upload = Some(upload);
            let answer = node.ready(&session, &[]).await;
            assert_eq!(answer.error(), (500, "RDMATransferFailed".to_owned()));
        }
        assert_eq!(world.ask(Ask::new("GET", "/bucket/object")).await.status, 404);
        node.is_idle().await;
        let reasons = node.other.counters().rdma.reasons;
        assert_eq!(reasons.into_values().collect::<Vec<_>>(), [2], "one reason, whatever was written");
    });
}

#[test]
fn a_cancel_waits_for_a_write_in_flight() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        world.memory.0.borrow_mut().pause = Some((world.runtime.clone(), Duration::from_millis(100)));
        let session = node.prepared(&[PUT]).await;
        node.network.state().upload = Some((COOKIE, pattern(50_000)));
        let cancel = async {
            node.has_connected(1).await;
            // The queue pair is closed before the bytes are stored.
            node.is_idle().await;
            assert_eq!(node.cancel(&session).await.status, 204);
            world.ask(Ask::new("GET", "/bucket/object")).await.status
        };
        let (answer, found) = join(node.ready(&session, &[]), cancel).await;
        assert_eq!((answer.status, found), (200, 200));
    });
}

#[test]
fn a_transfer_belongs_to_its_cookie_and_happens_once() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        store(&world, &pattern(50_000)).await;
        node.network.state().memory = vec![0; 50_000];
        let session = node.prepared(&[]).await;
        let wrong = node.ready(&session, &[("x-amz-rdma-cookie", "00000001")]).await;
        assert_eq!(wrong.error(), (403, "AccessDenied".to_owned()));
        assert_eq!(node.ready(&session, &[]).await.status, 200, "the session survived that");
        assert_eq!(node.ready(&session, &[]).await.error(), (409, "RDMASessionConflict".to_owned()));
        assert_eq!(node.cancel(&session).await.status, 204);
        let session = node.prepared(&[]).await;
        assert_eq!(node.cancel(&session).await.status, 204);
        assert_eq!(node.ready(&session, &[]).await.status, 409);
        node.is_idle().await;
    });
}

#[test]
fn every_refusal_has_the_status_that_clients_know() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        store(&world, &pattern(50_000)).await;
        for (changed, expected) in [
            (("x-amz-rdma-psn", "0"), (400, "InvalidArgument")),
            (("x-amz-rdma-target", "/bucket/other"), (404, "NoSuchKey")),
            (("x-amz-rdma-target", "/other/object"), (404, "NoSuchBucket")),
            (("x-amz-rdma-target", "/bucket"), (501, "RDMANotSupported")),
            (("x-amz-rdma-target", "/bucket/object?acl"), (501, "RDMANotSupported")),
            (("x-amz-rdma-offset", "1"), (416, "InvalidRange")),
            (("x-amz-rdma-offset", "18446744073709551615"), (416, "InvalidRange")),
            (("x-amz-rdma-size", "2147483648"), (413, "RDMATransferTooLarge")),
        ] {
            let answer = node.prepare(&[changed]).await;
            assert_eq!(answer.error(), (expected.0, expected.1.to_owned()), "{changed:?}");
            assert_eq!(answer.header("x-amz-rdma-protocol"), Some("hipobj-rc-v2"));
        }
        for (refusal, expected) in [
            (NoQueuePair::Unsupported("no card".to_owned()), (501, "RDMANotSupported")),
            (NoQueuePair::TooLarge(10), (413, "RDMATransferTooLarge")),
            (NoQueuePair::Busy, (503, "SlowDown")),
        ] {
            node.network.state().refusal = Some(refusal);
            let answer = node.prepare(&[]).await;
            assert_eq!(answer.error(), (expected.0, expected.1.to_owned()));
            let marker = answer.header("x-amz-rdma-protocol-status");
            assert_eq!(marker, (expected.0 == 501).then_some("unsupported"));
        }
    });
}

#[test]
fn other_protocols_are_declined_also_without_a_signature() {
    with_server(async |world: World| {
        for path in [
            "/.hipobj-rc/prepare",
            "/.hipobj-rc/cancel",
            "/.s3rdma-rc/connect",
            "/.s3rdma-rc/disconnect",
        ] {
            let mut client = world.client().await;
            client
                .send(format!("POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n"))
                .await;
            let answer = client.read(false).await;
            assert_eq!(
                (answer.status, answer.header("x-amz-rdma-protocol-status")),
                (501, Some("unsupported")),
                "{path}"
            );
        }
        let mut client = world.client().await;
        let line = "x-amz-rdma-protocol: hipobj-rc-v2\r\n";
        client
            .send(format!(
                "POST /.hipobj-rc/prepare HTTP/1.1\r\nhost: localhost\r\n{line}content-length: 0\r\n\r\n"
            ))
            .await;
        assert_eq!(client.read(false).await.status, 403);
        // This server has no RDMA.
        store(&world, &pattern(50_000)).await;
        let answer = world.ask(step("prepare", &[])).await;
        assert_eq!(
            (answer.status, answer.header("x-amz-rdma-protocol-status")),
            (501, Some("unsupported"))
        );
    });
}

#[test]
fn a_client_that_keeps_silent_gives_its_queue_pair_back() {
    let limits = Limits {
        head_timeout_ms: 50,
        ..without_timeouts()
    };
    with_limits(without_timeouts(), async |world: World| {
        let node = Node::new(&world, without_timeouts());
        store(&world, &pattern(50_000)).await;
        let mut client = world.established_client(&world.server, &limits).await;
        // The client never sends `ready`.
        assert_eq!(client.ask(step("prepare", &[])).await.status, 200);
        node.is_idle().await;
    });
}

#[test]
fn a_transfer_without_progress_times_out() {
    let limits = Limits {
        body_timeout_ms: 50,
        ..without_timeouts()
    };
    with_limits(without_timeouts(), async |world: World| {
        let node = Node::new(&world, without_timeouts());
        store(&world, &pattern(50_000)).await;
        let times_out = async |session: String| {
            let mut client = world.established_client(&node.other, &limits).await;
            let answer = client.ask(step("ready", &[("x-amz-rdma-session", &session)])).await;
            assert_eq!(answer.error(), (408, "RDMATransferTimeout".to_owned()));
            node.is_idle().await;
        };
        // The client never writes.
        times_out(node.prepared(&[PUT]).await).await;
        // It takes nothing.
        node.network.state().fault = Fault::Hangs;
        times_out(node.prepared(&[]).await).await;
    });
}

#[test]
fn a_transfer_ends_when_the_client_cancels_it_or_is_gone() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        let session = node.prepared(&[PUT]).await;
        let cancel = async {
            node.has_connected(1).await;
            let answer = node.cancel(&session).await;
            assert_eq!(
                (answer.status, node.network.state().pairs),
                (204, 0),
                "it was over before the reply"
            );
        };
        let (answer, ()) = join(node.ready(&session, &[]), cancel).await;
        assert_eq!(answer.error(), (409, "RDMASessionConflict".to_owned()));

        let session = node.prepared(&[PUT]).await;
        let client = Client::connect(&world.runtime, node.other.local_address()).await;
        client
            .send(step("ready", &[("x-amz-rdma-session", &session)]).bytes(&client.signer()))
            .await;
        node.has_connected(2).await;
        drop(client);
        node.is_idle().await;
        assert_eq!(world.ask(Ask::new("GET", "/bucket/object")).await.status, 404);
    });
}

#[test]
fn a_write_that_fails_ends_the_transfer_before_the_reply() {
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        store(&world, &pattern(50_000)).await;
        node.network.state().memory = vec![0; 50_000];
        node.network.state().fault = Fault::Breaks;
        let session = node.prepared(&[]).await;
        let answer = node.ready(&session, &[]).await;
        assert_eq!(
            (answer.error(), node.network.state().pairs),
            ((500, "RDMATransferFailed".to_owned()), 0)
        );
        assert!(node.network.state().marks.is_empty());
    });
}

#[test]
fn a_transfer_is_checked_by_its_headers_like_any_request() {
    const POLICY: &str = "deny\nwho *\naction s3:*\nresource *\nif StringNotEquals aws:UserAgent\nis ours\n";
    const OURS: (&str, &str) = ("user-agent", "ours");
    with_server(async |world: World| {
        let node = Node::new(&world, Limits::default());
        store(&world, &pattern(50_000)).await;
        node.network.state().memory = vec![0; 50_000];
        world.memory.0.borrow_mut().access = (1, [("policy", POLICY)].into());
        assert_eq!(node.prepare(&[]).await.status, 403);
        for (headers, status) in [(&[][..], 403), (&[OURS], 200)] {
            let session = node.prepared(&[OURS]).await;
            assert_eq!(node.ready(&session, headers).await.status, status);
        }
    });
}

#[test]
fn a_transfer_stays_within_policy_and_allowed_networks_and_is_logged() {
    with_server(async |world: World| {
        let limits = Limits {
            access_log: AccessLog::All,
            ..Limits::default()
        };
        let node = Node::new(&world, limits.clone());
        store(&world, &pattern(50_000)).await;
        node.network.state().memory = vec![0; 50_000];
        let allow = |network: &str| {
            let rdma_client_networks = vec![network.to_owned()];
            world.server.set_tables(Arc::new(Tables {
                rdma_client_networks,
                ..(*tables(limits.clone())).clone()
            }));
        };
        allow("10.2.0.0/16");
        assert_eq!(node.prepare(&[]).await.status, 501);
        allow("10.0.0.0/16");
        assert_eq!(node.ready(&node.prepared(&[]).await, &[]).await.status, 200);
        let is_logged = |line: &String| line.contains("\"GetObject\",\"bucket\":\"bucket\",\"key\":\"object\"");
        // A line is written after its reply was sent.
        while !world.control.lines.borrow().iter().any(is_logged) {
            world.runtime.sleep(Duration::from_millis(1)).await;
        }
        if TLS.with_borrow(Option::is_some) {
            let policy = "deny\nwho *\naction s3:*\nresource arn:aws:s3:::bucket/*\nif Bool aws:securetransport\nis false\n";
            crate::access::set(&world, &[("policy", policy)]);
            assert!(node.prepare(&[]).await.text().contains("requires TLS"));
        }
    });
}
