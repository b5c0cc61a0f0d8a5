//! What the control plane tells this crate: key pairs, limits, error texts. A change replaces all of it.

use crate::ClientTls;

/// A key pair that may sign requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub access_key: String,
    pub secret_key: String,
}

/// A header that asks for a missing feature. It is refused unless its value is harmless. The list for both planes is
/// `node/s3/request/header-rules.ts`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderRule {
    /// With `*` at its end: all headers that begin so.
    pub name: String,
    pub harmless: Vec<String>,
    pub code: String,
    /// The end of the sentence "The header NAME with the value VALUE ...".
    pub reason: String,
}

/// What clients are told of an S3 error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErrorText {
    pub code: String,
    pub status: u16,
    /// S3's own sentence.
    pub message: String,
    /// S3 words this error differently from case to case, so a text that was seen fit replaces the sentence. With all others it is the
    /// element `Detail`, as programs compare the message.
    pub varies: bool,
}

/// Which requests get a line in the access log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AccessLog {
    #[default]
    Off,
    /// Those that change buckets, their settings, or users and their keys.
    Changes,
    All,
}

/// Limits of requests and connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    pub connections: u32,
    pub head_timeout_ms: u32,
    pub idle_timeout_ms: u32,
    /// For each piece of a body, received or sent.
    pub body_timeout_ms: u32,
    pub control_body_bytes: u32,
    /// Largest single PUT or part, in bytes.
    pub object_bytes: u64,
    /// A request that takes longer is logged as slow; 0: none is.
    pub slow_request_ms: u32,
    pub access_log: AccessLog,
    /// How long lines wait for others that are delivered into the same bucket with them.
    pub log_delivery_seconds: u32,
}

impl Default for Limits {
    /// Connections: with buffers of 64 KiB each they take 256 MiB per core. A head normally takes one round trip, so 10 s are ample.
    /// Clients keep idle connections for less than a minute. A control request of 2 MiB fits CompleteMultipartUpload with 10,000 parts,
    /// which has about 1.5 MiB. 5 GiB is S3's own limit for one upload.
    fn default() -> Limits {
        Limits {
            connections: 4096,
            head_timeout_ms: 10_000,
            idle_timeout_ms: 60_000,
            body_timeout_ms: 60_000,
            control_body_bytes: 2 << 20,
            object_bytes: 5 << 30,
            slow_request_ms: 1000,
            access_log: AccessLog::Off,
            log_delivery_seconds: 300,
        }
    }
}

/// One version of the settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tables {
    pub region: String,
    /// The owner's canonical id.
    pub owner: String,
    /// The number by which ARNs name the owner.
    pub account: String,
    /// Domains of this endpoint. A bucket's name may stand in front of one in `Host`: `models.s3.example.org`.
    pub domains: Vec<String>,
    /// In front of one of these, a bucket's name means its website.
    pub website_domains: Vec<String>,
    /// CIDR ranges in which the memory of RDMA clients may be. Empty: anywhere.
    pub rdma_client_networks: Vec<String>,
    pub identities: Vec<Identity>,
    pub limits: Limits,
    /// Where the access log is delivered too: a bucket, and what names of objects begin with. Empty: nowhere.
    pub access_log_bucket: String,
    pub access_log_prefix: String,
    pub errors: Vec<ErrorText>,
    /// The body of an error reply. `{code}`, `{message}`, `{resource}` and `{request_id}` are replaced by values escaped for XML, `{elements}`
    /// by what S3 adds for some codes.
    pub error_template: String,
    pub header_rules: Vec<HeaderRule>,
    /// None: clients come without TLS.
    pub tls: Option<ClientTls>,
}
