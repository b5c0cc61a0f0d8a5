//! The integration tests, in one executable so that what they share is compiled once. The test runner runs each module as a job.

#![forbid(unsafe_code)]

mod access;
mod bucket_deletion;
mod bucket_settings;
mod buckets;
mod cache_settings;
mod contention;
mod copies;
mod crowded_keys;
mod encryption;
mod etags;
mod fair_drives;
mod honest_failures;
mod lifecycle;
mod linearizable;
mod list_costs;
mod lists;
mod load_spread;
mod lost_slots;
mod manifest_pages;
mod metadata_changes;
mod multiparts;
mod null_versions;
mod object_locks;
mod objects;
mod parts_sent_again;
mod protocol;
mod quotas;
mod redirects;
mod refusals;
mod repeated_calls;
mod replaced_refusers;
mod support;
mod upload_races;
mod usage;
mod version_histories;
mod versioned_uploads;
mod versions;
