//! Buckets: their records, and a node's cache of them.

pub(crate) mod access;
pub(crate) mod buckets;
pub(crate) mod cache_limits;
pub(crate) mod cache_usage;
pub(crate) mod copies;
pub(crate) mod creation;
pub(crate) mod delete;
pub(crate) mod deleted;
pub(crate) mod encrypted_text;
pub(crate) mod listing;
pub(crate) mod lookup;
pub(crate) mod object_lock;
pub(crate) mod preflight;
pub(crate) mod quota_check;
pub(crate) mod quota_ledger;
pub(crate) mod reads;
pub(crate) mod record;
pub(crate) mod renewed_views;
pub(crate) mod reserved;
pub(crate) mod revision;
pub(crate) mod revocation;
pub(crate) mod settings;
pub(crate) mod settings_cache;
pub(crate) mod table;
pub(crate) mod usage;
pub(crate) mod versioning;
