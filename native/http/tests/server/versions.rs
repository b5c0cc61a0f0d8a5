//! Replies about delete markers and version IDs. `test/cluster/s3/versions.test.ts` tests versioning with the real store.

use crate::client::Ask;
use crate::world::{World, with_server};
use openlake_object::{DeleteMarker, StoreError};

const ID: &str = "0192f0c1000000010000000200000003";

#[test]
fn a_read_reports_a_delete_marker() {
    let marker = || DeleteMarker {
        version: ID.to_owned(),
        last_modified_ms: 1_700_000_000_000,
    };
    with_server(async |world: World| {
        let get = async |method, target: &str, failure| {
            world.memory.0.borrow_mut().failure = Some(failure);
            world.ask(Ask::new(method, target)).await
        };
        for method in ["GET", "HEAD"] {
            let answer = get(method, "/bucket/k", StoreError::Deleted(marker())).await;
            let headers = ["x-amz-delete-marker", "x-amz-version-id", "allow"].map(|name| answer.header(name));
            assert_eq!((answer.status, headers), (404, [Some("true"), Some(ID), None]), "{method}");
        }
        let answer = get("GET", "/bucket/k?versionId=null", StoreError::IsDeleteMarker(marker())).await;
        assert_eq!(answer.error(), (405, "MethodNotAllowed".to_owned()));
        for (name, value) in [
            ("x-amz-delete-marker", "true"),
            ("x-amz-version-id", ID),
            ("allow", "DELETE"),
            ("last-modified", "Tue, 14 Nov 2023 22:13:20 GMT"),
        ] {
            assert_eq!(answer.header(name), Some(value), "{name}");
        }
        let document = answer.text();
        assert!(
            document.contains("<ResourceType>DeleteMarker</ResourceType>") && document.contains("<Method>GET</Method>"),
            "{document}"
        );
    });
}

#[test]
fn an_id_is_of_a_version_that_is_not_there_or_of_none() {
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"1")).await;
        for (method, id, status, code) in [
            ("GET", ID, 404, "NoSuchVersion"),
            ("GET", "01BX5ZZKBKACTAV9WEVGEMMVRZ", 404, "NoSuchVersion"),
            ("GET", "abc", 400, "InvalidArgument"),
            ("DELETE", "abc", 400, "InvalidArgument"),
            ("PUT", "null", 400, "InvalidArgument"),
        ] {
            let answer = world.ask(Ask::new(method, &format!("/bucket/k?versionId={id}"))).await;
            assert_eq!(answer.error(), (status, code.to_owned()), "{method} {id}");
            let named = if status == 404 { "VersionId" } else { "ArgumentValue" };
            assert!(answer.text().contains(&format!("<{named}>{id}</{named}>")), "{}", answer.text());
        }
        // In an unversioned bucket, the object is the version `null`, and no reply reports that.
        let answer = world.ask(Ask::new("GET", "/bucket/k?versionId=null")).await;
        assert_eq!((answer.text().as_str(), answer.header("x-amz-version-id")), ("1", None));
        assert_eq!(world.ask(Ask::new("DELETE", "/bucket/k?versionId=null")).await.status, 204);
        assert_eq!(world.ask(Ask::new("GET", "/bucket/k")).await.status, 404);
    });
}
