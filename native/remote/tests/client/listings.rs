//! Listings are complete, or errors.

use crate::support::{LAST, document, error, failure, keys, page, response, send, simulate};
use openlake_remote::{Fault, ListedPage};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use proptest::prelude::*;

fn more(token: &str) -> String {
    format!("<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>")
}

#[test]
fn empty_pages_are_followed_and_keys_are_relative() {
    simulate(async |bench| {
        let remote = bench.open().await;
        bench.script([page(&["p/"], &more("t/1"))]);
        bench.script([page(&[], &more("t/2"))]);
        // A server that does not encode keys, and exceeds max-keys.
        bench.script([page(&["p/a+%41", "p/b", "p/c"], "<IsTruncated>false</IsTruncated>")]);
        let listed = remote.list("", "", 2).await.unwrap();
        assert_eq!((keys(&listed), listed.is_truncated), (vec!["a+%41", "b"], true));
        let object = &listed.objects[0].object;
        assert_eq!((object.size, &*object.etag, object.last_modified_ms), (5, "e", 1_369_353_601_500));
        let query = "&continuation-token=t%2F2&encoding-type=url&list-type=2&max-keys=2&prefix=p%2F&X-Amz-Signature";
        assert!(bench.last_head().starts_with("GET /corp?") && bench.last_head().contains(query));
        bench.script([page(&["p/d/f"], LAST)]);
        let listed = remote.list("d/", "d/e", 5000).await.unwrap();
        assert_eq!((keys(&listed), listed.is_truncated), (vec!["d/f"], false));
        assert!(bench.last_head().contains("&max-keys=1000&prefix=p%2Fd%2F&start-after=p%2Fd%2Fe&"));
        assert_eq!(remote.list("d/", "e", 10).await, Ok(ListedPage::default()));
    });
}

#[test]
fn a_listing_is_never_asked_for_compressed() {
    simulate(async |bench| {
        bench.set("accept-encoding", "gzip");
        bench.answer([page(&[], LAST)]);
        bench.open().await.list("", "", 10).await.unwrap();
        assert!(bench.last_head().contains("accept-encoding: identity"));
    });
}

#[test]
fn a_head_that_may_be_a_web_page_counts_only_if_a_listing_confirms_it() {
    simulate(async |bench| {
        let described = |more: &str| {
            send(format!(
                "HTTP/1.1 200 OK\r\ncontent-type: text/html\r\netag: \"e\"\r\ncontent-length: 5\r\n{more}\r\n"
            ))
        };
        let (remote, other) = (
            bench.open().await,
            document(&["p/k"], LAST).replace("&quot;e&quot;", "&quot;f&quot;"),
        );
        for listing in [
            response(200, "", "<html>Back soon</html>"),
            page(&[], LAST),
            response(200, "", &other),
        ] {
            bench.answer([described("x-amz-cf-id: 1\r\n"), listing]);
            assert_eq!(failure(remote.head("k").await), (Fault::Unavailable, false));
        }
        bench.answer([described("x-amz-cf-id: 1\r\n"), page(&["p/k"], LAST), described("")]);
        for _ in 0..2 {
            assert_eq!(remote.head("k").await.map(|object| object.size), Ok(5));
        }
    });
}

#[test]
fn a_write_without_the_headers_of_a_store_counts_only_if_a_listing_confirms_it_or_lacks_them_too() {
    simulate(async |bench| {
        let (remote, bare) = (bench.open().await, |body: &str| {
            response(200, "x-amz-cf-id: 1\r\netag: e\r\n", body)
        });
        bench.answer([bare(""), page(&[], LAST), bare(""), page(&["p/k"], LAST)]);
        assert_eq!(failure(bench.put(b"x").await).0, Fault::Unavailable);
        assert_eq!(failure(remote.delete("k").await).0, Fault::Unavailable);
        bench.answer([bare(""), page(&["p/k"], LAST), bare(""), bare(&document(&[], LAST)), bare("")]);
        for _ in 0..3 {
            bench.put(b"x").await.unwrap();
        }
        bench.target.borrow_mut().bucket = "another".to_owned();
        bench.answer([bare(""), page(&[], LAST)]);
        assert_eq!(failure(bench.put(b"x").await).0, Fault::Unavailable);
    });
}

#[test]
fn a_token_replaces_the_start() {
    simulate(async |bench| {
        bench.answer([page(&[], &more("t")), page(&["p/c"], LAST)]);
        assert_eq!(keys(&bench.open().await.list("", "b", 10).await.unwrap()), ["c"]);
        assert!(bench.last_head().contains("continuation-token=t") && !bench.last_head().contains("start-after"));
    });
}

#[test]
fn a_listing_that_may_be_short_is_an_outage_only_if_a_retry_can_help() {
    simulate(async |bench| {
        let remote = bench.open().await;
        let good = document(&["p/c"], LAST);
        let folder = format!("{LAST}<CommonPrefixes><Prefix>p/c/</Prefix></CommonPrefixes>");
        let cases = [
            (document(&["p/a", "p/b", "p/c"], LAST), Fault::Denied, "ignores start-after"),
            (document(&["q/c"], LAST), Fault::Denied, "q/c"),
            (document(&["p/c%FF"], LAST), Fault::Denied, "p/c%FF"),
            (document(&["p/c"], ""), Fault::Denied, "IsTruncated"),
            (document(&[], "<IsTruncated>true</IsTruncated>"), Fault::Denied, "does not advance"),
            (document(&[], &folder), Fault::Denied, "p/c/"),
            (
                good.replace("ListBucketResult", "ListAllMyBucketsResult"),
                Fault::Denied,
                "ListAllMyBuckets",
            ),
            (good[..good.len() - 5].to_owned(), Fault::Unavailable, ""),
            (good + &" ".repeat(9 << 20), Fault::Unavailable, ""),
            ("<html>Back soon</html>".to_owned(), Fault::Unavailable, ""),
            (String::new(), Fault::Unavailable, ""),
        ];
        for (body, fault, cause) in cases {
            bench.script([response(200, "", &body)]);
            let error = remote.list("", "b", 10).await.unwrap_err();
            assert!(error.fault == fault && error.text.contains(cause), "{error:?}");
        }
        bench.answer([page(&[], &more("same")), page(&[], &more("same")), error(403, "AccessDenied", "")]);
        for _ in 0..2 {
            assert_eq!(failure(remote.list("", "", 10).await), (Fault::Denied, false));
        }
    });
}

#[test]
fn an_entry_with_unusable_attributes_is_kept() {
    simulate(async |bench| {
        for (good, bad) in [("&quot;e&quot;", "W/&quot;e&quot;"), ("ETag>", "Tag>"), ("<Size>5", "<Size>-5")] {
            bench.answer([response(200, "", &document(&["p/a"], LAST).replace(good, bad))]);
            let listed = bench.open().await.list("", "", 10).await.unwrap();
            assert_eq!((keys(&listed), &*listed.objects[0].object.etag), (vec!["a"], "unknown"));
        }
    });
}

#[test]
fn a_token_continues_a_page_unless_that_was_cut() {
    simulate(async |bench| {
        let (remote, unsorted) = (bench.open().await, || page(&["p/c", "p/b"], &more("t")));
        bench.answer([unsorted(), page(&[], &more("u")), page(&["p/a"], LAST), unsorted()]);
        let listed = remote.list("", "", 2).await.unwrap();
        assert_eq!((keys(&listed), listed.token.as_deref()), (vec!["c", "b"], Some("t")));
        let listed = remote.continue_list("", "t", 2).await.unwrap();
        assert_eq!((keys(&listed), listed.token.as_deref()), (vec!["a"], None));
        assert!(bench.seen.borrow()[1].head.contains("continuation-token=t&"));
        assert_eq!(remote.list("", "", 1).await.unwrap().token, None);
    });
}

#[test]
fn the_remotes_order_is_kept_unless_it_ignores_the_start() {
    simulate(async |bench| {
        let remote = bench.open().await;
        bench.answer([page(&["p/a", "p/f", "p/e\u{301}"], LAST)]);
        assert_eq!(keys(&remote.list("", "", 10).await.unwrap()), ["a", "f", "e\u{301}"]);
        bench.answer([page(&["p/e\u{301}"], &more("t")), page(&[], LAST)]);
        assert_eq!(keys(&remote.list("", "f", 1).await.unwrap()), ["e\u{301}"]);
        bench.answer([page(&["p/f", "p/g"], LAST)]);
        assert_eq!(keys(&remote.list("", "f", 10).await.unwrap()), ["g"]);
        bench.answer([page(&["p/a", "p/b"], &more("t")), page(&["p/a"], &more("t"))]);
        assert_eq!(failure(remote.list("", "f", 2).await), (Fault::Denied, false));
        assert_eq!(bench.methods(), "GET GET GET GET GET GET");
    });
}

#[test]
fn a_prefix_that_the_remote_refuses_has_no_keys() {
    simulate(async |bench| {
        let remote = bench.open().await;
        for refusal in [|| error(400, "XMinioInvalidObjectName", ""), || response(414, "", "")] {
            bench.answer([refusal(), page(&["p/a"], LAST)]);
            assert_eq!(remote.list("a//", "", 10).await, Ok(ListedPage::default()));
            // Not if it refuses the link's own prefix too.
            bench.answer([refusal(), refusal(), refusal()]);
            assert_eq!(failure(remote.list("a//", "", 10).await), (Fault::Denied, false));
            assert_eq!(failure(remote.list("", "", 10).await), (Fault::Denied, false));
        }
    });
}

#[test]
fn what_follows_a_start_that_the_remote_refuses_is_listed() {
    simulate(async |bench| {
        let (remote, refusal) = (bench.open().await, || error(400, "XMinioInvalidResourceName", ""));
        bench.answer([
            refusal(),
            page(&["p/a/-", "p/a/.-"], &more("t")),
            page(&["p/a/..-", "p/a/b", "p/c"], LAST),
        ]);
        let listed = remote.list("", "a/../x", 1).await.unwrap();
        assert_eq!((keys(&listed), listed.is_truncated), (vec!["a/b"], true));
        assert!(bench.seen.borrow()[1].head.contains("&start-after=p%2Fa%2F&"));
        bench.answer([refusal(), refusal(), page(&["p/a", "p/c"], LAST)]);
        assert_eq!(keys(&remote.list("", "b*/x", 10).await.unwrap()), ["c"]);
    });
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn any_key_survives_url_encoding(key in "[ +%&<\\x01\\r/a-cä😀]{1,12}", space in "\\+|%20") {
        simulate(async move |bench| {
            let encoded = utf8_percent_encode(&format!("p/{key}"), NON_ALPHANUMERIC).to_string().replace("%20", &space);
            bench.script([page(&[&encoded], LAST)]);
            assert_eq!(keys(&bench.open().await.list("", "", 10).await.unwrap()), [key]);
        });
    }
}
