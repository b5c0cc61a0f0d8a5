//! Requests and messages for the control plane.

mod key_service;
mod listings;
pub(crate) mod log_limit;
pub(crate) mod message;
pub(crate) mod port;
pub(crate) mod remotes;
mod requesters;

use message::ControlMessage;

/// What a message means for the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoticeKind {
    /// A line for the log.
    Log,
    /// A core has died. Its drives come back when the process restarts.
    CoreLost,
    /// No drive is left, so the process must restart.
    Fatal,
    /// The node's member was given to another machine. Each core reports it once.
    Replaced,
}

/// Receives the data plane's requests and notices. Called from all cores; must not block.
pub trait ControlPlane: Send + Sync {
    /// Its reply goes to [`crate::Node::reply`] under the same id.
    fn ask(&self, id: u64, message: ControlMessage);
    fn notice(&self, kind: NoticeKind, message: String);
    /// A line for the log.
    fn log(&self, message: String) {
        self.notice(NoticeKind::Log, message);
    }
}
