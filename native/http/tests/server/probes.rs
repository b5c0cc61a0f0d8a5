//! Probes are answered in every state of the port.

use crate::client::{Answer, Ask, Client};
use crate::world::{World, tables, with_limits, with_server};
use openlake_http::{Limits, Server, ServerOptions};
use std::sync::Arc;

const LIVE: &str = "GET /-/live HTTP/1.1\r\nhost: a\r\n\r\n";
const READY: &str = "GET /-/ready HTTP/1.1\r\nhost: a\r\n\r\n";
const READY_ASKED_AS_LIVE: &str = "GET /-/live HTTP/1.1\r\nhost: a\r\nx-openlake-probe: ready\r\n\r\n";

async fn probe(world: &World, server: &Server, head: &str) -> Answer {
    let mut client = Client::connect(&world.runtime, server.local_address()).await;
    client.send(head).await;
    client.read(false).await
}

#[test]
fn liveness_needs_no_signature() {
    with_server(async |world: World| {
        let answer = probe(&world, &world.server, LIVE).await;
        assert_eq!((answer.status, answer.text().as_str()), (200, "ok\n"));
        assert!(answer.header("x-amz-request-id").is_some() && answer.header("date").is_some());
        assert_eq!(answer.header("server"), Some("OpenLake"));
    });
}

#[test]
fn readiness_is_the_last_reported_state() {
    with_server(async |world: World| {
        let options = ServerOptions {
            listen: ([127, 0, 0, 1], 0).into(),
            tables: tables(Limits::default()),
            logs: Arc::default(),
            load: Arc::default(),
        };
        let server = Server::start_over(&world.runtime, world.memory.clone(), world.control.clone(), options).unwrap();
        for (status, text) in [(503, "starting\n"), (200, "ready\n"), (503, "draining\n")] {
            for head in [READY, READY_ASKED_AS_LIVE] {
                let answer = probe(&world, &server, head).await;
                assert_eq!((answer.status, answer.text().as_str()), (status, text));
            }
            assert_eq!(probe(&world, &server, LIVE).await.status, 200);
            if status == 503 { server.open() } else { server.leave() }
        }
        let counters = server.counters();
        let row = counters.operations.iter().find(|(name, _)| name == "Live").unwrap();
        assert_eq!(row.1[..2], [9, 0], "no probe is an error");
    });
}

#[test]
fn connections_beyond_the_limit_get_an_error_and_block_no_probe() {
    let limits = Limits {
        connections: 1,
        ..Limits::default()
    };
    with_limits(limits, async |world: World| {
        let mut first = world.client().await;
        let put = Ask::new("PUT", "/bucket/k").body(b"abc").bytes(&first.signer());
        let (most, last) = put.split_at(put.len() - 1);
        first.send(most).await;
        world.wait_for_upload().await;
        let mut second = world.client().await;
        let answer = second.ask(Ask::new("GET", "/bucket/k")).await;
        assert_eq!(answer.error(), (503, "SlowDown".to_owned()));
        assert!(second.is_closed().await);
        drop(second);
        // More connections than are served beyond the limit. None of them sends anything. `slow_clients.rs` checks in
        // simulated time that the oldest are closed before their timeout.
        let mut silent = Vec::new();
        for _ in 0..200 {
            silent.push(world.client().await);
        }
        for head in [LIVE, READY] {
            assert_eq!(probe(&world, &world.server, head).await.status, 200);
        }
        first.send(last).await;
        assert_eq!(first.read(false).await.status, 200);
        // Now it is idle, and makes room.
        assert_eq!(world.ask(Ask::new("GET", "/bucket/k")).await.text(), "abc");
        assert!(first.is_closed().await);
    });
}
