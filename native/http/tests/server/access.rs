//! Who may do what: policies of buckets, as the control plane renders them.

use crate::client::{Answer, Ask, SECRET_KEY, hex};
use crate::world::{World, with_server};
use openlake_checksum::base64::encode as base64;
use openlake_checksum::sha256::hmac;
use openlake_http::{AccessTerms, Decision, Permission};

const PUBLIC_READ: &str = "public\nallow\nwho *\naction s3:getobject\nresource arn:aws:s3:::bucket/open/*\n";

/// A request without a signature.
pub async fn stranger(world: &World, method: &str, target: &str, rest: &str) -> Answer {
    let mut client = world.client().await;
    client.send(format!("{method} {target} HTTP/1.1\r\nhost: a\r\n{rest}")).await;
    client.read(method == "HEAD").await
}

/// Gives all buckets these settings.
pub fn set(world: &World, settings: &[(&'static str, &'static str)]) {
    let mut state = world.memory.0.borrow_mut();
    state.access = (state.access.0 + 1, settings.iter().copied().collect());
}

/// For each resource, whether the control plane would allow the action.
fn allowed(terms: &AccessTerms, action: &str, resources: &[String]) -> Vec<bool> {
    let permission = |resource: &String| Permission {
        action: action.to_owned(),
        resource: resource.clone(),
        context_entries: Vec::new(),
    };
    let evaluations = terms.evaluate(&resources.iter().map(permission).collect::<Vec<_>>());
    evaluations
        .expect("policies")
        .iter()
        .map(|one| one.decision == Decision::Allow)
        .collect()
}

#[test]
fn anonymous_callers_get_what_a_policy_allows_to_everyone() {
    with_server(async |world: World| {
        for key in ["open/a", "secret"] {
            world.ask(Ask::new("PUT", &format!("/bucket/{key}")).body(b"content")).await;
        }
        let get = async |target| stranger(&world, "GET", target, "\r\n").await;
        assert_eq!(
            get("/bucket/open/a").await.error(),
            (403, "AccessDenied".to_owned()),
            "without a policy"
        );
        set(&world, &[("policy", PUBLIC_READ)]);
        let read = get("/bucket/open/a").await;
        assert_eq!((read.status, read.text().as_str()), (200, "content"));
        assert_eq!(stranger(&world, "HEAD", "/bucket/open/a", "\r\n").await.status, 200);
        for (method, target, rest, status, code) in [
            ("GET", "/bucket/secret", "\r\n", 403, "AccessDenied"),
            // A caller that may not list a bucket does not learn which keys are missing.
            ("GET", "/bucket/open/none", "\r\n", 403, "AccessDenied"),
            ("GET", "/bucket", "\r\n", 403, "AccessDenied"),
            ("GET", "/", "\r\n", 403, "AccessDenied"),
            ("GET", "/none/open/a", "\r\n", 404, "NoSuchBucket"),
            (
                "GET",
                "/bucket/open/a?response-content-type=text/html",
                "\r\n",
                400,
                "InvalidRequest",
            ),
            ("GET", "/bucket/open/a?versionId=null", "\r\n", 403, "AccessDenied"),
            ("PUT", "/bucket/open/a", "content-length: 1\r\n\r\nx", 403, "AccessDenied"),
            ("DELETE", "/bucket/open/a", "\r\n", 403, "AccessDenied"),
            ("PUT", "/bucket?policy", "content-length: 0\r\n\r\n", 403, "AccessDenied"),
            ("PUT", "/new", "content-length: 0\r\n\r\n", 403, "AccessDenied"),
        ] {
            let answer = stranger(&world, method, target, rest).await;
            assert_eq!(answer.error(), (status, code.to_owned()), "{method} {target}");
        }
        assert!(world.control.asked.borrow().is_empty(), "nothing reached the control plane");
        set(&world, &[("policy", PUBLIC_READ), ("public-access", "restrict\n")]);
        assert_eq!(get("/bucket/open/a").await.status, 403, "public access is blocked");
        set(&world, &[]);
        assert_eq!(get("/bucket/open/a").await.status, 403, "the policy was removed");
    });
}

#[test]
fn lists_of_grants_count_unless_they_are_to_be_ignored() {
    const GRANT: &str = "ownership BucketOwnerPreferred\nallow\nwho *\naction s3:listbucket\nresource arn:aws:s3:::bucket\n";
    with_server(async |world: World| {
        set(&world, &[("acl", GRANT)]);
        assert_eq!(stranger(&world, "GET", "/bucket?list-type=2", "\r\n").await.status, 200);
        assert_eq!(world.control.asked.borrow()[0].access_key, "");
        assert_eq!(stranger(&world, "GET", "/bucket/none", "\r\n").await.status, 404);
        set(&world, &[("acl", GRANT), ("public-access", "ignore-acls\n")]);
        assert_eq!(stranger(&world, "GET", "/bucket?list-type=2", "\r\n").await.status, 403);
    });
}

#[test]
fn a_deny_applies_to_the_root_user_who_can_always_replace_the_policy() {
    const DENY: &str = "deny\nwho *\naction s3:deleteobject\naction s3:putbucketpolicy\naction s3:getobject\nresource *\n\
                        if StringNotEquals aws:Referer\nis https://ours.example\n";
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        world.memory.0.borrow_mut().buckets.insert("other".to_owned(), 8);
        set(&world, &[("policy", DENY)]);
        for (method, target) in [("GET", "/bucket/k"), ("DELETE", "/bucket/k")] {
            let answer = world.ask(Ask::new(method, target)).await;
            assert_eq!(answer.error(), (403, "AccessDenied".to_owned()), "{method}");
        }
        let copy = Ask::new("PUT", "/other/k").header("x-amz-copy-source", "/bucket/k");
        assert_eq!(world.ask(copy).await.status, 403, "no way around it by a copy");
        let with_referer = Ask::new("GET", "/bucket/k").header("referer", "https://ours.example");
        assert_eq!(world.ask(with_referer).await.status, 200);
        assert_eq!(world.ask(Ask::new("PUT", "/bucket?policy").body(b"{}")).await.status, 200);

        // The control plane receives the terms for authorizing each key.
        world.ask(Ask::new("POST", "/bucket?delete=").body(b"<Delete/>")).await;
        let asked = world.control.asked.borrow().last().cloned().expect("asked");
        let terms = asked.terms.expect("terms");
        let keys = ["arn:aws:s3:::bucket/k".to_owned()];
        assert_eq!(terms.principal, "root");
        assert_eq!(allowed(&terms, "s3:deleteobject", &keys), [false]);
        assert_eq!(allowed(&terms, "s3:deleteobjectversion", &keys), [true]);
    });
}

/// The answer to a request that is signed with another access key.
async fn ask_as(world: &World, access_key: &'static str, ask: Ask) -> Answer {
    let mut client = world.client().await;
    let mut signer = client.signer();
    signer.access_key = access_key;
    client.send(ask.bytes(&signer)).await;
    client.read(ask.method == "HEAD").await
}

#[test]
fn users_may_what_their_policies_and_those_of_the_bucket_allow() {
    const ALICE: &str = "user alice\nsecret test-secret\nas-of 1\nallow\naction s3:getobject\naction s3:listbucket\nresource arn:aws:s3:::bucket*\n\
                         allow\naction s3:deleteobject\nresource arn:aws:s3:::bucket/${aws:username}/*\n";
    const POLICY: &str = "allow\nwho user alice\naction s3:putobject\nresource arn:aws:s3:::bucket/in/*\n\
                          deny\nwho root\naction s3:getobject\nresource arn:aws:s3:::bucket/secret\nif StringNotEquals aws:PrincipalType\nis Account\n";
    with_server(async |world: World| {
        for key in ["k", "secret", "alice/x", "bob/x"] {
            world.ask(Ask::new("PUT", &format!("/bucket/{key}")).body(b"content")).await;
        }
        let unknown = ask_as(&world, "alice-key", Ask::new("GET", "/bucket/k")).await;
        assert_eq!(unknown.error(), (403, "InvalidAccessKeyId".to_owned()));
        world.memory.0.borrow_mut().buckets.insert(".openlake.key.alice-key".to_owned(), 9);
        set(&world, &[("signer", ALICE), ("policy", POLICY)]);
        for (method, target, status) in [
            ("GET", "/bucket/k", 200),
            ("GET", "/bucket/none", 404),
            ("GET", "/bucket/secret", 403),
            ("DELETE", "/bucket/alice/x", 204),
            ("DELETE", "/bucket/bob/x", 403),
            ("PUT", "/bucket/in/x", 200),
            ("PUT", "/bucket/out/x", 403),
            ("GET", "/bucket?list-type=2", 200),
            ("GET", "/bucket?policy", 403),
            ("GET", "/", 403),
            ("PUT", "/new", 403),
            ("PUT", "/bucket?invented", 403),
            ("GET", "/.openlake.key.alice-key", 403),
        ] {
            let answer = ask_as(&world, "alice-key", Ask::new(method, target)).await;
            assert_eq!(answer.status, status, "{method} {target} {}", answer.text());
        }
        assert_eq!(world.control.asked.borrow()[0].principal, "user alice");
        ask_as(&world, "alice-key", Ask::new("POST", "/bucket?delete=").body(b"<Delete/>")).await;
        let terms = world
            .control
            .asked
            .borrow()
            .last()
            .and_then(|asked| asked.terms.clone())
            .expect("terms");
        let keys = ["alice/x", "bob/x"].map(|key| format!("arn:aws:s3:::bucket/{key}"));
        assert_eq!(allowed(&terms, "s3:deleteobject", &keys), [true, false]);

        // A session of a role, with a session policy that allows only reads.
        const SESSION: &str = "record role.ci\nkey ASIAX\nuntil 9999999999\nlimited\nallow\naction s3:get*\nresource *\n";
        world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
        set(
            &world,
            &[("signer", "role ci\nallow\naction s3:*\nresource arn:aws:s3:::bucket/*\n")],
        );
        let session_key = hmac(SECRET_KEY.as_bytes(), b"openlake session");
        let token = format!("{}.{}", base64(SESSION.as_bytes()), hex(&hmac(&session_key, SESSION.as_bytes())));
        let secret = hex(&hmac(&session_key, b"secret ASIAX"))[..40].to_owned();
        for (method, token, status) in [
            ("GET", &token, 200),
            ("DELETE", &token, 403),
            ("GET", &token.replace('.', ".0"), 400),
        ] {
            let mut client = world.client().await;
            let signer = client.signer().of("ASIAX", &secret);
            let ask = Ask::new(method, "/bucket/k").header("x-amz-security-token", token);
            client.send(ask.bytes(&signer)).await;
            assert_eq!(client.read(false).await.status, status, "{method}");
        }

        set(&world, &[("policy", POLICY)]);
        let revoked = ask_as(&world, "alice-key", Ask::new("GET", "/bucket/k")).await;
        assert_eq!(revoked.error(), (403, "InvalidAccessKeyId".to_owned()), "the key was made inactive");
    });
}

#[test]
fn no_policy_grants_the_namespace_of_a_bucket_or_denies_it_to_the_root_user() {
    const ALICE: &str = "user alice\nsecret test-secret\nas-of 1\nallow\naction s3:*\nresource *\n";
    const METHODS: [&str; 3] = ["GET", "PUT", "DELETE"];
    with_server(async |world: World| {
        world.memory.0.borrow_mut().buckets.insert(".openlake.key.alice-key".to_owned(), 9);
        set(&world, &[("signer", ALICE), ("policy", "allow\nwho *\naction s3:*\nresource *\n")]);
        for method in METHODS {
            let answer = ask_as(&world, "alice-key", Ask::new(method, "/bucket?namespace")).await;
            assert_eq!(answer.error(), (403, "AccessDenied".to_owned()), "{method}");
        }
        set(&world, &[("policy", "deny\nwho *\naction s3:*\nresource *\n")]);
        for method in METHODS {
            let answer = world.ask(Ask::new(method, "/bucket?namespace")).await;
            assert_eq!(answer.status, 200, "{method} {}", answer.text());
        }
    });
}
