//! CORS: answers preflight requests, and adds the CORS headers to all other responses.

use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::message::uri::Address;
use crate::objects::Objects;
use crate::request::cross_origin::{CorsRequest, allow};
use crate::state::ServerState;
use crate::state::settings::Settings;
use bytes::Bytes;
use openlake_object::StoreError;

/// Caches must not give one page the answer that is meant for another one.
const VARY: (&str, &str) = ("vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
/// The setting with a bucket's rules.
const RULES: &str = "cors";
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];

/// Answers a preflight (`OPTIONS`). Browsers send it without a signature.
pub(crate) async fn preflight<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
) -> Result<Reply<O::Reader>, Failure> {
    let insufficient = |text: String| Failure::new(code::BadRequest, text);
    let origin = head
        .header("origin")
        .filter(|origin| !origin.is_empty())
        .ok_or_else(|| insufficient("Insufficient information. Origin request header needed.".to_owned()))?;
    let method = head.header("access-control-request-method").unwrap_or("null");
    if !METHODS.contains(&method) {
        return Err(insufficient(format!("Invalid Access-Control-Request-Method: {method}")));
    }
    let headers = head.header("access-control-request-headers").unwrap_or_default();
    if let Some(odd) = headers.split(',').find(|header| !is_name(header.trim())) {
        return Err(insufficient(format!(
            "Access-Control-Request-Headers \"{odd}\" contains invalid character."
        )));
    }
    let headers = headers.split(',').map(str::trim).filter(|header| !header.is_empty()).collect();
    let forbidden = |failure: Failure| failure.with_element("Method", method.to_owned());
    let refuse = |reason: &str| forbidden(Failure::new(code::AccessForbidden, format!("CORSResponse: {reason}")));
    let bucket = bucket_of(settings, head)?.ok_or_else(|| refuse("The request names no bucket."))?;
    let rules = match state.objects.bucket_setting(&bucket, RULES, true).await {
        Err(StoreError::NoSuchBucket) => return Err(refuse("Bucket not found")),
        rules => rules?.ok_or_else(|| refuse("CORS is not enabled for this bucket."))?,
    };
    let asked = CorsRequest { origin, method, headers };
    let allowed = allow(&rules, &asked).ok_or_else(|| forbidden(Failure::plain(code::AccessForbidden)))?;
    let mut reply = Reply::new(200);
    for (name, value) in allowed {
        reply.header(name, &value);
    }
    reply.header(VARY.0, VARY.1);
    Ok(reply.with(Content::Bytes(Bytes::new())))
}

/// Whether a text has only what names of headers are made of (RFC 9110 section 5.6.2).
pub(crate) fn is_name(text: &str) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte))
}

/// Adds what the browser must see before it shows a reply, also a failure, to the page that asked.
pub(crate) async fn add_cors_headers<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    outcome: Result<Reply<O::Reader>, Failure>,
) -> Result<Reply<O::Reader>, Failure> {
    let (Some(origin), Ok(Some(bucket))) = (head.header("origin"), bucket_of(settings, head)) else {
        return outcome;
    };
    // Asked after the operation, which learned of newer rules. Where they cannot be read, the browser shows nothing.
    let Ok(Some(rules)) = state.objects.bucket_setting(&bucket, RULES, false).await else {
        return outcome;
    };
    let asked = CorsRequest {
        origin,
        method: head.method,
        headers: Vec::new(),
    };
    let mut headers = allow(&rules, &asked).unwrap_or_default();
    headers.push((VARY.0, VARY.1.to_owned()));
    match outcome {
        Ok(mut reply) => {
            headers.iter().for_each(|(name, value)| reply.header(name, value));
            Ok(reply)
        }
        Err(mut failure) => {
            failure.headers.extend(headers);
            Err(failure)
        }
    }
}

fn bucket_of(settings: &Settings, head: &Head<'_>) -> Result<Option<String>, Failure> {
    Ok(Address::parse(&settings.path(head)?)?.bucket)
}
