//! Listings are complete, or errors.

use crate::support::{Step, error, failure, response, simulate};
use openlake_remote::{Fault, ListedPage};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use proptest::prelude::*;

const LAST: &str = "<IsTruncated>false</IsTruncated><EncodingType>url</EncodingType>";

fn document(keys: &[&str], end: &str) -> String {
    let attributes = "<LastModified>2013-05-24T00:00:01.500Z</LastModified><ETag>&quot;e&quot;</ETag><Size>5</Size>";
    let entries: String = keys
        .iter()
        .flat_map(|key| ["<Contents><Key>", key, "</Key>", attributes, "</Contents>"])
        .collect();
    format!("<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{entries}{end}</ListBucketResult>")
}

fn page(keys: &[&str], end: &str) -> Step {
    response(200, "", &document(keys, end))
}

fn more(token: &str) -> String {
    format!("<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>")
}

fn keys(page: &ListedPage) -> Vec<&str> {
    page.objects.iter().map(|listed| &*listed.key).collect()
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
        assert_eq!((object.size, &*object.etag, object.last_modified_ms), (5, "e", 1_369_353_601_000));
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
fn a_listing_that_may_be_short_is_an_error() {
    simulate(async |bench| {
        let remote = bench.open().await;
        let good = document(&["p/c"], LAST);
        let bodies = [
            document(&["p/d", "p/c"], LAST),
            document(&["p/c", "p/c"], LAST),
            document(&["p/b"], LAST),
            document(&["q/c"], LAST),
            document(&["p/c%FF"], LAST),
            document(&["p/c"], ""),
            document(&[], "<IsTruncated>true</IsTruncated>"),
            document(&[], &format!("{LAST}<CommonPrefixes><Prefix>p/c/</Prefix></CommonPrefixes>")),
            good.replace("<Size>5", "<Size>-5"),
            good.replace("ListBucketResult", "ListAllMyBucketsResult"),
            good[..good.len() - 5].to_owned(),
            good + &" ".repeat(9 << 20),
            String::new(),
        ];
        for (index, body) in bodies.iter().enumerate() {
            bench.script([response(200, "", body)]);
            assert_eq!(failure(remote.list("", "b", 10).await), (Fault::Unavailable, false), "case {index}");
        }
        (0..2).for_each(|_| bench.script([page(&[], &more("same"))]));
        assert_eq!(failure(remote.list("", "", 10).await), (Fault::Unavailable, false));
        bench.script([error(403, "AccessDenied", "")]);
        assert_eq!(failure(remote.list("", "", 10).await), (Fault::Denied, false));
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
