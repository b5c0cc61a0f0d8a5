//! Counts the load of each user and bucket, and keeps it within their rate limits (fair-shares.md, "Attribution", and rate-limits.md).

pub(crate) mod ledger;
pub(crate) mod meter;
pub(crate) mod subject;
pub(crate) mod tally;
