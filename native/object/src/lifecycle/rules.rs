//! Parses a bucket's lifecycle rules, and evaluates what they expire.
//!
//! The control plane writes them as text, one word and value a line (`node/s3/settings/lifecycle.ts`). Each rule begins with the line
//! `rule`.
//!
//! ```text
//! rule
//! id checkpoints
//! status Enabled
//! prefix runs/7/            the keys it is about; `old-prefix` where the document had no Filter
//! tag keep no               key and value; `and` where the document had them together
//! above 1000                only larger objects
//! below 5000                only smaller ones
//! days 30                   expiration: after this many days, or at a time in ms since 1970, or of expired delete markers
//! date 1798761600000
//! lone-markers true
//! noncurrent-days 7         expiration of older versions
//! newer-noncurrent 3        number of them to retain
//! upload-days 2             abort of incomplete uploads
//! ```
//! In values, `%` and control characters are written as `%25` and the like, in a tag's key spaces too.

use crate::metadata::Metadata;
use crate::metadata::info::{ObjectInfo, last_modified_ms};
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_io::line_format::{lines, try_unescape};

const DAY_MS: u64 = 24 * 3600 * 1000;

/// When current versions expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Expiration {
    Days(u64),
    /// In milliseconds since 1970.
    Date(u64),
    /// Only delete markers without any older version, as soon as they are that.
    LoneMarkers,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Rule {
    id: String,
    prefix: Bytes,
    tags: Vec<(String, String)>,
    above: Option<u64>,
    below: Option<u64>,
    expiration: Option<Expiration>,
    noncurrent_days: Option<u64>,
    newer_noncurrent: usize,
    upload_days: Option<u64>,
}

/// The rules of a bucket that are enabled.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules(Vec<Rule>);

/// When a rule applies to an object or an upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Due<'rules> {
    /// In milliseconds since 1970.
    pub at_ms: u64,
    pub rule_id: &'rules str,
}

/// The day of a time, counted from 1970.
pub(crate) fn day_of(time_ms: u64) -> u64 {
    time_ms / DAY_MS
}

/// S3 counts days to the next midnight UTC.
fn is_over(since_ms: u64, days: u64, now_ms: u64) -> bool {
    now_ms >= end_of_days(since_ms, days)
}

fn end_of_days(since_ms: u64, days: u64) -> u64 {
    (day_of(since_ms) + 1).saturating_add(days).saturating_mul(DAY_MS)
}

impl Rule {
    fn fits_size(&self, size: u64) -> bool {
        self.above.is_none_or(|bytes| size > bytes) && self.below.is_none_or(|bytes| size < bytes)
    }
    fn fits_tags(&self, metadata: &Metadata) -> bool {
        self.tags.iter().all(|(key, value)| metadata.tags().any(|tag| tag == (key, value)))
    }
}

impl Rules {
    /// Parses the text. A rule with a word that this release does not know is ignored, because that word may restrict it.
    pub fn parse(text: &str) -> Rules {
        let lines: Vec<(&str, &str)> = lines(text).collect();
        let rules = lines.split(|(word, _)| *word == "rule").skip(1);
        Rules(rules.filter_map(rule_of).collect())
    }
    /// The objects to look at: all whose keys begin with one of these.
    pub fn prefixes_of_objects(&self, keeps_versions: bool) -> Vec<Bytes> {
        self.prefixes(|rule| rule.expiration.is_some() || keeps_versions && rule.noncurrent_days.is_some())
    }
    /// The same for uploads.
    pub fn prefixes_of_uploads(&self) -> Vec<Bytes> {
        self.prefixes(|rule| rule.upload_days.is_some())
    }
    /// None of them begins with another one, so each key is looked at once.
    fn prefixes(&self, is_asked: impl Fn(&Rule) -> bool) -> Vec<Bytes> {
        let rules = self.0.iter().filter(|rule| is_asked(rule));
        let mut all: Vec<Bytes> = rules.map(|rule| rule.prefix.clone()).collect();
        all.sort_unstable();
        all.dedup_by(|next, before| next.starts_with(before));
        all
    }
    /// Whether any rule expires noncurrent versions.
    pub fn are_about_older_versions(&self) -> bool {
        self.0.iter().any(|rule| rule.noncurrent_days.is_some())
    }
    /// Whether the current version of an object expires, or a delete marker that is all there is of it.
    pub fn is_expired(&self, key: &[u8], head: &Head, now_ms: u64) -> bool {
        self.about(key, head).any(|rule| match rule.expiration {
            None => false,
            Some(Expiration::Days(days)) => is_over(last_modified_ms(head), days, now_ms),
            Some(Expiration::Date(date_ms)) => now_ms >= date_ms,
            Some(Expiration::LoneMarkers) => head.kind == Kind::Tombstone,
        })
    }
    /// `since_ms`: when the version became noncurrent. `newer`: the number of newer noncurrent versions.
    pub fn is_noncurrent_expired(&self, key: &[u8], head: &Head, since_ms: u64, newer: usize, now_ms: u64) -> bool {
        self.about(key, head).any(|rule| {
            let is_over = rule.noncurrent_days.is_some_and(|days| is_over(since_ms, days, now_ms));
            is_over && newer >= rule.newer_noncurrent
        })
    }
    /// Whether an incomplete upload is to be aborted.
    pub fn is_upload_over(&self, key: &[u8], begun_ms: u64, now_ms: u64) -> bool {
        self.abort_of(key, begun_ms).is_some_and(|due| now_ms >= due.at_ms)
    }
    /// The earliest rule that aborts an incomplete multipart upload.
    pub fn abort_of(&self, key: &[u8], begun_ms: u64) -> Option<Due<'_>> {
        let rules = self.0.iter().filter(|rule| key.starts_with(&rule.prefix));
        let times = rules.filter_map(|rule| {
            let at_ms = end_of_days(begun_ms, rule.upload_days?);
            Some(Due { at_ms, rule_id: &rule.id })
        });
        times.min()
    }
    /// The earliest rule that expires an object, if this is its current version.
    pub fn expiration_of(&self, key: &[u8], info: &ObjectInfo) -> Option<Due<'_>> {
        let fits = |rule: &&Rule| key.starts_with(&rule.prefix) && rule.fits_size(info.size) && rule.fits_tags(&info.metadata);
        let times = self.0.iter().filter(fits).filter_map(|rule| {
            let at_ms = match rule.expiration? {
                Expiration::Days(days) => end_of_days(info.last_modified_ms, days),
                Expiration::Date(date_ms) => date_ms,
                Expiration::LoneMarkers => return None,
            };
            Some(Due { at_ms, rule_id: &rule.id })
        });
        times.min()
    }
    /// The rules about a version. Delete markers have neither tags nor a size.
    fn about<'rules>(&'rules self, key: &[u8], head: &Head) -> impl Iterator<Item = &'rules Rule> {
        self.0.iter().filter(move |rule| {
            let has_size = head.kind == Kind::Data || (rule.above, rule.below) == (None, None);
            key.starts_with(&rule.prefix)
                && has_size
                && rule.fits_size(head.size)
                && (rule.tags.is_empty() || rule.fits_tags(&Metadata::decode(&head.metadata)))
        })
    }
}

/// A rule that is enabled and has no unknown word.
fn rule_of(lines: &[(&str, &str)]) -> Option<Rule> {
    let mut rule = Rule::default();
    let mut is_enabled = false;
    for (word, value) in lines {
        match *word {
            "id" => rule.id = try_unescape(value).unwrap_or_default(),
            "and" => {}
            "status" => is_enabled = *value == "Enabled",
            "prefix" | "old-prefix" => rule.prefix = try_unescape(value)?.into(),
            "tag" => {
                let (key, value) = value.split_once(' ')?;
                rule.tags.push((try_unescape(key)?, try_unescape(value)?));
            }
            "above" => rule.above = Some(value.parse().ok()?),
            "below" => rule.below = Some(value.parse().ok()?),
            "days" => rule.expiration = Some(Expiration::Days(value.parse().ok()?)),
            "date" => rule.expiration = Some(Expiration::Date(value.parse().ok()?)),
            "lone-markers" if *value == "true" => rule.expiration = Some(Expiration::LoneMarkers),
            "lone-markers" => {}
            "noncurrent-days" => rule.noncurrent_days = Some(value.parse().ok()?),
            "newer-noncurrent" => rule.newer_noncurrent = value.parse().ok()?,
            "upload-days" => rule.upload_days = Some(value.parse().ok()?),
            _ => return None,
        }
    }
    is_enabled.then_some(rule)
}

#[cfg(test)]
mod tests;
