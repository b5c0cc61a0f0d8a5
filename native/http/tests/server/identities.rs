//! Users, roles and temporary credentials: what is reported about them, and their condition keys.

use crate::client::{Answer, Ask, Client, SECRET_KEY, hex};
use crate::world::{World, with_server};
use openlake_checksum::base64::encode as base64;
use openlake_checksum::sha256::hmac;

const GET_ALL: &str = "allow\naction s3:get*\nresource *\n";

/// Sets the text of all signer records, and the policy of all buckets.
pub fn set(world: &World, signer: &str, policy: &str) {
    let mut state = world.memory.0.borrow_mut();
    let leaked = |text: &str| -> &'static str { Box::leak(text.to_owned().into_boxed_str()) };
    let settings = [("signer", leaked(signer)), ("policy", leaked(policy))];
    state.access = (
        state.access.0 + 1,
        settings.into_iter().filter(|(_, text)| !text.is_empty()).collect(),
    );
}

/// The bytes of a request with a session token of this content.
pub fn in_session(client: &Client, about: &str, ask: Ask) -> Vec<u8> {
    let text = format!("{about}key ASIAX\nuntil 9999999999\n");
    let session_key = hmac(SECRET_KEY.as_bytes(), b"openlake session");
    let token = format!("{}.{}", base64(text.as_bytes()), hex(&hmac(&session_key, text.as_bytes())));
    let secret = hex(&hmac(&session_key, b"secret ASIAX"))[..40].to_owned();
    let signer = client.signer().of("ASIAX", &secret);
    ask.header("x-amz-security-token", &token).bytes(&signer)
}

/// The response to it.
pub async fn ask_in_session(world: &World, about: &str, ask: Ask) -> Answer {
    let mut client = world.client().await;
    client.send(in_session(&client, about, ask)).await;
    client.read(false).await
}

#[test]
fn sessions_end_with_their_role_also_if_another_one_gets_its_name() {
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
        let get = async |about| ask_in_session(&world, about, Ask::new("GET", "/bucket/k")).await.status;
        set(&world, &format!("role ci\nid AROA1\npath /\n{GET_ALL}"), "");
        assert_eq!(get("record role.ci\nid AROA1\n").await, 200);
        assert_eq!(get("record role.ci\n").await, 200, "a token of a release without ids");
        set(&world, &format!("role ci\nid AROA2\npath /\n{GET_ALL}"), "");
        assert_eq!(get("record role.ci\nid AROA1\n").await, 400, "the token is of nobody");
        assert_eq!(get("record role.ci\nid AROA2\n").await, 200);
        set(&world, &format!("role ci\n{GET_ALL}"), "");
        assert_eq!(get("record role.ci\nid AROA1\n").await, 200, "a record of a release without ids");
    });
}

#[test]
fn a_role_session_ends_with_the_user_who_began_it() {
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
        let get = async |about| ask_in_session(&world, about, Ask::new("GET", "/bucket/k")).await.status;
        set(
            &world,
            &format!("role ci\nid AROA1\npath /\nended AIDA0\nended AIDA1\n{GET_ALL}"),
            "",
        );
        assert_eq!(get("record role.ci\nid AROA1\nsource AIDA1\n").await, 400);
        assert_eq!(get("record role.ci\nid AROA1\nsource AIDA2\n").await, 200);
        assert_eq!(get("record role.ci\nid AROA1\n").await, 200, "no user began it");
    });
}

#[test]
fn the_root_user_can_have_temporary_credentials() {
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        let answer = ask_in_session(&world, "record root\n", Ask::new("GET", "/bucket/k")).await;
        assert_eq!((answer.status, answer.text().as_str()), (200, "content"));
        assert_eq!(ask_in_session(&world, "record root\n", Ask::new("GET", "/")).await.status, 200);
        assert_eq!(
            world.control.asked.borrow().last().map(|asked| asked.principal.clone()),
            Some("root".to_owned())
        );
    });
}

#[test]
fn an_error_names_caller_and_permission_and_reveals_no_contents() {
    const ROLE: &str = "role ci\nid AROA1\npath /build/\nallow\naction s3:getobject\nresource arn:aws:s3:::bucket/*\n\
                        deny\naction s3:deleteobject\nresource *\n";
    const POLICY: &str = "deny\nwho *\naction s3:getobject\nresource arn:aws:s3:::bucket/secret\n";
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/k").body(b"content")).await;
        world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
        set(&world, ROLE, POLICY);
        for (method, target, expected) in [
            (
                "PUT",
                "/bucket/k",
                "s3:PutObject on resource: \"arn:aws:s3:::bucket/k\" because no identity-based policy allows the s3:PutObject action",
            ),
            (
                "PUT",
                "/bucket/none",
                "s3:PutObject on resource: \"arn:aws:s3:::bucket/none\" because no identity-based policy allows the s3:PutObject action",
            ),
            (
                "DELETE",
                "/bucket/k",
                "s3:DeleteObject on resource: \"arn:aws:s3:::bucket/k\" with an explicit deny in an identity-based policy",
            ),
            (
                "GET",
                "/bucket/secret",
                "s3:GetObject on resource: \"arn:aws:s3:::bucket/secret\" with an explicit deny in a resource-based policy",
            ),
            (
                "GET",
                "/bucket/none",
                "s3:ListBucket on resource: \"arn:aws:s3:::bucket\" because no identity-based policy allows the s3:ListBucket action",
            ),
        ] {
            let about = "record role.ci\nid AROA1\nname today\n";
            let answer = ask_in_session(&world, about, Ask::new(method, target)).await;
            assert_eq!(answer.error(), (403, "AccessDenied".to_owned()), "{method} {target}");
            let who = "User: arn:aws:sts::123456789012:assumed-role/ci/today is not authorized to perform: ";
            let text = answer.text().replace("&quot;", "\"");
            assert!(
                text.contains(&format!("<Message>{who}{expected}</Message>")),
                "{method} {target}: {text}"
            );
        }
    });
}

#[test]
fn conditions_can_ask_who_it_is() {
    const ROLE: &str = "role ci\nid AROA1\npath /build/\ntag team\nis vision\ntag note\nis \n";
    with_server(async |world: World| {
        world.ask(Ask::new("PUT", "/bucket/vision").body(b"content")).await;
        world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
        for (condition, expected) in [
            ("if ArnEquals aws:PrincipalArn\nis arn:aws:iam::123456789012:role/build/ci\n", 200),
            ("if StringEquals aws:PrincipalAccount\nis 123456789012\n", 200),
            ("if StringEquals aws:ResourceAccount\nis 123456789012\n", 200),
            ("if StringEquals aws:userid\nis AROA1:today\n", 200),
            ("if StringEquals aws:PrincipalTag/Team\nis vision\n", 200),
            ("if StringEquals aws:PrincipalTag/team\nis speech\n", 403),
            ("if Null aws:PrincipalTag/none\nis true\n", 200),
            ("if Null aws:PrincipalTag/note\nis true\n", 403),
            ("if NumericLessThan s3:signatureAge\nis 600000\n", 200),
            ("if NumericGreaterThan s3:signatureAge\nis 600000\n", 403),
            ("if Bool aws:ViaAWSService\nis false\n", 200),
        ] {
            let allow = "allow\naction s3:getobject\nresource arn:aws:s3:::bucket/${aws:PrincipalTag/team}\n";
            set(&world, &format!("{ROLE}{allow}{condition}"), "");
            let answer = ask_in_session(&world, "record role.ci\nid AROA1\nname today\n", Ask::new("GET", "/bucket/vision")).await;
            assert_eq!(answer.status, expected, "{condition}");
        }
        // The terms that the control plane authorizes by.
        let form = Ask::new("POST", "/")
            .header("content-type", "application/x-www-form-urlencoded")
            .body(b"Action=GetUser");
        let mut client = world.client().await;
        let signer = client.signer().for_service("iam", SECRET_KEY);
        client.send(form.bytes(&signer)).await;
        assert_eq!(client.read(false).await.status, 200);
    });
}

#[test]
fn errors_of_iam_have_the_form_of_iam() {
    with_server(async |world: World| {
        let form = || {
            let ask = Ask::new("POST", "/").header("content-type", "application/x-www-form-urlencoded; charset=utf-8");
            ask.body(b"Action=GetUser&Version=2010-05-08")
        };
        let by_url = || Ask::new("GET", "/?Action=GetUser&Version=2010-05-08");
        for ask in [form, by_url] {
            for (access_key, secret_key, service, expected) in [
                ("AKIANOBODY", SECRET_KEY, "iam", (403, "InvalidClientTokenId")),
                (crate::client::ACCESS_KEY, "wrong", "sts", (403, "SignatureDoesNotMatch")),
                (crate::client::ACCESS_KEY, SECRET_KEY, "ec2", (400, "SignatureDoesNotMatch")),
                (crate::client::ACCESS_KEY, SECRET_KEY, "iam", (200, "")),
            ] {
                let mut client = world.client().await;
                let mut signer = client.signer().for_service(service, secret_key);
                signer.access_key = access_key;
                client.send(ask().bytes(&signer)).await;
                let answer = client.read(false).await;
                assert_eq!(answer.status, expected.0, "{service}: {}", answer.text());
                if expected.0 != 200 {
                    let namespace = if service == "sts" { "https://sts." } else { "https://iam." };
                    let text = answer.text();
                    assert!(text.contains(&format!("<ErrorResponse xmlns=\"{namespace}")), "{text}");
                    assert!(text.contains(&format!("<Type>Sender</Type><Code>{}</Code>", expected.1)), "{text}");
                    assert!(answer.header("x-amzn-requestid").is_some());
                }
            }
        }
        let mut client = world.client().await;
        let mut signer = client.signer().for_service("iam", SECRET_KEY);
        signer.timestamp = "20000101T000000Z".to_owned();
        client.send(form().bytes(&signer)).await;
        let text = client.read(false).await.text();
        assert!(
            text.contains("<Message>Signature expired: 20000101T000000Z is now earlier than "),
            "{text}"
        );
    });
}

#[test]
fn the_use_of_a_role_is_reported_once_an_hour() {
    with_server(async |world: World| {
        world.memory.0.borrow_mut().buckets.insert(".openlake.role.ci".to_owned(), 10);
        set(&world, &format!("role ci\nid AROA1\npath /\n{GET_ALL}"), "");
        for _ in 0..3 {
            ask_in_session(&world, "record role.ci\n", Ask::new("GET", "/bucket/k")).await;
        }
        let uses = world.control.uses.borrow();
        // There are two if the hour changes during the test.
        assert!((1..=2).contains(&uses.len()), "{uses:?}");
        assert_eq!((uses[0].who.as_str(), uses[0].service.as_str()), ("AROA1", "s3"));
        assert!(uses[0].at_seconds > 0);
    });
}
