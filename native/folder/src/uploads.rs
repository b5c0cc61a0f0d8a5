//! Multipart uploads. Each is a subfolder of the staging folder: one file describes the object, and each part is a file whose name holds
//! its metadata. So uploads survive a restart, on any file system.
//!
//! ```text
//! .openlake-serve/upload-ID/about                                  key length u16 | key | metadata of the object
//! .openlake-serve/upload-ID/NUMBER-ETAG[-ALGORITHM-CHECKSUM]       bytes of a part
//! ```

pub(crate) mod complete;
pub(crate) mod listing;
pub(crate) mod part;
pub(crate) mod upload;
