//! A link's target and options. They are the bucket's setting `link-ID`, which is written before the bucket's record names the link.

use crate::link::record::failure::{Cause, Failure};
use crate::set::bucket_view::LinkView;
use crate::store::MAX_KEY_BYTES;
use openlake_io::line_format::{get, lines, unescape};
use openlake_remote::{Mode, Target};
use std::fmt::Write;

/// A prefix, and the seconds after which the remote deletes its objects on purpose.
pub(crate) type Expiration = (String, u64);

/// A twentieth earlier, because S3 counts the age of a multipart object from the start of its upload.
pub(crate) fn is_due((prefix, seconds): &Expiration, key: &[u8], age_ms: u64) -> bool {
    key.starts_with(prefix.as_bytes()) && age_ms >= seconds.saturating_mul(950)
}

fn expiration_text((prefix, seconds): &Expiration) -> String {
    format!("{seconds}:{prefix}")
}

fn parse_expiration(text: &str) -> Option<Expiration> {
    let (seconds, prefix) = text.split_once(':')?;
    Some((prefix.to_owned(), seconds.parse().ok()?))
}

fn values_of(text: &str, keyword: &str) -> Vec<String> {
    let named = lines(text).filter(|(known, _)| *known == keyword);
    named.map(|(_, value)| unescape(value)).collect()
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkSettings {
    pub target: Target,
    pub mirrors_deletes: bool,
    /// 0: no limit.
    pub max_bytes: u64,
    /// 0: no limit.
    pub max_pending_bytes: u64,
    /// 0: only on request.
    pub sync_interval_seconds: u64,
    /// Suffixes of the keys that are uploaded after all earlier writes.
    pub upload_last: Vec<String>,
    /// Prefixes of the keys that are never evicted.
    pub pins: Vec<String>,
    /// Whether fetched copies are guarded like uploads. `None`, in a change: as before.
    pub guards_fetched: Option<bool>,
    /// A full bucket stores no further misses.
    pub keeps_cached: bool,
    /// A checksum is no proof for an eviction.
    pub proves_by_download: bool,
    pub remote_expirations: Vec<Expiration>,
}

/// What a link has recorded about its remote and its options, in the same setting. The setting of an older link lacks some lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Binding {
    /// The store that has the clean objects. Empty: not recorded yet.
    pub endpoint: String,
    /// A version from before this time is not sent over a newer object. 0: all are.
    pub compare_before_ms: u64,
    /// When the endpoint last changed or an upload found it emptied, or 0. The local copies from before are guarded until they are verified.
    pub moved_ms: u64,
    /// The expirations that were declared or confirmed for the link's mode.
    pub confirmed_expirations: Vec<Expiration>,
    /// Nobody has chosen a guard for this `WriteBack` link of 0.4.0 or older. It may be in the middle of a migration or a restore.
    pub is_guard_inherited: bool,
}

impl Binding {
    pub fn decode(text: &str, mode: Mode) -> Binding {
        let for_mode = |text: &String| parse_expiration(text.strip_prefix(mode.name())?.strip_prefix(':')?);
        let time = |keyword| get(text, keyword).and_then(|text| text.parse().ok()).unwrap_or(0);
        Binding {
            endpoint: get(text, "endpoint").map(unescape).unwrap_or_default(),
            compare_before_ms: time("compare-before-ms"),
            moved_ms: time("moved-ms"),
            confirmed_expirations: values_of(text, "confirmed-expiration").iter().filter_map(for_mode).collect(),
            is_guard_inherited: mode == Mode::WriteBack && get(text, "guards-fetched").is_none(),
        }
    }
    pub fn is_confirmed(&self, expiration: &Expiration) -> bool {
        self.confirmed_expirations.contains(expiration)
    }
    /// `moved_ms` applies only if the endpoint is another one.
    pub fn with_endpoint(&self, endpoint: &str, compare_before_ms: u64, moved_ms: u64) -> Binding {
        let has_moved = !self.endpoint.is_empty() && self.endpoint != endpoint;
        Binding {
            endpoint: endpoint.to_owned(),
            compare_before_ms,
            moved_ms: if has_moved { moved_ms } else { self.moved_ms },
            ..self.clone()
        }
    }
}

pub(crate) fn setting_name(link: u64) -> String {
    format!("link-{link:016x}")
}

impl LinkSettings {
    /// The mode and `mirrors_deletes` are in the bucket's record.
    pub(crate) fn encode(&self, binding: &Binding) -> String {
        let texts = [
            ("max-bytes", self.max_bytes.to_string()),
            ("max-pending-bytes", self.max_pending_bytes.to_string()),
            ("sync-seconds", self.sync_interval_seconds.to_string()),
            ("compare-before-ms", binding.compare_before_ms.to_string()),
            ("moved-ms", binding.moved_ms.to_string()),
            ("keeps-cached", self.keeps_cached.to_string()),
            ("proves-by-download", self.proves_by_download.to_string()),
            ("remote", self.target.remote.clone()),
            ("bucket", self.target.bucket.clone()),
            ("prefix", self.target.prefix.clone()),
            ("endpoint", binding.endpoint.clone()),
        ];
        let lasts = self.upload_last.iter().map(|suffix| ("last", suffix.clone()));
        let pins = self.pins.iter().map(|prefix| ("pin", prefix.clone()));
        let guard = (!binding.is_guard_inherited).then(|| ("guards-fetched", self.guards_fetched.unwrap_or(false).to_string()));
        let rules = self.remote_expirations.iter().map(|rule| ("expiration", expiration_text(rule)));
        let with_mode = |rule| {
            (
                "confirmed-expiration",
                format!("{}:{}", self.target.mode.name(), expiration_text(rule)),
            )
        };
        let confirmed = binding.confirmed_expirations.iter().map(with_mode);
        let mut text = String::new();
        for (keyword, value) in texts
            .into_iter()
            .chain(guard)
            .chain(lasts)
            .chain(pins)
            .chain(rules)
            .chain(confirmed)
        {
            let _ = writeln!(
                text,
                "{keyword} {}",
                value.replace('%', "%25").replace('\n', "%0A").replace('\r', "%0D")
            );
        }
        text
    }
    pub(crate) fn decode(text: &str, view: LinkView) -> Option<LinkSettings> {
        let (word, number) = (
            |keyword| get(text, keyword).map(unescape),
            |keyword| get(text, keyword)?.parse().ok(),
        );
        let flag = |keyword| get(text, keyword).map(|value| value == "true");
        Some(LinkSettings {
            target: Target {
                remote: word("remote")?,
                bucket: word("bucket")?,
                prefix: word("prefix")?,
                mode: view.mode,
            },
            mirrors_deletes: view.mirrors_deletes,
            max_bytes: number("max-bytes")?,
            max_pending_bytes: number("max-pending-bytes")?,
            sync_interval_seconds: number("sync-seconds")?,
            upload_last: values_of(text, "last"),
            pins: values_of(text, "pin"),
            guards_fetched: flag("guards-fetched").or(Some(view.mode == Mode::WriteBack)),
            keeps_cached: flag("keeps-cached") == Some(true),
            proves_by_download: flag("proves-by-download") == Some(true),
            remote_expirations: values_of(text, "expiration")
                .iter()
                .filter_map(|text| parse_expiration(text))
                .collect(),
        })
    }
    pub(crate) fn is_last(&self, key: &[u8]) -> bool {
        self.upload_last.iter().any(|suffix| key.ends_with(suffix.as_bytes()))
    }
    pub(crate) fn is_pinned(&self, key: &[u8]) -> bool {
        self.pins.iter().any(|prefix| key.starts_with(prefix.as_bytes()))
    }
    /// The key as the remote gets it. A proxy could resolve dot segments to a key outside the link's prefix.
    pub(crate) fn remote_key<'key>(&self, key: &'key [u8]) -> Result<&'key str, Failure> {
        let most = MAX_KEY_BYTES.saturating_sub(self.target.prefix.len());
        let is_valid = |text: &&str| {
            // Some stores drop a leading slash, and would overwrite another key.
            let is_ambiguous = text.starts_with('/') && (self.target.prefix.is_empty() || text.bytes().all(|byte| byte == b'/'));
            text.len() <= most && !is_ambiguous && !text.split('/').any(|segment| matches!(segment, "." | ".."))
        };
        std::str::from_utf8(key).ok().filter(is_valid).ok_or_else(|| {
            let (bytes, start) = (key.len(), String::from_utf8_lossy(&key[..key.len().min(100)]));
            let expected = format!("at most {most} bytes without a leading slash and without a . or .. segment");
            let text = format!("The key has {bytes} bytes and begins with {start:?}. A linked bucket expects {expected}.");
            Failure::new(Cause::Rejected, text)
        })
    }
}
