//! Decisions of policies in the format that the control plane stores.

use openlake_policy::{AccessRequest, ConditionContext, LEGACY_NAME, PolicyDecision, Principal, Record};
use proptest::collection::vec;
use proptest::prelude::*;

/// ConditionContext by name.
struct Known(&'static [(&'static str, &'static str)]);

impl ConditionContext for Known {
    fn values(&self, key: &str) -> Vec<String> {
        let of_key = self.0.iter().filter(|(name, _)| *name == key);
        of_key.map(|(_, value)| (*value).to_owned()).collect()
    }
}

const NOTHING: Known = Known(&[]);

fn evaluate(text: &str, principal: Principal<'_>, (action, resource): (&str, &str), context: &Known) -> PolicyDecision {
    Record::decode(text).expect("a record").policy.evaluate(&AccessRequest {
        principal,
        action,
        resource: &format!("arn:aws:s3:::{resource}"),
        context,
    })
}

#[test]
fn an_explicit_deny_wins_in_any_position() {
    const ALLOW: &str = "allow\nwho *\naction s3:*\nresource arn:aws:s3:::b/*\n";
    const DENY: &str = "deny\nwho *\naction s3:getobject\nresource arn:aws:s3:::b/private/*\n";
    for text in [[ALLOW, DENY].concat(), [DENY, ALLOW].concat()] {
        for (action, resource, expected) in [
            ("s3:getobject", "b/open", PolicyDecision::Allow),
            ("s3:getobject", "b/private/x", PolicyDecision::ExplicitDeny),
            ("s3:putobject", "b/private/x", PolicyDecision::Allow),
            ("s3:listbucket", "b", PolicyDecision::ImplicitDeny),
        ] {
            assert_eq!(
                evaluate(&text, Principal::Anonymous, (action, resource), &NOTHING),
                expected,
                "{action} {resource}"
            );
        }
    }
}

#[test]
fn principals_match_by_unique_id_or_else_by_legacy_name() {
    const BINDINGS: &str = "bound AIDA1 arn user ann\nbound AROA1 arn role ci\nbound AROA2:job arn role etl/job\n";
    const ALLOW: &str = "allow\nwho user ann\nwho role ci\nwho role etl/job\naction *\nresource *\n";
    let (ann, bea) = (Principal::User("ann"), Principal::User("bea"));
    for (header, principal, context, is_allowed) in [
        (BINDINGS, bea, Known(&[("aws:userid", "AIDA1")]), true),
        (BINDINGS, ann, Known(&[("aws:userid", "AIDA12")]), false),
        (BINDINGS, Principal::Role("ci"), Known(&[("aws:userid", "AROA1:any")]), true),
        (BINDINGS, Principal::Role("etl"), Known(&[("aws:userid", "AROA2:job")]), true),
        (BINDINGS, Principal::Role("etl"), Known(&[("aws:userid", "AROA2:job2")]), false),
        ("", ann, NOTHING, true),
        ("", bea, Known(&[(LEGACY_NAME, "ann")]), true),
        ("", ann, Known(&[(LEGACY_NAME, "")]), false),
    ] {
        let decision = evaluate(&[header, ALLOW].concat(), principal, ("s3:getobject", "b/k"), &context);
        assert_eq!(decision == PolicyDecision::Allow, is_allowed, "{principal} {:?}", context.0);
    }
}

#[test]
fn only_a_deny_covers_the_recreated_user_of_a_resource() {
    const RECREATED: Known = Known(&[("aws:userid", "AIDA2"), ("aws:principaltag/openlake.dev/namespace", "team")]);
    const UNMANAGED: Known = Known(&[("aws:userid", "AIDA2")]);
    for (statement, name, context, expected) in [
        ("deny\nwho", "team.job", RECREATED, PolicyDecision::ExplicitDeny),
        ("deny\nwho", "team.other", RECREATED, PolicyDecision::ImplicitDeny),
        ("deny\nwho", "team.job", UNMANAGED, PolicyDecision::ImplicitDeny),
        ("deny\nwho-not", "team.job", RECREATED, PolicyDecision::ExplicitDeny),
        ("allow\nwho", "team.job", RECREATED, PolicyDecision::ImplicitDeny),
    ] {
        let text = format!("bound AIDA1 arn user team.job\n{statement} user team.job\naction *\nresource *\n");
        let decision = evaluate(&text, Principal::User(name), ("s3:getobject", "b/k"), &context);
        assert_eq!(decision, expected, "{statement} {name}");
    }
}

/// Statements over so few names that many are about the same request.
const STATEMENT: &str = "(allow|deny)\n(who(-not)? (\\*|root|user a|role a)\n)?action(-not)? s3:(\\*|get\\*|getobject|putobject)\n\
                         resource(-not)? (\\*|arn:aws:s3:::[ab*?]{1,2}(/[ab*?]{0,2})?)\n(if String(Not)?Like aws:referer\nis [ab*]\n)?";

proptest! {
    #[test]
    fn a_deny_wins_among_any_statements_in_any_order(
        statements in vec(STATEMENT, 0..8),
        who in "anonymous|root|user a|user b|role a",
        action in "s3:(get|put)object",
        resource in "[ab]{1,2}/[ab]{1,2}",
        cut in 0..8usize,
    ) {
        let principal = Principal::parse(&who);
        let of = |statements: &[String]| evaluate(&statements.concat(), principal, (&action, &resource), &Known(&[("aws:referer", "a")]));
        let alone: Vec<PolicyDecision> = statements.chunks(1).map(of).collect();
        let expected = [PolicyDecision::ExplicitDeny, PolicyDecision::Allow].into_iter().find(|decision| alone.contains(decision));
        prop_assert_eq!(of(&statements), expected.unwrap_or(PolicyDecision::ImplicitDeny));
        // The same if some are of the user and the others of the bucket.
        let (own, of_bucket) = statements.split_at(cut.min(statements.len()));
        prop_assert_eq!(of(of_bucket).and(of(own)), of(&statements));
        let deny = format!("deny\naction {action}\nresource arn:aws:s3:::{resource}\n");
        prop_assert_eq!(of(&[own, &[deny], of_bucket].concat()), PolicyDecision::ExplicitDeny);
    }
}

#[test]
fn principals() {
    let (alice, bob) = (Principal::User("alice"), Principal::User("bob"));
    let statement = |who: &str, effect: &str| format!("{effect}\n{who}\naction s3:getobject\nresource *\n");
    for (who, allowed, denied) in [
        (
            "who *",
            vec![Principal::Anonymous, Principal::Root, alice, bob],
            vec![Principal::Anonymous, Principal::Root, alice],
        ),
        (
            "who root",
            vec![Principal::Root],
            vec![Principal::Root, alice, Principal::Role("alice")],
        ),
        ("who user alice", vec![alice], vec![alice]),
        ("who role alice", vec![Principal::Role("alice")], vec![Principal::Role("alice")]),
        (
            "who-not user alice",
            vec![Principal::Anonymous, Principal::Root, bob],
            vec![Principal::Anonymous, bob],
        ),
        ("who-not root", vec![alice], vec![alice, Principal::Anonymous]),
    ] {
        for (effect, meant, decision) in [
            ("allow", allowed, PolicyDecision::Allow),
            ("deny", denied, PolicyDecision::ExplicitDeny),
        ] {
            for principal in [Principal::Anonymous, Principal::Root, alice, bob, Principal::Role("alice")] {
                let found = evaluate(&statement(who, effect), principal, ("s3:getobject", "b/k"), &NOTHING);
                if meant.contains(&principal) {
                    assert_eq!(found, decision, "{effect} {who} {principal:?}");
                }
            }
        }
    }
    let text = statement("who user alice", "deny");
    assert_eq!(
        evaluate(&text, bob, ("s3:getobject", "b/k"), &NOTHING),
        PolicyDecision::ImplicitDeny
    );
    assert_eq!(
        evaluate(
            &statement("who root", "deny"),
            Principal::Anonymous,
            ("s3:getobject", "b/k"),
            &NOTHING
        ),
        PolicyDecision::ImplicitDeny
    );
}

#[test]
fn what_is_not_named_and_values_with_ends_of_lines() {
    let text = "source ignored\nallow\naction-not s3:delete*\nresource-not arn:aws:s3:::b/private/*\n";
    for (action, resource, expected) in [
        ("s3:getobject", "b/k", PolicyDecision::Allow),
        ("s3:deleteobject", "b/k", PolicyDecision::ImplicitDeny),
        ("s3:getobject", "b/private/k", PolicyDecision::ImplicitDeny),
    ] {
        assert_eq!(
            evaluate(text, Principal::User("a"), (action, resource), &NOTHING),
            expected,
            "{action} {resource}"
        );
    }
    let text = "allow\naction *\nresource arn:aws:s3:::b/a%0Ab%250A\n";
    assert_eq!(
        evaluate(text, Principal::Root, ("s3:getobject", "b/a\nb%0A"), &NOTHING),
        PolicyDecision::Allow
    );
    // A statement that names no action or resource is about nothing.
    assert_eq!(
        evaluate("allow\nresource *\n", Principal::Root, ("s3:getobject", "b/k"), &NOTHING),
        PolicyDecision::ImplicitDeny
    );
}

#[test]
fn settled_keys_neither_block_an_allow_nor_trigger_a_deny() {
    /// A request that continues what another one began.
    struct Later;
    impl ConditionContext for Later {
        fn values(&self, _key: &str) -> Vec<String> {
            Vec::new()
        }
        fn is_settled(&self, key: &str) -> bool {
            key == "s3:x-amz-storage-class"
        }
    }
    for (condition, allowed, denied) in [
        ("if StringEquals s3:x-amz-storage-class\nis STANDARD", true, false),
        ("if Null s3:x-amz-storage-class\nis true", true, false),
        ("if Null s3:x-amz-acl\nis true", true, true),
        (
            "if Null s3:x-amz-storage-class\nis true\nif Null s3:x-amz-acl\nis false",
            false,
            false,
        ),
    ] {
        for (effect, expected) in [("allow", allowed), ("deny", denied)] {
            let text = format!("{effect}\nwho *\naction *\nresource *\n{condition}\n");
            let decision = Record::decode(&text).expect("a record").policy.evaluate(&AccessRequest {
                principal: Principal::Anonymous,
                action: "s3:putobject",
                resource: "arn:aws:s3:::b/k",
                context: &Later,
            });
            assert_eq!(decision != PolicyDecision::ImplicitDeny, expected, "{text}");
        }
    }
}

#[test]
fn conditions() {
    let context = Known(&[
        ("aws:sourceip", "10.1.2.3"),
        ("aws:securetransport", "false"),
        ("aws:useragent", "aws-cli/2"),
        ("aws:currenttime", "2026-12-23T12:00:00Z"),
        ("aws:epochtime", "1798027200"),
        ("s3:max-keys", "100"),
        ("s3:requestobjecttagkeys", "team"),
        ("s3:requestobjecttagkeys", "cost"),
        ("s3:requestobjecttag/Team", "vision"),
        ("aws:principalarn", "arn:aws:iam::123:user/a:role/bob"),
    ]);
    for (condition, expected) in [
        ("if IpAddress aws:SourceIp\nis 192.168.0.0/16\nis 10.0.0.0/8", true),
        ("if IpAddress aws:SourceIp\nis 192.168.0.0/16", false),
        ("if NotIpAddress aws:SourceIp\nis 192.168.0.0/16", true),
        ("if NotIpAddress aws:SourceIp\nis 192.168.0.0/16\nis 10.0.0.0/8", false),
        ("if Bool aws:SecureTransport\nis false", true),
        ("if Bool aws:SecureTransport\nis true", false),
        ("if StringEquals aws:UserAgent\nis aws-cli/*", false),
        ("if StringLike aws:UserAgent\nis aws-cli/*", true),
        ("if StringNotLike aws:UserAgent\nis aws-cli/*", false),
        ("if StringEqualsIgnoreCase aws:UserAgent\nis AWS-CLI/2", true),
        ("if StringEquals aws:Referer\nis x", false),
        ("if StringNotEquals aws:Referer\nis x", true),
        ("if StringEqualsIfExists aws:Referer\nis x", true),
        ("if Null aws:Referer\nis true", true),
        ("if Null aws:Referer\nis false", false),
        ("if Null aws:UserAgent\nis false", true),
        ("if DateLessThan aws:CurrentTime\nis 2027-01-01T00:00:00Z", true),
        ("if DateGreaterThan aws:CurrentTime\nis 2027-01-01", false),
        ("if DateLessThanEquals aws:EpochTime\nis 2026-12-23T12:00:00Z", true),
        ("if DateEquals aws:CurrentTime\nis 1798027200", true),
        ("if NumericLessThanEquals s3:max-keys\nis 100", true),
        ("if NumericLessThan s3:max-keys\nis 100", false),
        ("if NumericNotEquals s3:max-keys\nis 100", false),
        ("if NumericLessThan s3:max-keys\nis many", false),
        ("if ForAnyValue:StringEquals s3:RequestObjectTagKeys\nis team", true),
        ("if ForAllValues:StringEquals s3:RequestObjectTagKeys\nis team", false),
        ("if ForAllValues:StringEquals s3:RequestObjectTagKeys\nis team\nis cost", true),
        ("if ForAllValues:StringEquals aws:TagKeys\nis team", true),
        ("if ForAnyValue:StringEquals aws:TagKeys\nis team", false),
        ("if ForAnyValue:StringNotEquals s3:RequestObjectTagKeys\nis team", true),
        ("if StringEquals s3:RequestObjectTag/Team\nis vision", true),
        ("if StringEquals s3:RequestObjectTag/team\nis vision", false),
        (
            "if StringEquals aws:UserAgent\nis aws-cli/2\nif Bool aws:SecureTransport\nis true",
            false,
        ),
        ("if ArnLike aws:PrincipalArn\nis arn:aws:iam::*:user/*/bob", true),
        ("if ArnEquals aws:PrincipalArn\nis arn:*:iam::123:*", true),
        // `*` does not match past the next colon.
        ("if ArnLike aws:PrincipalArn\nis arn:aws:iam::*:role/bob", false),
        ("if StringLike aws:PrincipalArn\nis arn:aws:iam::*:role/bob", true),
        ("if ArnNotLike aws:PrincipalArn\nis arn:aws:iam::*:role/bob", true),
        (
            "if ArnLike aws:PrincipalArn\nis arn:aws:iam::123:user/a:role/${aws:username, 'bob'}",
            true,
        ),
    ] {
        let text = format!("allow\naction *\nresource *\n{condition}\n");
        let decision = evaluate(&text, Principal::Anonymous, ("s3:getobject", "b/k"), &context);
        assert_eq!(decision == PolicyDecision::Allow, expected, "{condition}");
    }
}

#[test]
fn a_record_appended_to_another_is_refused() {
    const POLICY: &str = "allow\nwho *\naction s3:deleteobject\nresource *\nif StringEquals aws:PrincipalTag/team\nis a\n";
    for rest in [
        "as-of 1\nuser bob\ntag team\nis b\n",
        "\nis b\n",
        "resource *\nis b\n",
        "who nobody\n",
        "action-not s3:getobject\n",
        "if Invented aws:UserAgent\nis x\n",
        "allow all\n",
    ] {
        assert!(Record::decode(&[POLICY, rest].concat()).is_err(), "{rest}");
    }
    let text = ["secret s\ntag allow\nis a\u{2028}deny\n", POLICY].concat();
    let record = Record::decode(&text).expect("a record");
    assert_eq!(record.header, [("secret", "s"), ("tag", "allow"), ("is", "a\u{2028}deny")]);
    assert_eq!(record.encoded_statements, POLICY);
}

#[test]
fn spellings_of_a_value_do_not_change_the_decision() {
    const KMS: &str = "s3:x-amz-server-side-encryption-aws-kms-key-id";
    const ARN: &str = "arn:aws:kms:here:1:key/team-b";
    for (key, of_policy, of_request, expected) in [
        (KMS, "team-b", ARN, true),
        (KMS, "alias/team-b", ARN, true),
        (KMS, "arn:aws:kms:there:2:alias/team-*", ARN, true),
        (KMS, "arn:aws:kms:here:*", ARN, true),
        (KMS, "a*", ARN, false),
        (KMS, "arn:aws:kms:here:1:key/team-a", ARN, false),
        ("s3:x-amz-copy-source", "/b/secret/*", "b/secret/k", true),
        ("s3:x-amz-copy-source", "b/my%2520dir/*", "b/my dir/k", true),
        ("s3:x-amz-copy-source", "b/100%25/*", "b/100%/k", true),
        ("s3:x-amz-copy-source", "b/%252A", "b/k", false),
        ("s3:if-match", "\"ab12\"", "AB12", true),
        ("s3:if-match", "ab12", "\"ab13\"", false),
        ("s3:x-amz-grant-read", "uri=g, id=\"o\"", "id = o,uri=\"g\",id=o", true),
        ("s3:x-amz-grant-read", "id=o", "id=o,uri=g", false),
        ("s3:prefix", "", "", true),
        ("s3:prefix", "home/*", "", false),
    ] {
        let text = format!("allow\naction *\nresource *\nif StringLike {key}\nis {of_policy}\n");
        let decision = Record::decode(&text).expect("a record").policy.evaluate(&AccessRequest {
            principal: Principal::Anonymous,
            action: "s3:putobject",
            resource: "arn:aws:s3:::b/k",
            context: &vec![(key.to_owned(), of_request.to_owned())],
        });
        assert_eq!(decision == PolicyDecision::Allow, expected, "{of_policy} {of_request}");
    }
}
