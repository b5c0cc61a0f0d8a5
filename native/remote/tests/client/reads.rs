//! HEAD and GET: a faulty server causes an error, never wrong bytes.

use crate::support::{LAST, SECOND, Step, error, failure, page, response, send, simulate};
use openlake_remote::Fault::{Changed, Denied, NotFound, Rejected, Throttled, Unavailable};

const ETAG: &str = "etag: \"e\"\r\n";

fn ranged(range: &str, body: &str) -> Step {
    response(206, &format!("{ETAG}content-range: bytes {range}\r\n"), body)
}

/// "Authenticating Requests: Using Query Parameters", in the S3 API reference.
#[test]
fn the_documented_request_has_the_documented_signature() {
    simulate(async |bench| {
        bench.set("host", "examplebucket.s3.amazonaws.com");
        bench.set("bucket-path", "");
        bench.set("timeout-ms", 86_400_000);
        bench.target.borrow_mut().prefix.clear();
        bench.script([response(200, ETAG, "")]);
        // Unlike a whole read, this one signs no further header.
        assert_eq!(failure(bench.open().await.get("test.txt", "e", Some(0..1)).await), (Changed, false));
        let line = "GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256\
            &X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z\
            &X-Amz-Expires=86400&X-Amz-SignedHeaders=host\
            &X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404 HTTP/1.1";
        assert_eq!(bench.last_head().lines().next(), Some(line));
    });
}

#[test]
fn an_anonymous_head_returns_the_stored_headers_as_text() {
    simulate(async |bench| {
        bench.fields.borrow_mut().remove("access-key");
        let head = b"HTTP/1.1 200 OK\r\nETag: \"e\"\r\nContent-Length: 5000000000\r\nLast-Modified: Fri, 24 May 2013 00:00:01 GMT\r\n\
            Content-Type: text/plain\r\nServer: x\r\nX-Amz-Meta-Word: =?UTF-8?B?w4Q=?=\r\nx-amz-meta-latin: \xe4\r\n\
            x-amz-meta-control: \x85\r\nx-amz-meta-twice: a\r\nx-amz-meta-twice: b\r\nx-amz-storage-class: GLACIER\r\n\r\n";
        bench.script([send(&head[..20]), Step::Wait(SECOND), send(&head[20..])]);
        let object = bench.open().await.head("a b+ä%?#").await.unwrap();
        assert!(bench.last_head().starts_with("HEAD /corp/p/a%20b%2B%C3%A4%25%3F%23 HTTP/1.1\r\n"));
        assert_eq!(
            (object.size, &*object.etag, object.last_modified_ms),
            (5_000_000_000, "e", 1_369_353_601_000)
        );
        let headers: Vec<_> = object.headers.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let expected = [
            "content-type=text/plain",
            "x-amz-meta-word=Ä",
            "x-amz-meta-latin=ä",
            "x-amz-meta-twice=a,b",
        ];
        assert_eq!(headers, expected);
    });
}

#[test]
fn bodies_of_any_framing_are_read() {
    simulate(async |bench| {
        let head = |framing: &str| format!("HTTP/1.1 206 X\r\n{ETAG}content-range: bytes 2-6/9\r\n{framing}\r\n");
        let chunked = head("transfer-encoding: chunked\r\n") + "2;x=y\r\nhe\r\n3\r\nllo\r\n0\r\ntrailer: 1\r\n\r\n";
        bench.script([send("HTTP/1.1 100 Continue\r\n\r\n"), ranged("2-6/9", "hello")]);
        bench.script([send(chunked.clone())]);
        bench.script(chunked.bytes().flat_map(|byte| [send(vec![byte]), Step::Wait(SECOND / 100)]));
        bench.script([send(head("") + "hello"), Step::Close]);
        for _ in 0..4 {
            assert_eq!(bench.get(Some(2..7)).await.unwrap(), b"hello");
        }
        assert!(bench.last_head().contains("if-match: \"e\"\r\nrange: bytes=2-6\r\n"));
        assert!(bench.seen.borrow().iter().all(|seen| seen.connection == 1));
        // The whole object, of which only a HEAD tells the size.
        (0..2).for_each(|_| bench.script([send(format!("HTTP/1.0 200 OK\r\n{ETAG}\r\nhello")), Step::Close]));
        bench.script([send(format!("HTTP/1.1 200 OK\r\n{ETAG}content-length: 5\r\n\r\n"))]);
        assert_eq!(bench.get(None).await.unwrap(), b"hello");
        bench.script([response(200, ETAG, "hello")]);
        assert_eq!(bench.get(Some(0..5)).await.unwrap(), b"hello");
        bench.script([response(200, ETAG, "")]);
        assert_eq!(bench.get(Some(0..0)).await.unwrap(), b"");
    });
}

#[test]
fn a_response_with_other_bytes_is_an_error() {
    simulate(async |bench| {
        let head = |framing: &str| format!("HTTP/1.1 206 X\r\n{ETAG}content-range: bytes 2-6/9\r\n{framing}\r\n");
        let (sized, chunked) = (head("content-length: 5\r\n"), head("transfer-encoding: chunked\r\n"));
        let cases = [
            (vec![response(200, ETAG, "..hello..")], Rejected),
            (vec![response(200, ETAG, "hello")], Changed),
            (vec![response(206, ETAG, "hello")], Rejected),
            (
                vec![response(206, "etag: \"f\"\r\ncontent-range: bytes 2-6/9\r\n", "hello")],
                Changed,
            ),
            (
                vec![response(206, "etag: W/\"e\"\r\ncontent-range: bytes 2-6/9\r\n", "hello")],
                Rejected,
            ),
            (vec![response(206, "content-range: bytes 2-6/9\r\n", "hello")], Rejected),
            (vec![ranged("1-5/9", ".hell")], Rejected),
            (vec![ranged("2-4/5", "hel")], Changed),
            (vec![ranged("2-6/9", "hell")], Unavailable),
            (vec![send(sized.clone() + "he"), Step::Close], Unavailable),
            (vec![send(sized + "he"), Step::Wait(100 * SECOND), send("llo")], Unavailable),
            (
                vec![send(head("content-length: 5\r\ncontent-length: 6\r\n") + "hello")],
                Unavailable,
            ),
            (vec![send(chunked.clone() + "2\r\nhe\r\n0\r\n\r\n")], Rejected),
            (vec![send(chunked.clone() + "5\r\nhello\r\n1\r\n!\r\n0\r\n\r\n")], Rejected),
            (vec![send(chunked + "5\r\nhello\r\n"), Step::Close], Unavailable),
            (vec![send(head("") + "hell"), Step::Close], Unavailable),
            (vec![send("SSH-2.0-OpenSSH\r\n")], Unavailable),
            (vec![send(format!("HTTP/1.1 200 OK\r\nx: {}", "y".repeat(100_000)))], Unavailable),
        ];
        bench.set("accept-encoding", "gzip");
        for (index, (steps, fault)) in cases.into_iter().enumerate() {
            bench.script(steps);
            assert_eq!(failure(bench.get(Some(2..7)).await), (fault, false), "case {index}");
        }
    });
}

#[test]
fn a_slow_body_is_read_while_it_makes_progress() {
    simulate(async |bench| {
        let head = send(format!("HTTP/1.1 200 OK\r\n{ETAG}content-length: 5\r\n\r\n"));
        bench.script([head].into_iter().chain((0..5).flat_map(|_| [Step::Wait(20 * SECOND), send("x")])));
        assert_eq!(bench.get(None).await.unwrap(), b"xxxxx");
    });
}

#[test]
fn refusals_are_classified() {
    simulate(async |bench| {
        let cases = [
            (error(404, "NoSuchKey", ""), NotFound),
            (error(404, "NoSuchBucket", ""), Denied),
            (response(404, "", "default backend - 404"), Unavailable),
            (error(412, "PreconditionFailed", ""), Changed),
            (error(416, "InvalidRange", ""), Changed),
            (error(503, "SlowDown", ""), Throttled),
            (response(429, "", ""), Throttled),
            (error(503, "ServiceUnavailable", ""), Unavailable),
            (error(400, "RequestTimeout", ""), Unavailable),
            (error(403, "AccessDenied", "Request has expired"), Unavailable),
            (error(400, "ExpiredToken", "The provided token has expired."), Denied),
            (error(403, "SignatureDoesNotMatch", ""), Denied),
            (error(403, "AccessDenied", "Access Denied"), Rejected),
            (error(400, "AuthorizationHeaderMalformed", ""), Denied),
            (error(400, "KMS.ThrottlingException", ""), Throttled),
            (error(400, "KeyTooLongError", ""), NotFound),
            (response(407, "", ""), Denied),
            (response(307, "location: http://10.0.0.1:9000/elsewhere\r\n", ""), Denied),
        ];
        for (index, (step, fault)) in cases.into_iter().enumerate() {
            bench.script([step]);
            assert_eq!(failure(bench.get(None).await), (fault, false), "case {index}");
            assert_eq!(bench.seen.borrow().len(), index + 1);
        }
        bench.script([response(404, "", "")]);
        assert_eq!(failure(bench.open().await.head("k").await), (NotFound, false));
        bench.script([error(403, "InvalidObjectState", "")]);
        let archived = bench.get(None).await.unwrap_err();
        assert!(
            archived.fault == Rejected && archived.text.contains("InvalidObjectState"),
            "{archived:?}"
        );
        bench.script([error(403, "Bad", "in\n/k?X-Amz-Algorithm=A&amp;X-Amz-Security-Token=secret")]);
        let text = bench.get(None).await.unwrap_err().text;
        assert_eq!(text, "remote origin: GetObject corp/p/k: status 403 Bad: in /k?");
    });
}

#[test]
fn a_listing_tells_what_a_refused_head_is_about() {
    simulate(async |bench| {
        for (listing, fault) in [
            (page(&["p/k"], LAST), Rejected),
            (page(&["p/k2"], LAST), NotFound),
            (error(403, "InvalidAccessKeyId", ""), Denied),
            (error(500, "InternalError", ""), Unavailable),
        ] {
            bench.answer([response(403, "", ""), listing]);
            assert_eq!(failure(bench.open().await.head("k").await), (fault, false));
        }
    });
}

#[test]
fn gzip_is_accepted_only_for_an_object_that_is_stored_with_it() {
    simulate(async |bench| {
        let remote = bench.open().await;
        let head = |headers: &str| send(format!("HTTP/1.1 200 OK\r\n{headers}\r\n"));
        let (gzip, weak) = ("content-encoding: gzip\r\n", "etag: W/\"e\"\r\n");
        for etag in [ETAG, weak] {
            let decompressed = head(&format!("{etag}transfer-encoding: chunked\r\n\r\n5\r\nplain\r\n0\r\n"));
            bench.answer([decompressed, response(200, &format!("{ETAG}{gzip}"), "zip")]);
            assert_eq!(bench.get(None).await.unwrap(), b"zip");
            bench.answer([head(etag), head(&format!("{ETAG}{gzip}content-length: 3\r\n"))]);
            assert_eq!(remote.head("k").await.unwrap().size, 3);
        }
        let accepts: Vec<_> = bench
            .seen
            .take()
            .iter()
            .map(|seen| seen.head.contains("accept-encoding: gzip"))
            .collect();
        assert_eq!(accepts, [false, true].repeat(4));
        // Compressed on the way, and decompressed whatever is asked.
        let stored_gzip = format!("{ETAG}content-length: 5\r\nx-goog-stored-content-encoding: gzip\r\n");
        for (first, second, cause) in [
            (ETAG, &*format!("{ETAG}{gzip}"), "no Content-Length"),
            (&stored_gzip, &stored_gzip, "decompressed"),
        ] {
            bench.answer([head(first), head(second)]);
            let error = remote.head("k").await.unwrap_err();
            assert!(error.fault == Rejected && error.text.contains(cause), "{error:?}");
        }
    });
}
