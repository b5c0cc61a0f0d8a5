//! Multipart uploads: their records, parts and manifests.

pub(crate) mod complete;
pub(crate) mod evictable;
pub(crate) mod finished;
pub(crate) mod list_uploads;
pub(crate) mod manifest;
pub(crate) mod manifest_pages;
mod noncurrent;
pub(crate) mod open_parts;
pub(crate) mod open_uploads;
pub(crate) mod part;
pub(crate) mod part_checksum;
pub(crate) mod part_ranges;
pub(crate) mod part_reader;
pub(crate) mod past_attempts;
pub(crate) mod put_part;
pub(crate) mod record;
pub(crate) mod replaced;
pub(crate) mod shared_parts;
pub(crate) mod sweep;
pub(crate) mod upload;
