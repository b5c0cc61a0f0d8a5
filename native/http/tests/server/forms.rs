//! Uploads from HTML forms.

use crate::client::{ACCESS_KEY, Answer, Client, SECRET_KEY, Signer};
use crate::world::{World, with_server};
use bytes::Bytes;
use openlake_checksum::{base64, sha1};
use openlake_http::ControlReply;
use openlake_object::EtagAlgorithm;
use std::time::Duration;

const POLICY: &str = "e30=";
/// The MD5 of `file`.
const ETAG: &str = "8c7dd922ad47494fc02c388e12c00eac";

/// The control plane's reply for an allowed form.
fn allowed(status: u16, sizes: &str, body: &'static str) -> ControlReply {
    let headers = [
        ("location", "http://localhost/bucket/k?etag=%22{etag}%22"),
        ("content-length-range", sizes),
        ("x-amz-tagging", "a=1"),
    ];
    ControlReply {
        status,
        headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec(),
        body: Bytes::from_static(body.as_bytes()),
        operation: "PostObject".to_owned(),
    }
}

/// The fields that sign a form.
fn signed(signer: &Signer) -> Vec<(&'static str, String)> {
    vec![
        ("key", "user/${filename}".to_owned()),
        ("Policy", POLICY.to_owned()),
        ("X-Amz-Algorithm", "AWS4-HMAC-SHA256".to_owned()),
        ("X-Amz-Credential", format!("{ACCESS_KEY}/{}", signer.scope)),
        ("X-Amz-Date", signer.timestamp.clone()),
        ("X-Amz-Signature", signer.sign(POLICY)),
    ]
}

/// A form up to the content of its file.
fn beginning(fields: &[(&str, String)]) -> String {
    let field = |(name, value): &(&str, String)| format!("--b\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
    let fields: String = fields.iter().map(field).collect();
    fields + "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"C:\\a\\b c.txt\"\r\nContent-Type: text/x\r\n\r\n"
}

fn head(headers: &str) -> String {
    format!("POST /bucket?x-id=a HTTP/1.1\r\nhost: localhost\r\ncontent-type: multipart/form-data; boundary=b\r\n{headers}\r\n")
}

async fn send(client: &mut Client, body: &[u8]) -> Answer {
    client.send(head(&format!("content-length: {}\r\n", body.len()))).await;
    client.send(body).await;
    client.read(false).await
}

fn is_empty(world: &World) -> bool {
    world.memory.0.borrow().objects.is_empty()
}

#[test]
fn the_file_of_a_form_gets_the_etag_algorithm_of_its_bucket() {
    with_server(async |world: World| {
        world.memory.0.borrow_mut().etag_algorithm = EtagAlgorithm::Crc64;
        *world.control.reply.borrow_mut() = Some(allowed(201, "0-100", "{etag}"));
        let mut client = world.client().await;
        let form = beginning(&signed(&client.signer())) + "123456789\r\n--b--\r\n";
        let answer = send(&mut client, form.as_bytes()).await;
        assert_eq!((answer.status, answer.text().as_str()), (201, "ae8b14860a799888cbf4392600000009-1"));
    });
}

#[test]
fn the_file_of_a_form_becomes_an_object() {
    with_server(async |world: World| {
        *world.control.reply.borrow_mut() = Some(allowed(201, "0-100", "<ETag>{etag}</ETag>"));
        let mut client = world.client().await;
        let mut fields = signed(&client.signer());
        for (name, value) in [
            ("Content-Type", "text/plain"),
            ("acl", "private"),
            ("x-amz-meta-Name", "${filename}"),
            ("x-amz-meta-name", "two"),
            ("x-amz-checksum-crc32", "jJ82EA=="),
            ("tagging", "<Tagging/>"),
        ] {
            fields.push((name, value.to_owned()));
        }
        // Buttons of forms come after the file.
        let submit = "\r\n--b\r\nContent-Disposition: form-data; name=\"submit\"\r\n\r\nUpload\r\n--b--\r\n";
        let answer = send(&mut client, (beginning(&fields) + "file" + submit).as_bytes()).await;
        assert_eq!((answer.status, answer.text()), (201, format!("<ETag>{ETAG}</ETag>")));
        let location = format!("http://localhost/bucket/k?etag=%22{ETAG}%22");
        for (name, value) in [
            ("etag", Some(&*format!("\"{ETAG}\""))),
            ("location", Some(&*location)),
            ("x-amz-checksum-crc32", Some("jJ82EA==")),
            ("x-amz-tagging", None),
            ("content-length-range", None),
        ] {
            assert_eq!(answer.header(name), value, "{name}");
        }
        let asked = world.control.asked.borrow_mut().pop().expect("it was asked");
        assert_eq!((asked.is_form, asked.key.as_deref()), (true, Some("user/b c.txt")));
        assert!(
            asked
                .headers
                .contains(&("field-x-amz-meta-name".to_owned(), "b c.txt,two".to_owned()))
        );
        assert!(asked.headers.contains(&("field-policy".to_owned(), POLICY.to_owned())));
        let read = client.ask(crate::client::Ask::new("GET", "/bucket/user/b%20c.txt")).await;
        assert_eq!((read.status, read.text().as_str()), (200, "file"));
        for (name, value) in [
            ("content-type", "text/plain"),
            ("x-amz-meta-name", "b c.txt,two"),
            ("x-amz-tagging-count", "1"),
        ] {
            assert_eq!(read.header(name), Some(value), "{name}");
        }
    });
}

#[test]
fn forms_come_in_any_pieces_and_with_a_signature_of_version_2() {
    with_server(async |world: World| {
        *world.control.reply.borrow_mut() = Some(allowed(204, "0-9999999", ""));
        let signature = base64::encode(&sha1::hmac(SECRET_KEY.as_bytes(), POLICY.as_bytes()));
        let fields = [
            ("key", "k".to_owned()),
            ("AWSAccessKeyId", ACCESS_KEY.to_owned()),
            ("policy", POLICY.to_owned()),
            ("signature", signature),
        ];
        let file: Vec<u8> = (0..600_000u32)
            .flat_map(|number| if number % 3 == 0 { *b"\r\n--" } else { number.to_le_bytes() })
            .collect();
        let body = [beginning(&fields).as_bytes(), &file, b"\r\n--b--\r\n"].concat();
        let mut client = world.client().await;
        client.send(head("transfer-encoding: chunked\r\n")).await;
        for piece in body.chunks(33_333) {
            client.send(format!("{:x}\r\n", piece.len())).await;
            client.send(piece).await;
            client.send("\r\n").await;
        }
        client.send("0\r\n\r\n").await;
        let answer = client.read(false).await;
        assert_eq!((answer.status, answer.header("content-length")), (204, None), "{}", answer.text());
        assert_eq!(send(&mut client, &body).await.status, 204, "the connection goes on");
        let stored = world.memory.0.borrow();
        let (info, bytes) = stored.objects.get(&(7, Bytes::from_static(b"k"))).expect("it is stored");
        assert!(bytes == &file && info.size == file.len() as u64);
    });
}

#[test]
fn a_form_that_keeps_no_promise_stores_nothing() {
    with_server(async |world: World| {
        *world.control.reply.borrow_mut() = Some(allowed(204, "3-8", ""));
        let signer = world.client().await.signer();
        let with = |name: &'static str, value: &str| {
            let mut fields = signed(&signer);
            fields.retain(|(known, _)| *known != name);
            fields.push((name, value.to_owned()));
            beginning(&fields) + "file\r\n--b--\r\n"
        };
        let file = |content: &str| beginning(&signed(&signer)) + content;
        for (body, code, asks) in [
            (with("X-Amz-Signature", "0"), "SignatureDoesNotMatch", false),
            (with("X-Amz-Security-Token", "t"), "InvalidToken", false),
            (with("key", ""), "InvalidArgument", false),
            (with("key", &"k".repeat(1025)), "KeyTooLongError", false),
            (with("x-ignore-a", &"a".repeat(21_000)), "MaxPostPreDataLengthExceeded", false),
            ("--b--".to_owned(), "InvalidArgument", false),
            ("no form".to_owned(), "MalformedPOSTRequest", false),
            (beginning(&[("key", "k".to_owned())]) + "file\r\n--b--", "AccessDenied", true),
            (with("x-amz-object-lock-mode", "ON"), "NotImplemented", true),
            (with("x-amz-meta-a b", "c"), "InvalidArgument", true),
            (with("Content-MD5", "1B2M2Y8AsgTpgAmY7PhCfg=="), "BadDigest", true),
            (with("x-amz-checksum-crc32", "AAAAAA=="), "BadDigest", true),
            (file("123456789\r\n--b--\r\n"), "EntityTooLarge", true),
            (file("12\r\n--b--\r\n"), "EntityTooSmall", true),
            (file("\r\n--b--\r\n"), "EntityTooSmall", true),
            (file("file\r\n--b"), "MalformedPOSTRequest", true),
            (
                file("file\r\n--b\r\nContent-Disposition: form-data; name=a\r\n\r\nb"),
                "MalformedPOSTRequest",
                true,
            ),
        ] {
            let answer = send(&mut world.client().await, body.as_bytes()).await;
            assert_eq!(answer.error().1, code);
            assert!(is_empty(&world), "{code}");
            assert_eq!(world.control.asked.borrow_mut().pop().is_some(), asks, "{code}");
        }
        let answer = send(&mut world.client().await, file("123456789\r\n--b--\r\n").as_bytes()).await;
        assert!(
            answer
                .text()
                .contains("<ProposedSize>9</ProposedSize><MaxSizeAllowed>8</MaxSizeAllowed>")
        );
    });
}

#[test]
fn a_refusal_comes_before_the_file() {
    with_server(async |world: World| {
        let mut refusal = allowed(403, "", "<Error/>");
        refusal.headers.clear();
        *world.control.reply.borrow_mut() = Some(refusal);
        let mut client = world.client().await;
        client.send(head("content-length: 50000000\r\n")).await;
        // More than what is read at once for the fields, and far less than the file.
        client.send(beginning(&signed(&client.signer())) + &"a".repeat(30_000)).await;
        let answer = client.read(false).await;
        assert_eq!((answer.status, answer.text().as_str()), (403, "<Error/>"));
        assert!(is_empty(&world));
    });
}

#[test]
fn a_form_that_breaks_off_stores_nothing() {
    with_server(async |world: World| {
        *world.control.reply.borrow_mut() = Some(allowed(204, "0-100", ""));
        let client = world.client().await;
        let body = beginning(&signed(&client.signer())) + "file\r\n--b--\r\n";
        client.send(head(&format!("content-length: {}\r\n", body.len() + 1)) + &body).await;
        client.socket.shutdown();
        while world.server.counters().connections > 0 {
            world.runtime.sleep(Duration::from_millis(5)).await;
        }
        assert!(is_empty(&world));
    });
}

#[test]
fn browsers_see_replies_to_forms_and_other_bodies_are_no_forms() {
    with_server(async |world: World| {
        world.memory.0.borrow_mut().cross_origin_rules = Some("rule\norigin *\nmethod POST\n".into());
        let mut client = world.client().await;
        let json = "POST /bucket HTTP/1.1\r\nhost: localhost\r\norigin: https://a.example\r\ncontent-type: application/json\r\ncontent-length: 2\r\n\r\n{}";
        client.send(json).await;
        let answer = client.read(false).await;
        assert_eq!(answer.error(), (412, "PreconditionFailed".to_owned()));
        assert!(
            answer
                .text()
                .contains("<Condition>Bucket POST must be of the enclosure-type multipart/form-data</Condition>")
        );
        assert_eq!(answer.header("access-control-allow-origin"), Some("*"));
        client.send(json.replace("application/json", "multipart/form-data")).await;
        assert_eq!(client.read(false).await.error(), (400, "MalformedPOSTRequest".to_owned()));
    });
}
