//! TLS with clients: versions, one port for both, renewal, and what a request may know of it. All other tests here run over TLS too.

use crate::certificate::{Ca, ready};
use crate::client::{Ask, Client};
use crate::world::{World, tables, with_limits, with_server, without_timeouts};
use openlake_http::{ClientTls, Limits, Server, ServerOptions, Tables, TlsOptions};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ProtocolVersion};
use std::sync::Arc;

const LIVE: &str = "GET /-/live HTTP/1.1\r\nhost: a\r\n\r\n";

fn tables_with(limits: Limits, tls: Option<ClientTls>) -> Arc<Tables> {
    let mut tables = Tables::clone(&tables(limits));
    tables.tls = tls;
    Arc::new(tables)
}

/// A second server over the objects of `world`.
fn start(world: &World, tls: Option<ClientTls>) -> Server {
    let options = ServerOptions {
        listen: ([127, 0, 0, 1], 0).into(),
        tables: tables_with(Limits::default(), tls),
        logs: std::sync::Arc::default(),
        load: Arc::default(),
    };
    let server = Server::start_over(&world.runtime, world.memory.clone(), world.control.clone(), options).expect("binds");
    server.open();
    server
}

async fn connect(world: &World, server: &Server, tls: Option<Arc<ClientConfig>>) -> Result<Client, String> {
    Client::connect_with(&world.runtime, server.local_address(), tls).await
}

#[test]
fn objects_of_every_size_go_over_each_version() {
    with_server(async |world: World| {
        let ca = Ca::new();
        let server = start(&world, ready(&ca.certify(true)));
        for (version, number) in [(&TLS12, ProtocolVersion::TLSv1_2), (&TLS13, ProtocolVersion::TLSv1_3)] {
            let mut client = connect(&world, &server, Some(ca.client(&[version]))).await.expect("TLS");
            let session = client.session.as_ref().expect("TLS");
            assert_eq!(session.inspect(|tls| tls.protocol_version()), Some(number));
            assert_eq!(
                session.inspect(|tls| tls.alpn_protocol().map(<[u8]>::to_vec)),
                Some(b"http/1.1".to_vec())
            );
            for size in [0, 1, 4096, 16_319, 16_320, 16_321, 130_560, 200_001, 5_000_000] {
                let body: Vec<u8> = (0..size).map(|index: usize| (index * 7 % 251) as u8).collect();
                assert_eq!(client.ask(Ask::new("PUT", "/bucket/k").body(&body)).await.status, 200);
                assert!(client.ask(Ask::new("GET", "/bucket/k")).await.body == body, "{size} bytes");
            }
        }
    });
}

#[test]
fn one_port_takes_both_until_tls_is_required() {
    with_server(async |world: World| {
        let ca = Ca::new();
        let options = |required| TlsOptions {
            required,
            ..ca.certify(false)
        };
        let server = start(&world, ready(&options(false)));
        let config = ca.client(&[&TLS13]);
        let mut plain = connect(&world, &server, None).await.expect("it listens");
        let mut secured = connect(&world, &server, Some(config)).await.expect("TLS");
        for client in [&mut plain, &mut secured] {
            assert_eq!(client.ask(Ask::new("PUT", "/bucket/k").body(b"abc")).await.status, 200);
        }
        server.set_tables(tables_with(Limits::default(), ready(&options(true))));
        assert_eq!(secured.ask(Ask::new("GET", "/bucket/k")).await.text(), "abc");
        for mut client in [plain, connect(&world, &server, None).await.expect("it listens")] {
            let answer = client.ask(Ask::new("GET", "/bucket/k")).await;
            assert_eq!(answer.error(), (400, "InvalidRequest".to_owned()));
            assert!(answer.text().contains("https://"), "{}", answer.text());
            client.send(LIVE).await;
            assert_eq!(client.read(false).await.status, 200, "probes come without TLS");
            client
                .send("GET /a%20page?x HTTP/1.1\r\nhost: bucket.web.example.org:9000\r\n\r\n")
                .await;
            let moved = client.read(false).await;
            let target = "https://bucket.web.example.org:9000/a%20page?x";
            assert_eq!(
                (moved.status, moved.header("location")),
                (301, Some(target)),
                "visitors of websites are led"
            );
        }
    });
}

#[test]
fn new_connections_get_a_renewed_certificate_and_old_ones_stay_open() {
    with_server(async |world: World| {
        let (old, new) = (Ca::new(), Ca::new());
        let server = start(&world, ready(&old.certify(true)));
        let mut kept = connect(&world, &server, Some(old.client(&[&TLS13]))).await.expect("TLS");
        assert_eq!(kept.ask(Ask::new("PUT", "/bucket/k").body(b"abc")).await.status, 200);
        server.set_tables(tables_with(Limits::default(), ready(&new.certify(true))));
        let refused = connect(&world, &server, Some(old.client(&[&TLS13]))).await.err();
        assert!(refused.is_some_and(|reason| reason.contains("InvalidCertificate")));
        let mut other = connect(&world, &server, Some(new.client(&[&TLS13]))).await.expect("TLS");
        for client in [&mut kept, &mut other] {
            assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.text(), "abc");
        }
    });
}

#[test]
fn policies_and_the_control_plane_know_whether_a_request_came_over_tls() {
    const DENY: &str = "deny\nwho *\naction s3:getobject\nresource *\nif Bool aws:SecureTransport\nis false\n";
    with_server(async |world: World| {
        let ca = Ca::new();
        let server = start(&world, ready(&ca.certify(false)));
        let config = ca.client(&[&TLS13]);
        world.ask(Ask::new("PUT", "/bucket/k").body(b"abc")).await;
        {
            let mut state = world.memory.0.borrow_mut();
            state.access = (state.access.0 + 1, [("policy", DENY)].into());
        }
        for (tls, status, schemes) in [(None, 403, vec!["gopher"]), (Some(config), 200, vec!["https"])] {
            let mut client = connect(&world, &server, tls).await.expect("both are taken");
            assert_eq!(client.ask(Ask::new("GET", "/bucket/k")).await.status, status);
            let list = Ask::new("GET", "/bucket").header("x-forwarded-proto", "gopher");
            assert_eq!(client.ask(list).await.status, 200);
            let asked = world.control.asked.borrow();
            let headers = asked.last().expect("lists are for the control plane").headers.iter();
            let told: Vec<_> = headers
                .filter(|(name, _)| name == "x-forwarded-proto")
                .map(|(_, value)| value.as_str())
                .collect();
            assert_eq!(told, schemes);
        }
    });
}

#[test]
fn a_stalled_handshake_times_out() {
    let limits = Limits {
        head_timeout_ms: 100,
        ..without_timeouts()
    };
    with_limits(limits.clone(), async |world: World| {
        let server = start(&world, None);
        server.set_tables(tables_with(limits.clone(), ready(&Ca::new().certify(true))));
        let mut client = connect(&world, &server, None).await.expect("it listens");
        client.send(vec![22, 3, 1]).await;
        assert!(client.is_closed().await);
    });
}

#[test]
fn a_plaintext_server_rejects_tls_without_waiting_for_a_timeout() {
    with_server(async |world: World| {
        let server = start(&world, None);
        server.set_tables(tables_with(without_timeouts(), None));
        let refused = connect(&world, &server, Some(Ca::new().client(&[&TLS13]))).await.err();
        assert!(refused.as_ref().is_some_and(|reason| reason.contains("NotSpoken")), "{refused:?}");
    });
}

#[test]
fn what_cannot_be_used_is_named() {
    let ca = Ca::new();
    let (one, two) = (ca.certify(true), ca.certify(true));
    let text = |options: &TlsOptions| ClientTls::new(options).expect_err("it cannot be used");
    let mut options = one.clone();
    options.certificate = "none".to_owned();
    assert!(text(&options).contains("the certificate is missing"));
    options.certificate = two.certificate;
    assert!(text(&options).contains("the certificate cannot be used with this key"));
    options.key = one.certificate.clone();
    assert!(text(&options).contains("the key cannot be read"));
}
