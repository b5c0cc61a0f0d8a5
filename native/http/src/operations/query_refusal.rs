//! Errors of IAM and STS requests that fail before they reach the control plane. They use the format and codes of AWS's query APIs, which
//! clients require.

use crate::auth::credential::ALGORITHM;
use crate::auth::keys::QUERY_SERVICES;
use crate::errors::{Failure, code};
use crate::message::encoding::base64;
use crate::message::head::Head;
use crate::message::reply::{Content, Reply, escaped};
use crate::message::uri::{Query, split_target};
use crate::state::settings::Settings;
use openlake_checksum::sha256;
use openlake_io::http_date::{basic, parse_basic, parse_http_date};

const INCOMPLETE: &str = "IncompleteSignature";
const NO_MATCH: &str = "SignatureDoesNotMatch";
const MISSING: &str = "MissingAuthenticationToken";
/// The validity of a signature, and the maximum clock skew.
const MINUTES: u64 = 15;

/// Status, code and message.
type ErrorContent = (u16, &'static str, String);

/// The reply to a request of a query API that failed.
pub(crate) fn query_refusal<R>(settings: &Settings, failure: &Failure, head: &Head<'_>, request_id: &str, now_seconds: u64) -> Reply<R> {
    let error = settings.error_content(failure);
    let (status, code, message) = fault_of_signature(head, now_seconds).unwrap_or_else(|| match failure.code {
        code::InvalidAccessKeyId | code::InvalidToken => (
            403,
            "InvalidClientTokenId",
            "The security token included in the request is invalid.".to_owned(),
        ),
        code::ExpiredToken => (
            403,
            failure.code,
            "The security token included in the request is expired".to_owned(),
        ),
        code::SignatureDoesNotMatch => {
            let message = "The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key \
                           and signing method. Consult the service documentation for details.";
            (403, NO_MATCH, message.to_owned())
        }
        code::SlowDown => (error.status, code::ServiceUnavailable, error.message.to_owned()),
        _ => (error.status, failure.code, error.message.to_owned()),
    });
    let is_sts = head.header("authorization").unwrap_or(head.target).contains("sts");
    let namespace = if is_sts {
        "sts.amazonaws.com/doc/2011-06-15"
    } else {
        "iam.amazonaws.com/doc/2010-05-08"
    };
    let side = if status < 500 { "Sender" } else { "Receiver" };
    let message = escaped(&message);
    let document = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<ErrorResponse xmlns=\"https://{namespace}/\"><Error><Type>{side}</Type>\
         <Code>{code}</Code><Message>{message}</Message></Error><RequestId>{request_id}</RequestId></ErrorResponse>"
    );
    let mut reply = error.reply(failure);
    reply.status = status;
    reply.header("content-type", "text/xml");
    reply.header("x-amzn-requestid", request_id);
    reply.with(Content::Bytes(document.into()))
}

/// The first error in the format or time of a signature, in the order of AWS's checks.
fn fault_of_signature(head: &Head<'_>, now_seconds: u64) -> Option<ErrorContent> {
    let (_, query) = split_target(head.target).ok()?;
    let query = Query::parse(query).ok()?;
    let incomplete = |message: String| Some((400, INCOMPLETE, message));
    let missing = || Some((403, MISSING, "Request is missing Authentication Token".to_owned()));
    let is_presigned = ["x-amz-signature", "x-amz-credential"]
        .iter()
        .any(|name| query.get_any_case(name).is_some());
    let authorization = head.header("authorization").unwrap_or_default();
    if is_presigned {
        match query.get_any_case("x-amz-algorithm") {
            None => return missing(),
            Some(ALGORITHM) => {}
            Some(_) => return Some((403, MISSING, "Missing Authentication Token".to_owned())),
        }
        let needed = ["X-Amz-Credential", "X-Amz-Date", "X-Amz-SignedHeaders", "X-Amz-Signature"];
        if let Some(name) = needed.into_iter().find(|name| query.get_any_case(name).is_none()) {
            return incomplete(format!(
                "AWS query-string parameters must include '{name}'. Re-examine the query-string parameters."
            ));
        }
    } else if authorization.is_empty() {
        return missing();
    }
    let hash = || {
        let hash = base64(&sha256::digest(authorization.as_bytes()));
        format!("(Hashed with SHA-256 and encoded with Base64) Authorization={hash}")
    };
    let date = match query.get_any_case("x-amz-date").filter(|_| is_presigned) {
        Some(date) => date,
        None => {
            let dates = ["x-amz-date", "date"].into_iter().filter_map(|name| head.header(name));
            let Some(date) = dates.into_iter().find(|date| !date.is_empty()) else {
                return incomplete(format!(
                    "Authorization header requires existence of either a 'X-Amz-Date' or a 'Date' header. {}",
                    hash()
                ));
            };
            date
        }
    };
    let Some(signed_seconds) = parse_basic(date).or_else(|| parse_http_date(date)) else {
        return incomplete(format!(
            "Date must be in ISO-8601 'basic format'. Got '{date}'. See http://en.wikipedia.org/wiki/ISO_8601"
        ));
    };
    if let Some(message) = wrong_time(signed_seconds, now_seconds) {
        return Some((403, NO_MATCH, message));
    }
    let (credential, signed_headers) = if is_presigned {
        (query.get_any_case("x-amz-credential")?, query.get_any_case("x-amz-signedheaders")?)
    } else {
        let Some(fields) = authorization.strip_prefix(ALGORITHM) else {
            return match authorization.starts_with("AWS ") {
                true => incomplete("AWS Signature Version 2 is not supported.".to_owned()),
                false => missing(),
            };
        };
        let fields: Vec<&str> = fields.split(',').map(str::trim).collect();
        if let Some(field) = fields.iter().find(|field| !field.contains('=')) {
            return incomplete(format!("Authorization component {field:?} is malformed."));
        }
        let value = |name: &str| fields.iter().find_map(|field| field.strip_prefix(name)?.strip_prefix('='));
        if let Some(name) = ["Credential", "SignedHeaders", "Signature"]
            .into_iter()
            .find(|name| value(name).is_none())
        {
            return incomplete(format!("Authorization header requires '{name}' parameter. {}", hash()));
        }
        (value("Credential")?, value("SignedHeaders")?)
    };
    fault_of_scope(credential, &basic(signed_seconds)).or_else(|| {
        let message = "'Host' or ':authority' must be a 'SignedHeader' in the AWS Authorization.";
        let is_signed = signed_headers.split(';').any(|name| name == "host");
        (!is_signed).then(|| (403, NO_MATCH, message.to_owned()))
    })
}

fn wrong_time(signed_seconds: u64, now_seconds: u64) -> Option<String> {
    let (signed, now, most) = (basic(signed_seconds), basic(now_seconds), MINUTES * 60);
    if signed_seconds > now_seconds + most {
        let latest = basic(now_seconds + most);
        return Some(format!(
            "Signature not yet current: {signed} is still later than {latest} ({now} + {MINUTES} min.)"
        ));
    }
    let earliest = now_seconds.saturating_sub(most);
    (signed_seconds < earliest).then(|| {
        format!(
            "Signature expired: {signed} is now earlier than {} ({now} - {MINUTES} min.)",
            basic(earliest)
        )
    })
}

/// `credential`: `KEY/YYYYMMDD/REGION/SERVICE/aws4_request`.
fn fault_of_scope(credential: &str, timestamp: &str) -> Option<ErrorContent> {
    let parts: Vec<&str> = credential.split('/').collect();
    let [_, date, _, service, terminal] = parts[..] else {
        let expected = "Credential must have exactly 5 slash-delimited elements, e.g. keyid/date/region/service/term";
        return Some((400, INCOMPLETE, format!("{expected}, got '{credential}'")));
    };
    if terminal != "aws4_request" {
        let message = "Credential should be scoped with a valid terminator: 'aws4_request'.";
        return Some((403, NO_MATCH, message.to_owned()));
    }
    if !QUERY_SERVICES.contains(&service) {
        let [own, _] = QUERY_SERVICES;
        return Some((400, NO_MATCH, format!("Credential should be scoped to correct service: '{own}'.")));
    }
    if timestamp.split('T').next() != Some(date) {
        let message = "Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP.";
        return Some((400, NO_MATCH, message.to_owned()));
    }
    None
}
