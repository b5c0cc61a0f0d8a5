//! The interface to the control plane, for the operations that it serves.

pub(crate) mod terms;

use crate::control::terms::AccessTerms;
use crate::message::sub_resources::SUB_RESOURCES;
use crate::{AbortedResponse, SlowRequest};
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;

/// An authenticated request for the control plane. Its body was read whole, up to `Limits::control_body_bytes`, and verified.
#[derive(Clone, Debug)]
pub struct ControlRequest {
    pub request_id: String,
    pub method: String,
    /// A POST from an HTML form, whose file has not been read yet (`operations/post_object.rs`).
    pub is_form: bool,
    /// Percent-decoded; `None` for the service itself.
    pub bucket: Option<String>,
    /// Percent-decoded object key.
    pub key: Option<String>,
    /// Percent-decoded, in order of appearance.
    pub query: Vec<(String, String)>,
    /// Lower-case names.
    pub headers: Vec<(String, String)>,
    pub body: Bytes,
    /// Empty if the request was not signed.
    pub access_key: String,
    /// The caller as `openlake_policy` names it: `root`, `user alice`, `anonymous`.
    pub principal: String,
    /// Set for temporary credentials: the role session name, or empty if no role was assumed.
    pub session: Option<String>,
    /// Set if the control plane has permissions to evaluate, such as one for each key that the body names.
    pub terms: Option<AccessTerms>,
}

impl ControlRequest {
    /// The most keys that it may return, if it lists objects, versions or uploads.
    pub fn max_listed_keys(&self) -> Option<u64> {
        let is_setting = |name: &str| !["versions", "uploads"].contains(&name) && SUB_RESOURCES.iter().any(|known| known.name == name);
        let is_of_bucket = self.method == "GET" && self.bucket.is_some() && self.key.is_none();
        if !is_of_bucket || self.query.iter().any(|(name, _)| is_setting(name)) {
            return None;
        }
        let limit = self.query.iter().find(|(name, _)| name == "max-keys" || name == "max-uploads");
        Some(limit.and_then(|(_, value)| value.parse().ok()).unwrap_or(u64::MAX))
    }
}

/// The control plane's reply. It is sent as it is, with `content-length` and the request id added.
#[derive(Clone, Debug)]
pub struct ControlReply {
    pub status: u16,
    pub headers: Vec<(String, String)>,
    pub body: Bytes,
    /// The operation's name for metrics; empty if the control plane did not get the request.
    pub operation: String,
}

/// The error code in the body of a reply; empty if there is none.
pub(crate) fn error_code_in(body: &[u8]) -> &str {
    let rest = std::str::from_utf8(body)
        .unwrap_or_default()
        .split_once("<Code>")
        .map(|(_, rest)| rest);
    rest.and_then(|rest| rest.split_once("</Code>")).map_or("", |(code, _)| code)
}

/// Why a request got no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoReply {
    /// The control plane hangs or has too many requests, and was not asked.
    Busy,
    /// The control plane received the request and hangs. It may still run it.
    Silent,
}

/// A use of an access key or role, for tracking when it was last used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyUse {
    /// An access key of a user, or the id of a role.
    pub who: String,
    pub at_seconds: u64,
    /// The service in the signature's credential scope.
    pub service: String,
    pub region: String,
}

/// The interface to the control plane.
pub trait Control {
    /// Forwards a request and awaits the reply.
    fn ask(&self, request: ControlRequest) -> LocalBoxFuture<'_, Result<ControlReply, NoReply>>;
    /// Asks for the id of the bucket of this name, if it may receive the cluster's access log under `prefix`.
    fn ask_log_target(&self, bucket: String, prefix: String) -> LocalBoxFuture<'_, Result<ControlReply, NoReply>>;
    /// Reports a slow request, for the log.
    fn note_slow(&self, request: SlowRequest);
    /// Reports a response that ended early, for the log.
    fn note_aborted(&self, response: AbortedResponse);
    /// Reports that a key or a role was used.
    fn note_use(&self, key: KeyUse);
    /// Writes a line to the access log.
    fn log_access(&self, line: &str);
    /// Writes a line to the node's log.
    fn log(&self, line: String);
}
