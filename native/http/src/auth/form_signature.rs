//! Verifies the signatures of POST uploads. The signed text is the base64 POST policy, which restricts what may be uploaded.
//!
//! ```text
//! version 4   x-amz-signature = HEX(HMAC-SHA256(signing key, policy)), with x-amz-algorithm, x-amz-credential, x-amz-date
//! version 2   signature = BASE64(HMAC-SHA1(secret key, policy)), with AWSAccessKeyId; boto3's default for other endpoints than Amazon's
//! ```
//!
//! Source: AWS, "Creating an HTML Form (Using AWS Signature Version 4)" and "HTML forms (AWS signature version 2)".

use crate::auth::constant_time::is_equal_in_constant_time;
use crate::auth::credential::{ALGORITHM, read_credential};
use crate::auth::keys::{Keys, SERVICE};
use crate::auth::verified::{Signature, SignaturePlace};
use crate::errors::{Failure, code};
use crate::message::encoding::{base64, hex};
use crate::message::fields::Fields;
use openlake_checksum::sha1;
use openlake_io::http_date::parse_basic;

const POLICY: &str = "policy";
/// The fields that a signature requires in addition to the policy.
const VERSION_4: [&str; 4] = ["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature"];
const VERSION_2: [&str; 2] = ["awsaccesskeyid", "signature"];
/// The maximum validity of a signing key, regardless of the policy's expiration.
const KEY_SECONDS: u64 = 7 * 24 * 3600;

/// The unverified access key of a form.
pub(crate) fn access_key_of_form<'f>(fields: &'f Fields<'_>) -> Option<&'f str> {
    let credential = fields.get(VERSION_4[1]).and_then(|text| read_credential(text, &[SERVICE]).ok());
    credential.map(|(key, _)| key).or(fields.get(VERSION_2[0]))
}

/// Checks the signature of a form. Returns the access key that signed it; `None`: the form is anonymous.
pub(crate) fn verify(fields: &Fields<'_>, keys: &Keys, now_seconds: u64) -> Result<Option<String>, Failure> {
    let has_any = |names: &[&str]| names.iter().any(|name| fields.get(name).is_some());
    if has_any(&["x-amz-security-token"]) && !keys.of_session {
        let message = "A session token can only be used with temporary credentials.";
        return Err(Failure::new(code::InvalidToken, message));
    }
    if !has_any(&VERSION_4) && !has_any(&VERSION_2) {
        return Ok(None);
    }
    let policy = required(fields, POLICY)?;
    let (access_key, expected, signature) = if has_any(&VERSION_2) {
        let [access_key, signature] = [required(fields, VERSION_2[0])?, required(fields, VERSION_2[1])?];
        let key = keys.get(access_key)?;
        (access_key, base64(&sha1::hmac(key.secret(), policy.as_bytes())), signature)
    } else {
        let (access_key, expected) = sign_version_4(fields, policy, keys, now_seconds)?;
        (access_key, expected, required(fields, VERSION_4[3])?)
    };
    if is_equal_in_constant_time(expected.as_bytes(), signature.as_bytes()) {
        return Ok(Some(access_key.to_owned()));
    }
    let bytes: Vec<String> = policy.bytes().map(|byte| format!("{byte:02x}")).collect();
    Err(Failure::plain(code::SignatureDoesNotMatch)
        .with_element("AWSAccessKeyId", access_key.to_owned())
        .with_element("StringToSign", policy.to_owned())
        .with_element("SignatureProvided", signature.to_owned())
        .with_element("StringToSignBytes", bytes.join(" ")))
}

/// Describes the signature of a verified form.
pub(crate) fn signature_of_form(fields: &Fields<'_>) -> Signature {
    let is_version_2 = fields.get(VERSION_2[0]).is_some();
    Signature {
        place: SignaturePlace::Form,
        is_version_2,
        covers_payload_hash: false,
        seconds: fields.get(VERSION_4[2]).filter(|_| !is_version_2).and_then(parse_basic),
    }
}

/// The access key, and the signature that its owner would have made.
fn sign_version_4<'f>(fields: &'f Fields<'_>, policy: &str, keys: &Keys, now_seconds: u64) -> Result<(&'f str, String), Failure> {
    let mut values = [""; VERSION_4.len()];
    for (value, name) in values.iter_mut().zip(VERSION_4) {
        *value = required(fields, name)?;
    }
    let [algorithm, credential, date, _] = values;
    if algorithm != ALGORITHM {
        let message = format!("Only {ALGORITHM} is supported");
        return Err(Failure::argument("X-Amz-Algorithm", algorithm, message));
    }
    let Some(signed_seconds) = parse_basic(date) else {
        let message = "X-Amz-Date must be formated via ISO8601 Long format";
        return Err(Failure::argument("X-Amz-Date", date, message));
    };
    let credential_scope = read_credential(credential, &[SERVICE]);
    let (access_key, (day, region, service)) =
        credential_scope.map_err(|message| Failure::argument("x-amz-credential", credential, message))?;
    if !date.starts_with(day) {
        let message = format!("Invalid credential date {day:?}. This date is not the same as X-Amz-Date: {date:?}.");
        return Err(Failure::argument("x-amz-credential", credential, message));
    }
    let key = keys.get(access_key)?;
    if signed_seconds + KEY_SECONDS < now_seconds {
        return Err(
            Failure::new(code::AccessDenied, "Invalid according to Policy: Policy expired.").with_element(
                "Detail",
                format!("The form was signed at {date}, and a signing key is valid for seven days."),
            ),
        );
    }
    Ok((
        access_key,
        hex(&keys.signing_key(key, day, region, service).sign(policy.as_bytes())),
    ))
}

fn required<'f>(fields: &'f Fields<'_>, name: &'static str) -> Result<&'f str, Failure> {
    fields.get(name).ok_or_else(|| missing(name))
}

/// The error for a required field that is missing before the file.
pub(crate) fn missing(name: &'static str) -> Failure {
    let message = format!("Bucket POST must contain a field named '{name}'.  If it is specified, please check the order of the fields.");
    Failure::argument(name, "", message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Identity, Tables};

    /// The policy of AWS's example, "Browser-Based Upload using HTTP POST", with the signature that it states.
    const POLICY_OF_AWS: &str = "eyAiZXhwaXJhdGlvbiI6ICIyMDE1LTEyLTMwVDEyOjAwOjAwLjAwMFoiLA0KICAiY29uZGl0aW9ucyI6IFsNCiAgICB7ImJ1Y2tldCI6ICJzaWd2NGV4YW1wbGVidWNrZXQifSwNCiAgICBbInN0YXJ0cy13aXRoIiwgIiRrZXkiLCAidXNlci91c2VyMS8iXSwNCiAgICB7ImFjbCI6ICJwdWJsaWMtcmVhZCJ9LA0KICAgIHsic3VjY2Vzc19hY3Rpb25fcmVkaXJlY3QiOiAiaHR0cDovL3NpZ3Y0ZXhhbXBsZWJ1Y2tldC5zMy5hbWF6b25hd3MuY29tL3N1Y2Nlc3NmdWxfdXBsb2FkLmh0bWwifSwNCiAgICBbInN0YXJ0cy13aXRoIiwgIiRDb250ZW50LVR5cGUiLCAiaW1hZ2UvIl0sDQogICAgeyJ4LWFtei1tZXRhLXV1aWQiOiAiMTQzNjUxMjM2NTEyNzQifSwNCiAgICB7IngtYW16LXNlcnZlci1zaWRlLWVuY3J5cHRpb24iOiAiQUVTMjU2In0sDQogICAgWyJzdGFydHMtd2l0aCIsICIkeC1hbXotbWV0YS10YWciLCAiIl0sDQoNCiAgICB7IngtYW16LWNyZWRlbnRpYWwiOiAiQUtJQUlPU0ZPRE5ON0VYQU1QTEUvMjAxNTEyMjkvdXMtZWFzdC0xL3MzL2F3czRfcmVxdWVzdCJ9LA0KICAgIHsieC1hbXotYWxnb3JpdGhtIjogIkFXUzQtSE1BQy1TSEEyNTYifSwNCiAgICB7IngtYW16LWRhdGUiOiAiMjAxNTEyMjlUMDAwMDAwWiIgfQ0KICBdDQp9";
    const SIGNED: [(&str, &str); 5] = [
        ("policy", POLICY_OF_AWS),
        ("x-amz-algorithm", "AWS4-HMAC-SHA256"),
        ("x-amz-credential", "AKIAIOSFODNN7EXAMPLE/20151229/us-east-1/s3/aws4_request"),
        ("x-amz-date", "20151229T000000Z"),
        (
            "x-amz-signature",
            "8afdbf4008c03f22c2cd3cdb72e4afbb1f6a588f3255ac628749a66d7f09699e",
        ),
    ];
    /// 2015-12-29T12:00:00Z
    const NOON: u64 = 1_451_390_400;

    fn evaluate(fields: &[(&str, &str)], now_seconds: u64) -> Result<Option<String>, (&'static str, String)> {
        let tables = Tables {
            identities: vec![Identity {
                access_key: "AKIAIOSFODNN7EXAMPLE".to_owned(),
                secret_key: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned(),
            }],
            ..Tables::default()
        };
        verify(&Fields::new(fields), &Keys::new(&tables), now_seconds).map_err(|failure| (failure.code, failure.message))
    }

    #[test]
    fn the_example_of_aws_is_accepted_for_seven_days() {
        assert_eq!(evaluate(&SIGNED, NOON), Ok(Some("AKIAIOSFODNN7EXAMPLE".to_owned())));
        assert!(evaluate(&SIGNED, NOON + 6 * 86_400).is_ok());
        let (code, message) = evaluate(&SIGNED, NOON + 7 * 86_400).unwrap_err();
        assert_eq!(
            (code, message.as_str()),
            ("AccessDenied", "Invalid according to Policy: Policy expired.")
        );
    }

    #[test]
    fn version_2_signs_the_same_policy() {
        let signature = base64(&sha1::hmac(b"wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", POLICY_OF_AWS.as_bytes()));
        let fields = |signature| {
            [
                ("policy", POLICY_OF_AWS),
                ("awsaccesskeyid", "AKIAIOSFODNN7EXAMPLE"),
                ("signature", signature),
            ]
        };
        assert!(evaluate(&fields(&signature), NOON).is_ok());
        assert_eq!(evaluate(&fields("AAAA"), NOON).unwrap_err().0, "SignatureDoesNotMatch");
    }

    #[test]
    fn a_form_needs_all_fields_of_its_signature() {
        for (name, _) in SIGNED {
            let others: Vec<(&str, &str)> = SIGNED.into_iter().filter(|(other, _)| *other != name).collect();
            let (code, message) = evaluate(&others, NOON).unwrap_err();
            assert_eq!(code, "InvalidArgument");
            assert!(message.contains(&format!("'{name}'")), "{message}");
        }
        assert_eq!(evaluate(&SIGNED[..1], NOON), Ok(None), "anonymous");
        for (name, value, code) in [
            ("policy", "e30=", "SignatureDoesNotMatch"),
            ("x-amz-signature", "", "SignatureDoesNotMatch"),
            ("x-amz-algorithm", "AWS4-HMAC-SHA512", "InvalidArgument"),
            ("x-amz-date", "2015", "InvalidArgument"),
            ("x-amz-credential", "KEY", "InvalidArgument"),
            ("x-amz-credential", "KEY/20151228/us-east-1/s3/aws4_request", "InvalidArgument"),
            ("x-amz-credential", "KEY/20151229/us-east-1/s3/aws4_request", "InvalidAccessKeyId"),
            ("x-amz-security-token", "token", "InvalidToken"),
        ] {
            let mut fields: Vec<(&str, &str)> = SIGNED.into_iter().filter(|(other, _)| *other != name).collect();
            fields.push((name, value));
            assert_eq!(evaluate(&fields, NOON).unwrap_err().0, code, "{name}: {value}");
        }
    }
}
