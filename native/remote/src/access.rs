//! How to reach a remote bucket, as the control plane tells it (`node/remote/answer-access.ts`).

use crate::bucket::Target;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use std::net::SocketAddr;
use std::time::Duration;

/// The control plane, which checks the link, resolves names and obtains credentials.
pub trait AccessSource {
    /// `None`: it does not answer.
    fn ask(&self, wanted: WantedAccess) -> LocalBoxFuture<'_, Option<AccessReply>>;
}

#[derive(Clone, Debug)]
pub struct WantedAccess {
    /// The local bucket.
    pub bucket: String,
    pub target: Target,
    /// The `service` of the previous reply. If it is the same, the CAs are not sent again.
    pub known_service: String,
}

pub struct AccessReply {
    /// 200, 403 if the link is not allowed, 401 if the credentials cannot be used, and anything else for a transient failure.
    pub status: u16,
    pub fields: Vec<(String, String)>,
    /// The CAs as PEM, or the reason of a failure.
    pub body: Bytes,
}

impl AccessReply {
    pub(crate) fn field(&self, name: &str) -> Option<&str> {
        let found = self.fields.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }
}

pub(crate) struct Credentials {
    pub access_key: String,
    pub secret_key: String,
    pub session_token: Option<String>,
}

pub(crate) struct Access {
    pub addresses: Vec<SocketAddr>,
    /// The Host header.
    pub host: String,
    /// `/BUCKET`, or empty if the host names the bucket.
    pub bucket_path: String,
    pub region: String,
    /// `None`: anonymous.
    pub credentials: Option<Credentials>,
    pub accept_encoding: String,
    pub timeout: Duration,
    pub max_requests: usize,
}

impl Access {
    pub(crate) fn read(reply: &AccessReply) -> Option<Access> {
        let text = |name| reply.field(name).map(str::to_owned);
        let addresses = reply.field("addresses")?.split(',').map(|address| address.parse().ok());
        Some(Access {
            addresses: addresses.collect::<Option<_>>()?,
            host: text("host")?,
            bucket_path: text("bucket-path")?,
            region: text("region")?,
            credentials: text("access-key")
                .zip(text("secret-key"))
                .map(|(access_key, secret_key)| Credentials {
                    access_key,
                    secret_key,
                    session_token: text("session-token"),
                }),
            accept_encoding: text("accept-encoding")?,
            timeout: Duration::from_millis(reply.field("timeout-ms")?.parse().ok()?),
            max_requests: reply.field("max-requests")?.parse().ok()?,
        })
    }
}
