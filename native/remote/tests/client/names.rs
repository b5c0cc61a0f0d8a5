//! Keys that a remote refuses, rewrites or normalizes.

use crate::support::{Bench, LAST, Pieces, Step, error, failure, page, response, simulate};
use openlake_remote::Fault::{Denied, Rejected, Unavailable};
use openlake_remote::RemoteError;

const COMPOSED: &str = "caf\u{e9}";
const DECOMPOSED: &str = "cafe\u{301}";

fn found() -> Step {
    response(200, "etag: e\r\n", "")
}

fn missing() -> Step {
    response(404, "", "")
}

fn listing(key: &str) -> Step {
    page(&[&format!("p/{key}")], LAST)
}

async fn put(bench: &Bench, key: &str) -> Result<String, RemoteError> {
    bench.open().await.put(key, &[], Pieces::of(b"x").payload(1)).await
}

#[test]
fn a_key_that_the_remote_cannot_have_is_deleted_already() {
    simulate(async |bench| {
        let remote = bench.open().await;
        for code in ["XMinioInvalidObjectName", "KeyTooLongError", "InvalidURI"] {
            bench.answer([error(400, code, ""), error(400, code, "")]);
            assert_eq!(failure(put(&bench, "a//b").await), (Rejected, false));
            assert_eq!(remote.delete("a//b").await, Ok(()));
        }
        bench.answer([response(414, "", ""), response(414, "", ""), page(&[], LAST)]);
        assert_eq!(remote.delete("long").await, Ok(()));
        bench.answer([error(400, "Unheard", ""), listing("odd2"), page(&[], LAST)]);
        assert_eq!((remote.delete("odd").await, remote.delete("a/../b").await), (Ok(()), Ok(())));
        assert!(bench.methods().ends_with("DELETE GET GET DELETE GET GET"));
    });
}

#[test]
fn a_refused_delete_fails_while_the_key_may_exist() {
    simulate(async |bench| {
        for (listed, fault) in [(listing("k"), Rejected), (error(500, "InternalError", ""), Unavailable)] {
            bench.answer([error(403, "AccessDenied", ""), listed]);
            assert_eq!(failure(bench.open().await.delete("k").await), (fault, false));
        }
    });
}

#[test]
fn a_page_of_a_proxy_confirms_no_delete() {
    simulate(async |bench| {
        bench.answer([response(200, "content-type: text/html\r\n", "<html>Sign in</html>")]);
        assert_eq!(failure(bench.open().await.delete("k").await), (Unavailable, true));
    });
}

#[test]
fn a_path_that_is_rewritten_on_its_way_concerns_only_its_key() {
    simulate(async |bench| {
        for refusal in [|| error(403, "SignatureDoesNotMatch", ""), || response(301, "", "")] {
            bench.answer([refusal(), page(&[], LAST), refusal(), refusal()]);
            assert_eq!(failure(put(&bench, "a//b").await), (Rejected, false));
            assert_eq!(failure(put(&bench, "a//b").await), (Denied, false));
            bench.answer([refusal(), page(&[], LAST), page(&[], LAST)]);
            assert_eq!(bench.open().await.delete("a//b").await, Ok(()));
        }
    });
}

#[test]
fn a_remote_that_is_known_to_normalize_gets_only_normalized_keys() {
    simulate(async |bench| {
        bench.set("key-form", "NFC");
        let remote = bench.open().await;
        assert_eq!(failure(put(&bench, DECOMPOSED).await), (Rejected, false));
        assert_eq!(failure(remote.create_upload(DECOMPOSED, &[]).await), (Rejected, false));
        assert_eq!(bench.open_connections.get(), 0);
        bench.answer([listing(COMPOSED), found(), listing(COMPOSED)]);
        assert_eq!(failure(remote.get(DECOMPOSED, "e", None).await), (Rejected, false));
        assert_eq!((remote.delete(DECOMPOSED).await, &*bench.methods()), (Ok(()), "GET HEAD GET"));
        bench.answer([missing(), found()]);
        put(&bench, COMPOSED).await.unwrap();
        // Another client has stored the other spelling.
        bench.answer([found(), listing(DECOMPOSED)]);
        assert_eq!(failure(put(&bench, COMPOSED).await), (Rejected, false));
    });
}

#[test]
fn the_spelling_that_a_normalizing_remote_lists_can_be_read() {
    simulate(async |bench| {
        bench.set("key-form", "NFC");
        bench.answer([listing(DECOMPOSED), found()]);
        assert_eq!(bench.open().await.head(DECOMPOSED).await.unwrap().etag, "e");
    });
}

#[test]
fn metadata_that_breaks_the_signature_concerns_only_its_key() {
    simulate(async |bench| {
        bench.answer([error(403, "SignatureDoesNotMatch", ""), page(&[], LAST)]);
        assert_eq!(failure(put(&bench, "plain").await), (Rejected, false));
    });
}

#[test]
fn a_key_with_accents_is_overwritten_without_the_permission_to_list() {
    simulate(async |bench| {
        bench.answer([found(), error(403, "AccessDenied", ""), missing(), found()]);
        put(&bench, COMPOSED).await.unwrap();
    });
}

#[test]
fn another_spelling_of_the_prefix_is_left_out_of_a_listing() {
    simulate(async |bench| {
        bench.answer([page(&["P/a", "p/b"], LAST)]);
        assert_eq!(bench.open().await.list("", "", 10).await.unwrap().objects.len(), 1);
    });
}

#[test]
fn the_object_of_another_spelling_is_neither_overwritten_nor_deleted() {
    simulate(async |bench| {
        let remote = bench.open().await;
        for (ours, theirs) in [(DECOMPOSED, COMPOSED), (COMPOSED, DECOMPOSED)] {
            (0..4).for_each(|_| bench.answer([found(), listing(theirs), found()]));
            assert_eq!(failure(put(&bench, ours).await), (Rejected, false));
            assert_eq!(failure(remote.create_upload(ours, &[]).await), (Rejected, false));
            assert_eq!(failure(remote.complete_upload(ours, "u", &[]).await), (Rejected, false));
            assert_eq!(remote.delete(ours).await, Ok(()));
            assert_eq!(bench.methods(), ["HEAD GET HEAD"; 4].join(" "));
        }
        bench.answer([found(), page(&[], LAST), found()]);
        assert_eq!(failure(put(&bench, "a__XLDIR__").await), (Rejected, false));
        // The remote stores the first spelling under the other one.
        bench.answer([missing(), found(), found(), listing(COMPOSED), found()]);
        assert_eq!(failure(put(&bench, DECOMPOSED).await), (Rejected, false));
    });
}

#[test]
fn a_remote_that_keeps_spellings_apart_gets_both() {
    simulate(async |bench| {
        bench.answer([missing(), found(), found(), listing(DECOMPOSED)]);
        put(&bench, DECOMPOSED).await.unwrap();
        // Its listing hides the key.
        bench.answer([found(), page(&[], LAST), missing(), response(204, "", "")]);
        bench.open().await.delete(DECOMPOSED).await.unwrap();
        bench.answer([found()]);
        put(&bench, "\u{4e2d}").await.unwrap();
        assert_eq!(bench.methods(), "HEAD PUT HEAD GET HEAD GET HEAD DELETE PUT");
    });
}
