//! A declined token has a reason that programs can read, and the bytes of objects are counted by their path and by that reason.

use crate::access::set;
use crate::client::{Ask, TLS};
use crate::rdma::{Client, Fault, ROOM, TOKEN, get, pattern, store};
use crate::world::{World, tables, with_server};
use openlake_fabric::{DECLINED_HEADER, FabricError, IF_TRUSTED_HEADER, Opening, Regions, RemoteRegion};
use openlake_http::{Limits, Tables};
use std::rc::Rc;
use std::sync::Arc;

struct NoRoute;

impl Regions for NoRoute {
    fn open<'a>(&'a self, _region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(std::future::ready(Err(FabricError("no route".to_owned()))))
    }
}

fn put() -> Ask {
    Ask::new("PUT", "/bucket/object").header("x-amz-rdma-token", TOKEN)
}

/// The reason why the request was declined, or an empty one.
async fn reason(world: &World, ask: Ask) -> String {
    world.ask(ask).await.header(DECLINED_HEADER).unwrap_or_default().to_owned()
}

/// Waits until so many objects were counted, which happens after their replies.
async fn counted(world: &World, path: &str, reason: &str, objects: usize) {
    let expected = (path, reason, (objects * ROOM) as u64);
    world
        .wait_until(|| world.server.counters().paths.rows().any(|row| row == expected))
        .await;
}

#[test]
fn each_decline_has_its_reason_and_its_bytes() {
    with_server(async |world: World| {
        store(&world, &pattern(ROOM)).await;
        let is_declined = async |expected: &str, prepare: &dyn Fn()| {
            for ask in [get(), put()] {
                prepare();
                assert_eq!(reason(&world, ask).await, expected);
            }
            let repeated = Ask::new("PUT", "/bucket/object").header(DECLINED_HEADER, expected);
            assert_eq!(world.ask(repeated.body(&pattern(ROOM))).await.status, 200);
            counted(&world, "http", expected, 2).await;
        };
        is_declined("rdma_off", &|| {}).await;
        is_declined("unreachable", &|| world.server.set_regions(Rc::new(NoRoute))).await;
        is_declined("transfer_failed", &|| Client::of(&world).set_fault(Fault::Breaks(0))).await;
        Client::of(&world);
        if TLS.with_borrow(Option::is_some) {
            let policy = "deny\nwho *\naction s3:*\nresource arn:aws:s3:::bucket/*\nif Bool aws:securetransport\nis false\n";
            is_declined("tls_required", &|| set(&world, &[("policy", policy)])).await;
            set(&world, &[]);
        }
        let foreign = Ask::new("GET", "/bucket/object").header("x-amz-rdma-token", "rc:00:0:10:1");
        assert_eq!(reason(&world, foreign).await, "unsupported_token");
        for ask in [get(), put()] {
            assert_eq!(reason(&world, ask).await, "");
        }
        counted(&world, "rdma", "", 2).await;
        counted(&world, "http", "not_requested", 1).await;
    });
}

#[test]
fn a_client_that_relies_on_trust_is_served_only_while_its_network_is_trusted() {
    with_server(async |world: World| {
        store(&world, &pattern(ROOM)).await;
        Client::of(&world);
        for (network, is_trusted, expected) in [
            ("127.0.0.0/8", true, ""),
            ("127.0.0.0/8", false, "network_not_allowed"),
            ("10.2.0.0/16", true, "network_not_allowed"),
        ] {
            world.server.set_tables(Arc::new(Tables {
                rdma_client_networks: vec![network.to_owned()],
                rdma_client_networks_trusted: is_trusted,
                ..(*tables(Limits::default())).clone()
            }));
            for ask in [get(), put()] {
                assert_eq!(reason(&world, ask.header(IF_TRUSTED_HEADER, "1")).await, expected, "{network}");
            }
        }
    });
}

#[test]
fn clients_with_queue_pairs_are_sent_to_http() {
    with_server(async |world: World| {
        for step in ["prepare", "ready", "cancel"] {
            let signed = Ask::new("POST", &format!("/.hipobj-rc/{step}")).header("x-amz-rdma-protocol", "hipobj-rc-v2");
            let answer = world.ask(signed).await;
            assert_eq!(answer.error(), (501, "RDMANotSupported".to_owned()), "{step}");
            assert_eq!(answer.header("x-amz-rdma-protocol-status"), Some("unsupported"), "{step}");
            assert_eq!(answer.header("x-amz-rdma-protocol"), Some("hipobj-rc-v2"), "{step}");
        }
        // Without a signature, and on one connection, which the client goes on to use for HTTP.
        let mut client = world.client().await;
        for path in ["/.hipobj-rc/prepare", "/.s3rdma-rc/connect", "/.s3rdma-rc/disconnect"] {
            let request = format!("POST {path} HTTP/1.1\r\nhost: localhost\r\ncontent-length: 0\r\n\r\n");
            client.send(request).await;
            let answer = client.read(false).await;
            let marker = answer.header("x-amz-rdma-protocol-status");
            assert_eq!((answer.status, marker), (501, Some("unsupported")), "{path}");
        }
    });
}
