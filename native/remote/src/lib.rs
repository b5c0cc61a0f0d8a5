//! The nodes' S3 client for the remotes of linked buckets (docs/internals/linked-buckets.md).
//!
//! ```text
//! remotes          caches, for each link, what the control plane answers (access)
//!   operations       the S3 operations, and the checks of their responses (document)
//!     exchange         one presigned request (request) and its response
//!       service          the idle connections to an endpoint, and its clock
//!         connection       HTTP/1.1 over TCP or TLS
//! bucket, error    the interface, which the simulation implements too
//! ```

#![forbid(unsafe_code)]

mod access;
mod bucket;
mod connection;
mod document;
mod error;
mod exchange;
mod operations;
mod remotes;
mod request;
mod service;

pub use access::{AccessReply, AccessSource, WantedAccess};
pub use bucket::{Call, Content, Download, Listed, ListedPage, Mode, Payload, RemoteBucket, RemoteObject, Remotes, Target};
pub use error::{Fault, RemoteError};
pub use remotes::HttpRemotes;
