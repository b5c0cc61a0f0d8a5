//! Declines the protocols with which a client connects its own queue pair to a server. The reply makes such a client fall back to HTTP.
//!
//! Their paths cannot collide with objects, because no bucket name begins with a period.

use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::uri::{path_style, split_target};
use crate::state::settings::Settings;

/// Instructs hipObject to fall back to HTTP.
pub(crate) const UNSUPPORTED: (&str, &str) = ("x-amz-rdma-protocol-status", "unsupported");
const PROTOCOL: (&str, &str) = ("x-amz-rdma-protocol", "hipobj-rc-v2");

/// Those of hipObject, and those with which elbencho uses cuObject without NVIDIA NICs.
const PATHS: [&str; 5] = [
    "/.hipobj-rc/prepare",
    "/.hipobj-rc/ready",
    "/.hipobj-rc/cancel",
    "/.s3rdma-rc/connect",
    "/.s3rdma-rc/disconnect",
];

/// The reply to a request of such a protocol. It needs no signature, because not all of these clients sign.
pub(crate) fn decline_protocol(settings: &Settings, head: &Head<'_>) -> Option<Failure> {
    if head.method != "POST" {
        return None;
    }
    let (path, _) = split_target(head.target).ok()?;
    if !PATHS.contains(&&*path_style(head.header("host"), path, &settings.tables.domains)) {
        return None;
    }
    let (status, unsupported) = UNSUPPORTED;
    let failure = Failure::plain(code::RDMANotSupported)
        .with_element("Detail", "queue pairs of clients are not supported".to_owned())
        .with_header(status, unsupported.to_owned());
    let (name, protocol) = PROTOCOL;
    Some(if head.header(name) == Some(protocol) {
        failure.with_header(name, protocol.to_owned())
    } else {
        failure
    })
}
