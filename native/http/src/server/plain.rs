//! The response to a plaintext request when TLS is required.

use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::operations::website::host;
use crate::state::settings::Settings;

/// Website visitors are redirected to HTTPS. S3 clients get an error that names the remedy: they do not follow such redirects, and their
/// request should not be sent in plaintext again.
pub(crate) fn ask_for_tls<R>(settings: &Settings, head: &Head<'_>) -> Result<Reply<R>, Failure> {
    let is_visit = matches!(head.method, "GET" | "HEAD") && settings.website(head).is_some();
    if !is_visit || !head.target.starts_with('/') {
        let message = "This server requires TLS. Use an endpoint URL that begins with https://.";
        return Err(Failure::new(code::InvalidRequest, message));
    }
    let mut reply = Reply::new(301);
    reply.header("location", &format!("https://{}{}", host(head), head.target));
    Ok(reply.with(Content::None))
}
