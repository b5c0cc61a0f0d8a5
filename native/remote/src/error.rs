//! Why a request to a remote failed, and whether it can still take effect.

use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// `NoSuchKey`, `NoSuchUpload`, or a 404 to a HEAD, which can also mean that the bucket is missing. Also a read of a name that the
    /// remote cannot have.
    NotFound,
    /// The object has another ETag, or is shorter than the range.
    Changed,
    /// 429, or 503 `SlowDown`.
    Throttled,
    /// No connection, a timeout, a malformed or truncated response, or another 5xx.
    Unavailable,
    /// The remote refuses all requests: invalid credentials or certificate, `NoSuchBucket`, or a redirect. Also a write to a cache bucket,
    /// a refusal by the proxy, and a listing that is well-formed but unusable.
    Denied,
    /// This key cannot be used until a user acts: another 4xx, a 501, a response that is well-formed but unusable, or a key that the remote
    /// takes for another one.
    Rejected,
    /// The administrator has not declared the remote, or does not allow the link.
    Suspended,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteError {
    pub fault: Fault,
    /// The request was sent completely, and the remote itself has not answered it. It can take effect later.
    pub is_in_doubt: bool,
    /// Names the remote, the operation and the cause. It has no secrets.
    pub text: String,
}

impl RemoteError {
    /// Of a request that has ended.
    pub fn new(fault: Fault, text: impl Into<String>) -> RemoteError {
        RemoteError {
            fault,
            is_in_doubt: false,
            text: text.into(),
        }
    }
    /// For a listing, whose refusal concerns no single key.
    pub fn of_remote(self) -> RemoteError {
        let fault = if self.fault == Fault::Rejected { Fault::Denied } else { self.fault };
        RemoteError { fault, ..self }
    }
}

impl fmt::Display for RemoteError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}
