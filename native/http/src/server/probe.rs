//! Probes: answered by the data plane alone, without a signature, also on connections beyond the limit.
//!
//! `GET /-/live` reports that this core runs. `GET /-/ready` returns the control plane's last reported state. If the control plane hangs,
//! reads and writes continue, so the node stays ready and in its Service.

use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::state::ServerState;
use bytes::Bytes;

/// With this header, `/-/live` responds like `/-/ready`. The pods that an operator of 0.6.0 has made probe that way.
const KIND_HEADER: &str = "x-openlake-probe";

/// The answer, if this is a probe. A signed request for the same path means an object, in the bucket that `Host` names.
pub(crate) fn answer<O, R>(state: &ServerState<O>, head: &Head<'_>) -> Option<Reply<R>> {
    if !matches!(head.method, "GET" | "HEAD") || head.header("authorization").is_some() {
        return None;
    }
    let wants_readiness = match head.target {
        "/-/live" => head.header(KIND_HEADER) == Some("ready"),
        "/-/ready" => true,
        _ => return None,
    };
    let (status, text) = match (wants_readiness, state.drain.leaving.get(), state.open.get()) {
        (false, ..) => (200, "ok\n"),
        (true, true, _) => (503, "draining\n"),
        (true, _, false) => (503, "starting\n"),
        (true, _, true) => (200, "ready\n"),
    };
    let mut reply = Reply::new(status);
    reply.header("content-type", "text/plain");
    let text = Bytes::from_static(text.as_bytes());
    Some(reply.with(match head.method {
        "HEAD" => Content::HeadOnly(text.len() as u64),
        _ => Content::Bytes(text),
    }))
}
