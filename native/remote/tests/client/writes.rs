//! Requests that have an effect: what is sent, and which failures are in doubt.

use crate::support::{Pieces, SECOND, Step, error, expiry_of, failure, response, send, simulate};
use openlake_remote::Fault::{Changed, Denied, NotFound, Rejected, Throttled, Unavailable};
use openlake_remote::RemoteError;

fn stored() -> [Step; 2] {
    [Step::ReadBody, response(200, "etag: \"e\"\r\n", "")]
}

fn pairs(headers: &[(&str, &str)]) -> Vec<(String, String)> {
    headers.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect()
}

#[test]
fn a_put_signs_its_digest_and_metadata() {
    simulate(async |bench| {
        bench.set("session-token", "a/b+c");
        bench.script(stored());
        let headers = pairs(&[("x-amz-meta-word", "Ä"), ("content-disposition", "ä"), ("content-type", "a/b")]);
        let etag = bench.open().await.put("k", &headers, Pieces::of(b"hello").payload(5)).await;
        assert_eq!((etag.unwrap(), &*bench.seen.borrow()[0].body), ("e".to_owned(), &b"hello"[..]));
        for part in [
            "&X-Amz-Expires=30&X-Amz-Security-Token=a%2Fb%2Bc&X-Amz-SignedHeaders=content-md5%3Bcontent-type%3Bhost%3Bx-amz-meta-word&",
            "x-amz-meta-word: =?UTF-8?B?w4Q=?=\r\ncontent-disposition: ä\r\n",
            "content-md5: AAAAAAAAAAAAAAAAAAAAAA==\r\n",
        ] {
            assert!(bench.last_head().contains(part), "{}", bench.last_head());
        }
    });
}

#[test]
fn keys_and_headers_that_could_be_misread_are_not_sent() {
    simulate(async |bench| {
        bench.target.borrow_mut().prefix.clear();
        let remote = bench.open().await;
        for key in ["", "/", "../k", "a/./b", "a/.."] {
            assert_eq!(failure(remote.create_upload(key, &[]).await), (Rejected, false));
        }
        for header in [("content-type", "a\r\nx-amz-acl: public-read"), ("x-amz-meta-a b", "c")] {
            assert_eq!(failure(remote.create_upload("k", &pairs(&[header])).await), (Rejected, false));
        }
        assert_eq!(bench.open_connections.get(), 0);
    });
}

#[test]
fn a_complete_request_without_the_remotes_answer_is_in_doubt() {
    simulate(async |bench| {
        let cases = [
            (Step::Close, (Unavailable, true)),
            (Step::Wait(100 * SECOND), (Unavailable, true)),
            (send("garbage\r\n"), (Unavailable, true)),
            (response(200, "", ""), (Rejected, true)),
            (
                response(200, "content-type: text/html\r\netag: \"5f-18\"\r\n", "<html>Back soon</html>"),
                (Unavailable, true),
            ),
            (response(200, "etag: \"5f-18\"\r\n", "Back soon"), (Unavailable, true)),
            (error(501, "NotImplemented", ""), (Rejected, false)),
            (error(502, "BadGateway", ""), (Unavailable, true)),
            (error(504, "GatewayTimeout", ""), (Unavailable, true)),
            (response(503, "", "<html>no upstream</html>"), (Unavailable, true)),
            (error(500, "InternalError", ""), (Unavailable, false)),
            (error(503, "SlowDown", ""), (Throttled, false)),
            (error(400, "BadDigest", ""), (Rejected, false)),
        ];
        for (index, (step, expected)) in cases.into_iter().enumerate() {
            bench.script([Step::ReadBody, step]);
            assert_eq!(failure(bench.put(b"hello").await), expected, "case {index}");
            assert_eq!(bench.seen.borrow().len(), index + 1, "a write is never repeated");
        }
    });
}

#[test]
fn an_incomplete_request_is_not_in_doubt() {
    simulate(async |bench| {
        let large = vec![7; 16 << 20];
        let stall = || Step::Wait(100 * SECOND);
        let cases = [
            (vec![Step::Close], Unavailable),
            (vec![stall()], Unavailable),
            (vec![response(502, "", ""), stall()], Unavailable),
            (vec![response(200, "etag: e\r\n", ""), stall()], Unavailable),
            (vec![error(403, "InvalidAccessKeyId", ""), stall()], Denied),
        ];
        for (index, (steps, fault)) in cases.into_iter().enumerate() {
            bench.script(steps);
            assert_eq!(failure(bench.put(&large).await), (fault, false), "case {index}");
            assert_eq!(bench.seen.borrow()[index].connection, index + 1);
        }
        bench.set("addresses", "10.0.0.1:9");
        bench.forget();
        assert_eq!(failure(bench.put(b"hello").await), (Unavailable, false));
    });
}

#[test]
fn content_that_fails_or_has_another_length_never_arrives_whole() {
    simulate(async |bench| {
        let (remote, bytes, own) = (bench.open().await, vec![7; 600_000], RemoteError::new(Changed, "overwritten"));
        let mut failing = Pieces::of(&bytes);
        failing.0.push_back(Err(own.clone()));
        (0..3).for_each(|_| bench.script(stored()));
        assert_eq!(remote.put("k", &[], failing.payload(600_000)).await, Err(own));
        for length in [500_000, 700_000] {
            let put = remote.put("k", &[], Pieces::of(&bytes).payload(length)).await;
            assert_eq!(failure(put), (Unavailable, false));
        }
        bench.runtime.sleep(SECOND).await;
        let lengths: Vec<_> = bench.seen.borrow().iter().map(|seen| seen.body.len()).collect();
        assert!(lengths[0] < 600_000 && lengths[1] < 500_000, "{lengths:?}");
    });
}

#[test]
fn a_multipart_upload_can_fail_inside_a_200() {
    simulate(async |bench| {
        let remote = bench.open().await;
        let created = "<InitiateMultipartUploadResult xmlns=\"x\"><UploadId>u/1</UploadId></InitiateMultipartUploadResult>";
        bench.script([response(200, "", created)]);
        assert_eq!(remote.create_upload("k", &[]).await.unwrap(), "u/1");
        bench.script(stored());
        let etags = [remote.put_part("k", "u/1", 1, Pieces::of(b"x").payload(1)).await.unwrap()];
        assert!(bench.last_head().contains("&partNumber=1&uploadId=u%2F1&"));
        let done = "\n <?xml version=\"1.0\"?><CompleteMultipartUploadResult><ETag>&quot;f-1&quot;</ETag></CompleteMultipartUploadResult>";
        let cases = [
            (error(200, "InternalError", ""), (Unavailable, false)),
            (error(404, "NoSuchUpload", ""), (NotFound, false)),
            (response(200, "", &done[..70]), (Unavailable, true)),
            (
                send("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\n \r\n"),
                (Unavailable, true),
            ),
        ];
        for (step, expected) in cases {
            bench.script([Step::ReadBody, step]);
            assert_eq!(failure(remote.complete_upload("k", "u/1", &etags).await), expected);
        }
        bench.script([Step::ReadBody, response(200, "", done)]);
        assert_eq!(remote.complete_upload("k", "u/1", &etags).await.unwrap(), "f-1");
        let body = String::from_utf8(bench.seen.borrow()[2].body.clone()).unwrap();
        assert!(body.contains("><Part><PartNumber>1</PartNumber><ETag>\"e\"</ETag></Part></"));
    });
}

#[test]
fn only_the_remote_can_say_that_there_is_nothing_to_remove() {
    simulate(async |bench| {
        let remote = bench.open().await;
        bench.script([send("HTTP/1.1 204 No Content\r\n\r\n")]);
        bench.script([error(404, "NoSuchKey", "")]);
        bench.script([error(404, "NoSuchUpload", "")]);
        assert_eq!((remote.delete("k").await, remote.delete("k").await), (Ok(()), Ok(())));
        assert_eq!(remote.abort_upload("k", "u").await, Ok(()));
        for (step, fault) in [(error(404, "NoSuchBucket", ""), Denied), (response(404, "", ""), Unavailable)] {
            bench.script([step]);
            assert_eq!(failure(remote.delete("k").await), (fault, false));
        }
    });
}

#[test]
fn signatures_expire_by_the_remotes_clock() {
    simulate(async |bench| {
        let skews = [0, 600_000, -600_000, 9_000_000_000, -9_000_000_000];
        for (signature, skew_ms) in ["Query", "Header"]
            .into_iter()
            .flat_map(|signature| skews.map(|skew| (signature, skew)))
        {
            bench.set("signature", signature);
            bench.skew_ms.set(skew_ms);
            bench.forget();
            bench.script(stored());
            bench.put(b"x").await.unwrap();
            let left_ms = (expiry_of(&bench.last_head()).unwrap() * 1000) as i64 - (bench.runtime.wall_ms() as i64 + skew_ms);
            assert!((27_000..=30_000).contains(&left_ms), "{left_ms} ms with a skew of {skew_ms}");
            bench.forget();
            bench.script([response(200, "etag: e\r\n", "x")]);
            assert_eq!(bench.get(None).await.unwrap(), b"x");
        }
        // A clock that jumps costs one attempt.
        bench.skew_ms.set(0);
        assert_eq!(failure(bench.open().await.delete("k").await), (Unavailable, false));
        bench.script([response(204, "", "")]);
        bench.open().await.delete("k").await.unwrap();
    });
}
