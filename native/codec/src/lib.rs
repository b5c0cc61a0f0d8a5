//! The client side of the S3 protocol, without I/O. `native/client`, `native/remote` and `native/bench` add their own transports.
//!
//! ```text
//! sign             Signature Version 4, in headers or in the query
//!   uri              percent-encoding of keys and query values
//! head, chunks     the head of an HTTP/1.1 response, and the framing of its body
//! listing          a page of ListObjectsV2
//!   xml              errors, and the documents of multipart uploads
//! ```
//!
//! A response that could be read in two ways is `Malformed`.

#![forbid(unsafe_code)]

pub mod chunks;
mod head;
pub mod listing;
mod malformed;
pub mod sign;
pub mod uri;
pub mod xml;

pub use head::{CACHE_SIZE_HEADER, CACHE_WRITE_HEADER, Framing, Head};
pub use malformed::Malformed;
