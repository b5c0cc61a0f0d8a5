//! CORS for the web console, whose page comes from another port or host than the S3 endpoint.
//!
//! It bypasses the buckets' CORS rules, but grants no permission: the console signs its requests like any client, and browsers send no
//! cookies or client certificates, because credentials are never allowed.

use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::message::uri::name_of;
use crate::state::settings::Settings;
use bytes::Bytes;

/// Marks the console's requests. Other applications on its host remain subject to the buckets' rules.
const MARK: &str = "x-openlake-console";
const REQUESTED_HEADERS: &str = "access-control-request-headers";
/// The longest that Chromium caches a preflight response.
const MAX_AGE_SECONDS: u64 = 7200;

/// The request's origin, if the console sent the request.
pub(crate) fn console_origin<'h>(settings: &Settings, head: &'h Head<'_>) -> Option<&'h str> {
    let hosts = settings.tables.console_hosts.as_ref()?;
    let origin = head.header("origin")?;
    let is_marked = match head.method {
        "OPTIONS" => {
            let mut names = head.header(REQUESTED_HEADERS)?.split(',');
            names.any(|name| name.trim().eq_ignore_ascii_case(MARK))
        }
        _ => head.header(MARK).is_some() && (is_signed(head) || (head.method == "POST" && head.target == "/")),
    };
    if !is_marked || settings.website(head).is_some() {
        return None;
    }
    let host = name_of(origin.strip_prefix("https://").or(origin.strip_prefix("http://"))?);
    let is_known = hosts.contains(&host) || head.header("host").is_some_and(|own| name_of(own) == host);
    is_known.then_some(origin)
}

/// Other pages on the console's hosts can add the mark too. They must not read what a bucket grants anonymously to the browser's address.
/// The console's only unsigned request is AssumeRoleWithWebIdentity.
fn is_signed(head: &Head<'_>) -> bool {
    head.header("authorization")
        .is_some_and(|value| value.starts_with("AWS4-HMAC-SHA256 "))
}

/// Allows whatever the console's preflight request asks for. [`expose_to_console`] completes the reply.
pub(crate) fn console_preflight<R>(head: &Head<'_>) -> Reply<R> {
    let mut reply = Reply::new(200);
    reply.header("access-control-allow-methods", "GET, PUT, POST, DELETE, HEAD");
    // The wildcard would not cover `authorization`.
    reply.header("access-control-allow-headers", head.header(REQUESTED_HEADERS).unwrap_or_default());
    reply.number_header("access-control-max-age", MAX_AGE_SECONDS);
    reply.with(Content::Bytes(Bytes::new()))
}

/// Lets the console read a reply and all of its headers.
pub(crate) fn expose_to_console<R>(reply: &mut Reply<R>, origin: &str) {
    reply.header("access-control-allow-origin", origin);
    reply.header("access-control-expose-headers", "*");
    reply.header("vary", "Origin, Access-Control-Request-Headers, X-OpenLake-Console");
}
