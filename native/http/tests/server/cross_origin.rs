//! Pages of other sites: preflights, and what browsers need in every other reply.

use crate::client::{Answer, Ask};
use crate::world::{World, with_server};

const RULES: &str = "rule\norigin https://app.example.com\nmethod PUT\nmethod GET\nheader *\nexpose ETag\nage 60\n";
const ORIGIN: (&str, &str) = ("origin", "https://app.example.com");

/// Without a signature, as browsers send it.
async fn ask_before(world: &World, target: &str, headers: &str) -> Answer {
    let mut client = world.client().await;
    client.send(format!("OPTIONS {target} HTTP/1.1\r\nhost: a\r\n{headers}\r\n")).await;
    client.read(false).await
}

#[test]
fn a_preflight_is_answered_by_the_rules_of_the_bucket() {
    with_server(async |world: World| {
        let asked = "origin: https://app.example.com\r\naccess-control-request-method: PUT\r\naccess-control-request-headers: Content-Type, x-amz-date\r\n";
        let refused = ask_before(&world, "/bucket/key", asked).await;
        assert_eq!(refused.error(), (403, "AccessForbidden".to_owned()), "without rules");
        world.memory.0.borrow_mut().cross_origin_rules = Some(RULES.into());
        for target in ["/bucket/key?uploads", "/bucket"] {
            let answer = ask_before(&world, target, asked).await;
            assert_eq!((answer.status, answer.text().as_str()), (200, ""));
            for (name, value) in [
                ("access-control-allow-origin", "https://app.example.com"),
                ("access-control-allow-methods", "PUT, GET"),
                ("access-control-allow-headers", "content-type, x-amz-date"),
                ("access-control-max-age", "60"),
                ("content-length", "0"),
            ] {
                assert_eq!(answer.header(name), Some(value), "{name}");
            }
            assert!(answer.header("vary").is_some_and(|names| names.starts_with("Origin")));
        }
        for (target, headers, status, code) in [
            ("/bucket/key", asked.replace("PUT", "DELETE"), 403, "AccessForbidden"),
            ("/bucket/key", asked.replace("app", "other"), 403, "AccessForbidden"),
            ("/none/key", asked.to_owned(), 403, "AccessForbidden"),
            ("/", asked.to_owned(), 403, "AccessForbidden"),
            ("/bucket/key", asked.replace("PUT", "PATCH"), 400, "BadRequest"),
            ("/bucket/key", asked.replace("origin:", "x-other:"), 400, "BadRequest"),
            ("/bucket/key", "origin: https://app.example.com\r\n".to_owned(), 400, "BadRequest"),
        ] {
            let answer = ask_before(&world, target, &headers).await;
            assert_eq!(answer.error(), (status, code.to_owned()), "{target} {headers}");
            assert_eq!(answer.header("access-control-allow-origin"), None);
        }
        assert!(world.control.asked.borrow().is_empty());
    });
}

#[test]
fn every_reply_has_cors_headers() {
    with_server(async |world: World| {
        world.memory.0.borrow_mut().cross_origin_rules = Some(RULES.into());
        let ask = |method, target: &str| Ask::new(method, target).header(ORIGIN.0, ORIGIN.1);
        for (answer, status) in [
            (world.ask(ask("PUT", "/bucket/key").body(b"content")).await, 200),
            (world.ask(ask("GET", "/bucket/key")).await, 200),
            (world.ask(ask("GET", "/bucket/none")).await, 404),
            (world.ask(ask("GET", "/bucket?list-type=2")).await, 200),
        ] {
            assert_eq!(answer.status, status, "{}", answer.text());
            assert_eq!(answer.header("access-control-allow-origin"), Some("https://app.example.com"));
            assert_eq!(answer.header("access-control-expose-headers"), Some("ETag"));
        }
        let mut client = world.client().await;
        client
            .send("GET /bucket/key HTTP/1.1\r\nhost: a\r\norigin: https://app.example.com\r\n\r\n")
            .await;
        let unsigned = client.read(false).await;
        assert_eq!(unsigned.status, 403);
        assert_eq!(unsigned.header("access-control-allow-origin"), Some("https://app.example.com"));

        let other = world
            .ask(Ask::new("GET", "/bucket/key").header("origin", "https://example.org"))
            .await;
        assert_eq!((other.status, other.header("access-control-allow-origin")), (200, None));
        assert!(other.header("vary").is_some(), "a cache must not show it to others");
        let plain = world.ask(Ask::new("GET", "/bucket/key")).await;
        assert_eq!((plain.status, plain.header("vary")), (200, None));
    });
}

#[test]
fn only_the_console_bypasses_the_rules_of_a_bucket() {
    with_server(async |world: World| {
        let marked = "authorization,x-openlake-console";
        for (origin, names, is_allowed) in [
            ("http://a:9080", marked, true),
            ("https://console.example.org", marked, true),
            ("http://[fd00::1]", marked, true),
            ("http://[fd00::2]", marked, false),
            ("https://console.example.org", "authorization", false),
            ("https://console.example.org.example.com", marked, false),
            ("null", marked, false),
        ] {
            let asked = format!("origin: {origin}\r\naccess-control-request-method: PUT\r\naccess-control-request-headers: {names}\r\n");
            let answer = ask_before(&world, "/none/key", &asked).await;
            assert_eq!(answer.status, if is_allowed { 200 } else { 403 }, "{origin} {names}");
            assert_eq!(answer.header("access-control-allow-origin"), is_allowed.then_some(origin));
            assert_eq!(answer.header("access-control-allow-headers"), is_allowed.then_some(names));
        }
        let origin = "https://console.example.org";
        let ask = Ask::new("GET", "/bucket/none").header("origin", origin);
        let answer = world.ask(ask.header("x-openlake-console", "1")).await;
        assert_eq!((answer.status, answer.header("access-control-allow-origin")), (404, Some(origin)));
        assert_eq!(answer.header("access-control-expose-headers"), Some("*"));
        assert_eq!(answer.header("access-control-allow-credentials"), None);
    });
}
