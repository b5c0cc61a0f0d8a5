//! The nodes' S3 client for the remotes of linked buckets (docs/internals/linked-buckets.md).
//!
//! ```text
//! observe              what the remote has under a key, whatever proxies answer
//! stamp, parts, window how an upload is named, cut and paced
//! remotes              caches, for each link, what the control plane answers (access)
//!   operations           implements the interface
//!     reads, writes        the S3 operations on objects, and the checks of their responses (attributes)
//!       names                keys that the remote takes for others
//!       listing              pages, in any order and from any start
//!         s3_bucket            what all requests of a link share
//!           exchange             one signed request (request), its response, and what a refusal means (failure)
//!             service              the idle connections to an endpoint, and its clock
//!               connection           HTTP/1.1 over TCP or TLS, directly or through a proxy
//! bucket, error        the interface, which the simulation implements too
//! etag                 the forms of ETags
//! ```

#![forbid(unsafe_code)]

mod access;
mod attributes;
mod bucket;
mod connection;
mod error;
mod etag;
mod exchange;
mod failure;
mod listing;
mod names;
mod observe;
mod operations;
mod parts;
mod reads;
mod remotes;
mod request;
mod s3_bucket;
mod service;
mod stamp;
mod window;
mod writes;

pub use access::{AccessReply, AccessSource, WantedAccess};
pub use attributes::is_gcs_default;
pub use bucket::{Call, Content, Download, Listed, ListedPage, MAX_PARTS, Mode, Payload, RemoteBucket, RemoteObject, Remotes, Target};
pub use error::{Fault, RemoteError};
pub use etag::{MultipartMd5, parse_etag};
pub use observe::{Observation, is_in_listing, observe};
pub use parts::{PART_BYTES, Parts};
pub use remotes::HttpRemotes;
pub use stamp::{Stamp, travels};
pub use window::{Overload, Window};
