//! The nodes' S3 client for the remotes of linked buckets (docs/internals/linked-buckets.md).

#![forbid(unsafe_code)]

mod bucket;
mod error;

pub use bucket::{Call, Content, Download, Listed, ListedPage, Mode, Payload, RemoteBucket, RemoteObject, Remotes, Target};
pub use error::{Fault, RemoteError};
