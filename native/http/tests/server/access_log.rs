//! The access log: which requests are in it, and whose.

use crate::client::Ask;
use crate::world::{World, tables, with_limits};
use bytes::Bytes;
use openlake_http::{AccessLog, ControlReply, Limits};

fn logging(access_log: AccessLog) -> Limits {
    Limits {
        access_log,
        ..Limits::default()
    }
}

#[test]
fn bucket_changes_are_distinguished_from_other_requests() {
    with_limits(logging(AccessLog::Changes), async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        world.ask(Ask::new("GET", "/bucket?policy")).await;
        world.ask(Ask::new("PUT", "/bucket/k?tagging").body(b"<Tagging/>")).await;
        world.ask(Ask::new("POST", "/bucket?delete").body(b"<Delete/>")).await;
        assert!(world.control.lines.borrow().is_empty());
        world.ask(Ask::new("PUT", "/bucket?policy").body(b"{}")).await;
        let lines = world.control.lines.borrow().clone();
        assert_eq!(lines.len(), 1);
        for part in [
            "\"who\":\"root\"",
            "\"accessKey\":\"test-key\"",
            "\"operation\":\"Recorded\"",
            "\"bucket\":\"bucket\"",
            "\"status\":200",
        ] {
            assert!(lines[0].contains(part), "{part} {}", lines[0]);
        }
    });
}

#[test]
fn a_denied_change_is_logged_with_the_required_permission() {
    with_limits(logging(AccessLog::Changes), async |world: World| {
        let mut client = world.client().await;
        for request in ["GET /bucket?policy", "DELETE /bucket/k", "DELETE /bucket?website"] {
            client.send(format!("{request} HTTP/1.1\r\nhost: a\r\n\r\n")).await;
            assert_eq!(client.read(false).await.status, 403);
        }
        drop(client);
        world.server.drain(std::time::Duration::ZERO).await;
        let lines = world.control.lines.borrow().clone();
        assert_eq!(lines.len(), 1, "{lines:?}");
        let told = "\"who\":\"anonymous\",\"method\":\"DELETE\",\"operation\":\"Refused\",\"bucket\":\"bucket\",\"error\":\"AccessDenied\",\
                    \"denied\":\"s3:DeleteBucketWebsite\"";
        assert!(lines[0].contains(told), "{}", lines[0]);
    });
}

#[test]
fn user_changes_are_logged_by_operation_whatever_the_method() {
    with_limits(logging(AccessLog::Changes), async |world: World| {
        let mut client = world.client().await;
        let form = "POST / HTTP/1.1\r\nhost: a\r\ncontent-type: application/x-www-form-urlencoded\r\ncontent-length: 0\r\n\r\n";
        let url = "GET /?Action=A&Version=1 HTTP/1.1\r\nhost: a\r\n\r\n";
        for (request, operation) in [
            (form, "ListUsers"),
            (url, "GetUser"),
            (url, "DeleteUser"),
            (form, "GetSessionToken"),
        ] {
            *world.control.reply.borrow_mut() = Some(ControlReply {
                status: 200,
                headers: vec![("openlake-about".to_owned(), "UserName alice\n".to_owned())],
                body: Bytes::new(),
                operation: operation.to_owned(),
            });
            client.send(request).await;
            assert_eq!(client.read(false).await.header("openlake-about"), None);
        }
        drop(client);
        world.server.drain(std::time::Duration::ZERO).await;
        let lines = world.control.lines.borrow().clone();
        assert_eq!(lines.len(), 2, "{lines:?}");
        assert!(
            lines[0].contains("\"operation\":\"DeleteUser\",\"about\":{\"UserName\":\"alice\"}"),
            "{}",
            lines[0]
        );
        assert!(lines[1].contains("\"operation\":\"GetSessionToken\""), "{}", lines[1]);
    });
}

#[test]
fn all_requests_are_there_also_refused_ones_and_no_secret() {
    with_limits(logging(AccessLog::All), async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        let mut client = world.client().await;
        client
            .send("GET /bucket/k?X-Amz-Signature=geheim&X-Amz-Algorithm=AWS4-HMAC-SHA256 HTTP/1.1\r\nhost: a\r\n\r\n")
            .await;
        client.read(false).await;
        client.send("GET /bucket/k HTTP/1.1\r\nhost: a\r\nuser-agent: curl\r\n\r\n").await;
        client.read(false).await;
        let lines = world.control.lines.borrow().clone();
        let has = |line: usize, parts: &[&str]| parts.iter().all(|part| lines[line].contains(part));
        assert!(
            has(0, &["\"operation\":\"PutObject\"", "\"receivedBytes\":7", "\"status\":200"]),
            "{lines:?}"
        );
        assert!(
            has(1, &["\"status\":400", "\"error\":\"AuthorizationQueryParametersError\""]),
            "{lines:?}"
        );
        assert!(
            has(2, &["\"status\":403", "\"who\":\"anonymous\"", "\"userAgent\":\"curl\""]),
            "{lines:?}"
        );
        assert!(!lines.concat().contains("geheim") && !lines[1].contains("\"who\""));
        client.send("GET /docs/ HTTP/1.1\r\nhost: bucket.web.example.org\r\n\r\n").await;
        client.read(false).await;
        let visit = world.control.lines.borrow().last().cloned().unwrap_or_default();
        for part in ["\"who\":\"anonymous\"", "\"bucket\":\"bucket\",\"key\":\"docs/\"", "\"status\":404"] {
            assert!(visit.contains(part), "{part} {visit}");
        }
        // New settings count for the next request.
        world.server.set_tables(tables(Limits::default()));
        world.ask(Ask::new("GET", "/bucket/k")).await;
        assert_eq!(world.control.lines.borrow().len(), 4);
    });
}
