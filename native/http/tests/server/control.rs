//! Requests that the control plane answers.

use crate::client::Ask;
use crate::world::{World, with_server};
use openlake_http::NoReply;

#[test]
fn control_requests_go_up_whole() {
    with_server(async |world: World| {
        let mut client = world.client().await;
        let answer = client
            .ask(
                Ask::new("POST", "/bucket/a%20key?uploads&x-id=Create")
                    .header("content-type", "text/xml")
                    .body(b"<Body/>"),
            )
            .await;
        assert_eq!((answer.status, answer.text().as_str()), (200, "<Answer/>"));
        assert_eq!(
            (answer.header("content-type"), answer.header("content-length")),
            (Some("application/xml"), Some("9"))
        );
        let asked = world.control.asked.borrow_mut().pop().unwrap();
        assert_eq!(
            (asked.method.as_str(), asked.bucket.as_deref(), asked.key.as_deref()),
            ("POST", Some("bucket"), Some("a key"))
        );
        let query: Vec<(&str, &str)> = asked.query.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(query, [("uploads", ""), ("x-id", "Create")]);
        assert_eq!(
            (&asked.body[..], asked.access_key.as_str()),
            (&b"<Body/>"[..], crate::client::ACCESS_KEY)
        );
        assert!(asked.headers.contains(&("content-type".to_owned(), "text/xml".to_owned())));
        assert_eq!(answer.header("x-amz-request-id"), Some(asked.request_id.as_str()));
        let head = client.ask(Ask::new("HEAD", "/bucket")).await;
        assert_eq!((head.status, head.header("content-length")), (200, Some("999")));
        assert_eq!(client.ask(Ask::new("GET", "/")).await.status, 200, "the connection goes on");
    });
}

#[test]
fn unknown_sub_resources_never_become_plain_operations() {
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"kept")).await;
        for (method, target) in [
            ("PUT", "/bucket/k?tagging"),
            ("PUT", "/bucket/k?acl"),
            ("DELETE", "/bucket/k?tagging"),
            ("DELETE", "/bucket/k?uploadId=abababababababababababababababab"),
            ("DELETE", "/bucket/k?tagging&versionId=other"),
            ("GET", "/bucket/k?uploadId=abababababababababababababababab"),
            ("GET", "/bucket/k?torrent&v=3"),
            ("PATCH", "/bucket/k"),
        ] {
            assert_eq!(world.ask(Ask::new(method, target)).await.text(), "<Answer/>", "{method} {target}");
        }
        assert_eq!(world.control.asked.borrow().len(), 8);
        assert_eq!(world.ask(Ask::new("GET", "/bucket/k?invented")).await.text(), "kept");
    });
}

#[test]
fn bodies_of_control_requests_are_verified_and_bounded() {
    with_server(async |world: World| {
        let post = || Ask::new("POST", "/bucket?delete").body(b"123456789");
        let long = vec![b'x'; 5000];
        for (ask, code) in [
            (post().payload(&"0".repeat(64)), "XAmzContentSHA256Mismatch"),
            (post().header("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg=="), "BadDigest"),
            (post().header("x-amz-checksum-crc32", "AAAAAA=="), "BadDigest"),
            (post().body(&long), "MaxMessageLengthExceeded"),
        ] {
            assert_eq!(world.ask(ask).await.error().1, code);
        }
        assert!(world.control.asked.borrow().is_empty());
        assert_eq!(world.ask(post().header("x-amz-checksum-crc32", "y/Q5Jg==")).await.status, 200);
        let streaming = |trailer: &str| {
            post()
                .payload("STREAMING-UNSIGNED-PAYLOAD-TRAILER")
                .header("x-amz-decoded-content-length", "9")
                .header("transfer-encoding", "chunked")
                .header("x-amz-trailer", trailer)
        };
        for (trailer, value, status) in [
            ("x-amz-checksum-crc32", "y/Q5Jg==", 200),
            // The AWS SDK for JavaScript has this one for the checksum MD5.
            ("content-md5", "JfnnlDI7RTiF9RgfG2JNCw==", 200),
            ("content-md5", "1B2M2Y8AsgTpgAmY7PhCfg==", 400),
        ] {
            let coded = format!("9\r\n123456789\r\n0\r\n{trailer}:{value}\r\n\r\n");
            let mut client = world.client().await;
            let head = streaming(trailer).head(&client.signer()).0;
            client.send(format!("{head}{:x}\r\n{coded}\r\n0\r\n\r\n", coded.len())).await;
            assert_eq!(client.read(false).await.status, status, "{trailer}: {value}");
        }
        assert_eq!(world.control.asked.borrow().last().unwrap().body, "123456789");
    });
}

#[test]
fn a_busy_control_plane_is_a_reason_to_slow_down() {
    with_server(async |world: World| {
        world.control.silence.set(Some(NoReply::Busy));
        let answer = world.ask(Ask::new("GET", "/bucket")).await;
        assert_eq!(answer.error(), (503, "SlowDown".to_owned()));
        assert_eq!(answer.header("retry-after"), Some("1"));
    });
}
