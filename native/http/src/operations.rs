//! S3 operations, one file each.

pub(crate) mod batch;
pub(crate) mod console_origin;
pub(crate) mod copy_object;
pub(crate) mod copying;
pub(crate) mod cross_origin;
pub(crate) mod delete;
pub(crate) mod error_page;
pub(crate) mod forward;
pub(crate) mod forward_object;
pub(crate) mod get;
pub(crate) mod get_part;
pub(crate) mod lifecycle_headers;
pub(crate) mod object_acl;
pub(crate) mod object_reply;
pub(crate) mod post_object;
pub(crate) mod precondition;
pub(crate) mod put;
pub(crate) mod query_api;
pub(crate) mod query_refusal;
pub(crate) mod upload_part;
pub(crate) mod upload_part_copy;
pub(crate) mod website;
