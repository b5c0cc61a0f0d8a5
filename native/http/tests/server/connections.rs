//! Connections: keep-alive, pipelining, limits.

use crate::client::{Ask, Client};
use crate::world::{World, tables, with_limits, with_server, without_timeouts};
use openlake_http::Limits;

#[test]
fn connections_are_kept_alive_and_pipelined_requests_run_in_order() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        let signer = client.signer();
        let mut bytes = Vec::new();
        for number in 0..20 {
            bytes.extend(
                Ask::new("PUT", &format!("/bucket/k{number}"))
                    .body(format!("value {number}").as_bytes())
                    .bytes(&signer),
            );
            bytes.extend(Ask::new("GET", &format!("/bucket/k{number}")).bytes(&signer));
        }
        client.send(bytes).await;
        for number in 0..20 {
            assert_eq!(client.read(false).await.status, 200);
            assert_eq!(client.read(false).await.text(), format!("value {number}"));
        }
        assert_eq!(world.server.counters().connections_total, 1);
    });
}

#[test]
fn either_side_can_request_a_close() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        client.send("GET /-/live HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n").await;
        assert_eq!(client.read(false).await.header("connection"), Some("close"));
        assert!(client.is_closed().await);
        let mut client = world.client().await;
        client.send("GET /-/live HTTP/1.0\r\n\r\n").await;
        assert_eq!(client.read(false).await.status, 200);
        assert!(client.is_closed().await);
    });
}

#[test]
fn a_body_that_stops_coming_ends_the_connection_after_the_time_for_it() {
    let limits = Limits {
        body_timeout_ms: 100,
        ..without_timeouts()
    };
    with_limits(limits, async |world: World| {
        let mut client = world.client().await;
        let bytes = Ask::new("PUT", "/bucket/k").body(b"abcdef").bytes(&client.signer());
        client.send(&bytes[..bytes.len() - 3]).await;
        let answer = client.read(false).await;
        assert!(answer.status >= 400, "{}", answer.status);
        assert!(client.is_closed().await);
    });
}

#[test]
fn nothing_is_served_before_open() {
    with_server(async |world: World| {
        let options = openlake_http::ServerOptions {
            listen: ([127, 0, 0, 1], 0).into(),
            tables: tables(Limits::default()),
            logs: std::sync::Arc::default(),
            load: std::sync::Arc::default(),
        };
        let closed = openlake_http::Server::start_over(&world.runtime, world.memory.clone(), world.control.clone(), options).unwrap();
        let mut client = Client::connect(&world.runtime, closed.local_address()).await;
        let answer = client.ask(Ask::new("GET", "/bucket/k")).await;
        assert_eq!(answer.error(), (503, "ServiceUnavailable".to_owned()));
        assert_eq!(answer.header("retry-after"), Some("1"));
        client.send("GET /-/live HTTP/1.1\r\nhost: a\r\n\r\n").await;
        assert_eq!(client.read(false).await.status, 200);
        closed.open();
        assert_eq!(
            client.ask(Ask::new("GET", "/bucket/k")).await.error(),
            (404, "NoSuchKey".to_owned())
        );
    });
}

#[test]
fn continue_is_sent_only_when_the_body_is_wanted() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        let signer = client.signer();
        // Also for an empty body: botocore would take a 200 in its place for the reply to its next upload, and wait for a minute.
        client
            .send(Ask::new("PUT", "/bucket/empty").header("expect", "100-continue").head(&signer).0)
            .await;
        assert_eq!(client.read_head().await, "HTTP/1.1 100 Continue\r\n\r\n");
        assert_eq!(client.read(false).await.status, 200);
        let put = Ask::new("PUT", "/bucket/k").header("expect", "100-continue").body(b"hello");
        client.send(put.head(&signer).0).await;
        assert_eq!(client.read_head().await, "HTTP/1.1 100 Continue\r\n\r\n");
        client.send("hello").await;
        assert_eq!(client.read(false).await.status, 200);
        // Nothing is sent after an error, because the client would take it for the reply to the next request.
        client
            .send(Ask::new("PUT", "/nothere/empty").header("expect", "100-continue").head(&signer).0)
            .await;
        assert_eq!(client.read(false).await.error().1, "NoSuchBucket");
        assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.text(), "hello");
        for (target, status, code) in [("/nothere/k", 404, "NoSuchBucket"), ("/.openlake/k", 403, "AccessDenied")] {
            let mut client = world.client().await;
            client
                .send(
                    Ask::new("PUT", target)
                        .header("expect", "100-continue")
                        .body(b"hello")
                        .head(&signer)
                        .0,
                )
                .await;
            let answer = client.read(false).await;
            assert_eq!(answer.error(), (status, code.to_owned()));
            assert_eq!(answer.header("connection"), Some("close"));
        }
    });
}

#[test]
fn an_unwanted_body_is_drained_or_the_connection_closed() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        let answer = client.ask(Ask::new("PUT", "/nothere/k").body(&vec![1; 200_000])).await;
        assert_eq!(answer.error(), (404, "NoSuchBucket".to_owned()));
        assert_eq!(
            client.ask(Ask::new("GET", "/bucket/k")).await.error(),
            (404, "NoSuchKey".to_owned())
        );
        let answer = client.ask(Ask::new("PUT", "/nothere/k").body(&vec![1; 3_000_000])).await;
        assert_eq!(answer.error(), (404, "NoSuchBucket".to_owned()));
        assert_eq!(answer.header("connection"), Some("close"));
        assert!(client.is_closed().await);
    });
}

#[test]
fn requests_are_counted() {
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"12345")).await;
        world.ask(Ask::new("GET", "/bucket/k")).await;
        world.ask(Ask::new("GET", "/bucket/k")).await;
        world.wait_for_requests(3).await;
        let counters = world.server.counters();
        let row = |name: &str| {
            counters
                .operations
                .iter()
                .find(|(known, _)| known == name)
                .map(|(_, row)| *row)
                .unwrap()
        };
        assert_eq!(row("GetObject")[..4], [2, 0, 0, 10]);
        assert_eq!(row("PutObject")[..4], [1, 0, 5, 0]);
    });
}
