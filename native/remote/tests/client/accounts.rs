//! Signatures in headers, Requester Pays and proxies.

use crate::support::{SECOND, Step, error, expiry_of, failure, response, send, simulate, stored};
use crate::transport::serve_tls;
use openlake_remote::Fault::{Denied, Unavailable};

fn found() -> Step {
    response(200, "etag: e\r\n", "x")
}

#[test]
fn a_signature_in_a_header_covers_the_token_and_the_payer() {
    simulate(async |bench| {
        for (field, value) in [("signature", "Header"), ("session-token", "a/b"), ("request-payer", "requester")] {
            bench.set(field, value);
        }
        bench.answer([stored()]);
        bench.put(b"x").await.unwrap();
        for part in [
            "PUT /corp/p/k HTTP/1.1\r\n",
            "SignedHeaders=content-md5;host;x-amz-content-sha256;x-amz-date;x-amz-request-payer;x-amz-security-token,",
            "x-amz-request-payer: requester\r\nx-amz-security-token: a/b\r\nx-amz-content-sha256: UNSIGNED-PAYLOAD\r\n",
        ] {
            assert!(bench.last_head().contains(part), "{}", bench.last_head());
        }
        // A late read does no harm, so it is not dated back.
        bench.answer([found()]);
        bench.get(None).await.unwrap();
        assert_eq!(expiry_of(&bench.last_head()), Some(bench.runtime.wall_ms() / 1000 + 900));
    });
}

#[test]
fn a_remote_with_a_shorter_window_is_denied_with_the_remedy() {
    simulate(async |bench| {
        bench.set("signature", "Header");
        bench.answer([error(403, "RequestTimeTooSkewed", "")]);
        let refused = bench.put(b"x").await.unwrap_err();
        assert!(refused.fault == Denied && refused.text.contains("Query"), "{refused:?}");
        bench.script([Step::ReadBody, Step::Wait(29 * SECOND), error(403, "RequestTimeTooSkewed", "")]);
        assert_eq!(failure(bench.put(b"x").await), (Unavailable, false));
    });
}

#[test]
fn posts_alone_can_be_signed_in_headers() {
    simulate(async |bench| {
        bench.set("signature", "HeaderForPost");
        let created = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
        bench.answer([response(200, "", created), stored()]);
        bench.open().await.create_upload("k", &[]).await.unwrap();
        assert!(bench.last_head().starts_with("POST /corp/p/k?uploads= HTTP") && bench.last_head().contains("\r\nauthorization: "));
        bench.put(b"x").await.unwrap();
        assert!(bench.last_head().contains("X-Amz-Signature=") && !bench.last_head().contains("authorization"));
    });
}

#[test]
fn a_proxy_forwards_requests_to_a_remote_without_tls() {
    simulate(async |bench| {
        bench.set("proxy-target", "s3.test:80");
        bench.set("proxy-authorization", "Basic c2VjcmV0");
        bench.answer([found(), stored()]);
        bench.get(None).await.unwrap();
        bench.put(b"x").await.unwrap();
        for (seen, method) in bench.seen.borrow().iter().zip(["GET", "PUT"]) {
            assert!(
                seen.head.starts_with(&format!("{method} http://s3.test/corp/p/k?")),
                "{}",
                seen.head
            );
            assert!(seen.head.contains("proxy-authorization: Basic c2VjcmV0\r\n"));
            assert_eq!(seen.head.contains("cache-control: no-cache"), method == "GET");
        }
        assert_eq!(bench.open().await.endpoint(), "http://s3.test");
    });
}

#[test]
fn a_tunnel_is_verified_like_a_direct_connection_and_reused() {
    simulate(async |bench| {
        serve_tls(&bench);
        let impostor = bench.tls.take().unwrap();
        bench.ca.replace(serve_tls(&bench));
        let genuine = bench.tls.take().unwrap();
        bench.set("proxy-target", "s3.test:443");
        bench.set("proxy-authorization", "Basic c2VjcmV0");
        let established = || send("HTTP/1.1 200 Connection established\r\n\r\n");
        for (steps, fault) in [
            (vec![response(407, "", "")], Denied),
            (vec![response(403, "", "<html>")], Denied),
            (vec![response(502, "", "")], Unavailable),
            (vec![], Unavailable),
            (vec![established(), Step::StartTls(impostor)], Denied),
        ] {
            bench.script(steps);
            let error = bench.put(b"x").await.unwrap_err();
            assert!(
                error.fault == fault && !error.is_in_doubt && error.text.contains("proxy"),
                "{error:?}"
            );
        }
        bench.seen.take();
        bench.script([established(), Step::StartTls(genuine)]);
        bench.answer([stored(), found()]);
        bench.put(b"x").await.unwrap();
        assert_eq!(bench.get(None).await.unwrap(), b"x");
        let has_credentials: Vec<_> = bench.seen.borrow().iter().map(|seen| seen.head.contains("c2VjcmV0")).collect();
        assert_eq!(has_credentials, [true, false, false]);
        assert!(
            bench.seen.borrow()[0].head.starts_with("CONNECT s3.test:443 HTTP/1.1\r\n") && bench.last_head().starts_with("GET /corp/p/k?")
        );
    });
}
