//! A holder's side of direct transfers: `GET` and `PUT /-/shard` (docs/internals/direct.md).
//!
//! These requests have a grant in place of a signature. The S3 request that issued it has the log record.

pub(crate) mod request;
pub(crate) mod slow_members;
pub(crate) mod transfer;
