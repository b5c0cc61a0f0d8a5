//! Connections, addresses and TLS.

use crate::support::{Bench, SECOND, Step, error, failure, response, send, simulate, stored};
use openlake_io::{EngineKind, Runtime};
use openlake_remote::Fault;
use rustls::pki_types::PrivatePkcs8KeyDer;
use std::sync::Arc;

fn found() -> Step {
    response(200, "etag: e\r\n", "x")
}

/// With a self-signed certificate that is marked as a CA, as `openssl req -x509` makes it. Returns it as PEM.
pub fn serve_tls(bench: &Bench) -> String {
    let (mut params, key) = (
        rcgen::CertificateParams::new(["s3.test".to_owned()]).unwrap(),
        rcgen::KeyPair::generate().unwrap(),
    );
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let certificate = params.self_signed(&key).unwrap();
    let builder = rustls::ServerConfig::builder_with_provider(openlake_tls::provider());
    let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = builder.with_single_cert(
        vec![certificate.der().clone()],
        PrivatePkcs8KeyDer::from(key.serialize_der()).into(),
    );
    bench.tls.replace(Some(Arc::new(config.unwrap())));
    bench.set("server-name", "s3.test");
    certificate.pem()
}

#[test]
fn connections_are_reused_until_they_are_idle_or_spoilt() {
    simulate(async |bench| {
        for _ in 0..8 {
            bench.script([found()]);
            bench.get(None).await.unwrap();
            bench.runtime.sleep(2 * SECOND).await;
        }
        assert!(bench.asked.get() > 1 && bench.seen.borrow().iter().all(|seen| seen.connection == 1));
        bench.runtime.sleep(3 * SECOND).await;
        assert_eq!(bench.open_connections.get(), 0);
        bench.script([response(200, "etag: e\r\nconnection: Close\r\n", "x")]);
        bench.script([send("HTTP/1.1 200 OK\r\netag: e\r\ncontent-length: 1\r\n\r\nxy")]);
        bench.script([found(), Step::Close]);
        for _ in 0..3 {
            assert_eq!(bench.get(None).await.unwrap(), b"x");
        }
        bench.runtime.sleep(SECOND).await;
        bench.script([response(204, "", "")]);
        bench.open().await.delete("k").await.unwrap();
        assert_eq!(
            bench.seen.borrow()[8..].iter().map(|seen| seen.connection).collect::<Vec<_>>(),
            [2, 3, 4, 5]
        );
    });
}

#[test]
fn a_read_is_repeated_only_on_a_stale_connection() {
    simulate(async |bench| {
        for step in [Step::Close, found(), Step::Close, found()] {
            bench.script([step]);
        }
        assert_eq!(failure(bench.get(None).await), (Fault::Unavailable, false));
        assert_eq!(
            (bench.get(None).await.unwrap(), bench.get(None).await.unwrap()),
            (vec![b'x'], vec![b'x'])
        );
    });
}

#[test]
fn a_dropped_call_closes_its_connection() {
    simulate(async |bench| {
        bench.script([Step::ReadBody]);
        assert!(bench.runtime.timeout(SECOND, bench.put(b"x")).await.is_err());
        bench.runtime.sleep(SECOND).await;
        assert_eq!(bench.open_connections.get(), 0);
    });
}

#[test]
fn addresses_that_refuse_or_do_not_answer_are_passed_over() {
    simulate(async |bench| {
        bench.set("addresses", format!("10.0.0.9:9000,10.0.0.1:9,{}", bench.address));
        let began = bench.runtime.now();
        for _ in 0..3 {
            bench.script([response(200, "etag: e\r\nconnection: close\r\n", "x")]);
            bench.get(None).await.unwrap();
        }
        assert!(bench.runtime.now().since(began) < SECOND);
    });
}

#[test]
fn the_certificate_must_be_trusted_and_have_the_name() {
    simulate(async |bench| {
        let (other, own) = (serve_tls(&bench), serve_tls(&bench));
        for (ca, name) in [(&other, "s3.test"), (&own, "other.test"), (&"no PEM".to_owned(), "s3.test")] {
            bench.ca.replace(ca.clone());
            bench.set("server-name", name);
            bench.forget();
            let head = async { bench.try_open().await?.head("k").await };
            assert_eq!(failure(head.await), (Fault::Denied, false));
        }
        bench.ca.replace(own);
        bench.forget();
        // The renewal does not send the CAs again.
        for _ in 0..2 {
            bench.script([found()]);
            assert_eq!(bench.get(None).await.unwrap(), b"x");
            bench.runtime.sleep(10 * SECOND).await;
        }
    });
}

#[test]
fn large_bodies_and_early_refusals_cross_real_sockets() {
    let bytes: Vec<u8> = (0..12_000_001_u32).map(|index| (index % 251) as u8).collect();
    for (engine, is_secure) in [EngineKind::Poll, EngineKind::Uring]
        .into_iter()
        .flat_map(|engine| [(engine, false), (engine, true)])
    {
        let Ok(runtime) = Runtime::new(engine) else {
            openlake_io::skip_test("io_uring is not available");
            continue;
        };
        let bench = Bench::start(&runtime, "127.0.0.1:0");
        bench.set("timeout-ms", 3_600_000);
        if is_secure {
            bench.ca.replace(serve_tls(&bench));
        }
        runtime.run(async {
            bench.script([Step::ReadBody, stored()]);
            bench.put(&bytes).await.unwrap();
            let head = format!("HTTP/1.1 200 OK\r\netag: e\r\ncontent-length: {}\r\n\r\n", bytes.len());
            bench.script([send(head), send(bytes.clone())]);
            assert!(bench.get(None).await.unwrap() == bytes && bench.seen.borrow()[0].body == bytes);
            assert_eq!(bench.seen.borrow()[1].connection, 1);
            for then in [Step::Wait(7200 * SECOND), Step::Close] {
                bench.script([error(403, "InvalidAccessKeyId", ""), then]);
                assert_eq!(
                    failure(bench.put(&bytes).await),
                    (Fault::Denied, false),
                    "{engine:?}, TLS: {is_secure}"
                );
            }
        });
        runtime.shutdown();
    }
}
