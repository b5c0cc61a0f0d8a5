//! Request logs: the node's access log in JSON, and S3 server access logs (PutBucketLogging). Records for delivery to buckets are collected
//! from all cores in one queue (`server/log_delivery.rs`).

pub(crate) mod access_line;
pub(crate) mod bucket_log;
pub(crate) mod collector;
pub(crate) mod known_logs;
pub(crate) mod operation_name;
pub(crate) mod record;
