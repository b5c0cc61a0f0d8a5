//! A link's target and options. They are the bucket's setting `link-ID`, which is written before the bucket's record names the link.

use crate::link::failure::{Cause, Failure};
use crate::set::bucket_view::LinkView;
use crate::store::MAX_KEY_BYTES;
use openlake_io::line_format::{get, lines, unescape};
use openlake_remote::Target;
use std::fmt::Write;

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
}

/// What a link has recorded about its remote, in the same setting. Nodes of 0.3.0 ignore these lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Binding {
    /// The store that has the clean objects. Empty: not recorded yet.
    pub endpoint: String,
    /// A version from before this time is not sent over a newer object. 0: all are.
    pub compare_before_ms: u64,
}

impl Binding {
    pub fn decode(text: &str) -> Binding {
        Binding {
            endpoint: get(text, "endpoint").map(unescape).unwrap_or_default(),
            compare_before_ms: get(text, "compare-before-ms").and_then(|text| text.parse().ok()).unwrap_or(0),
        }
    }
}

pub(super) fn setting_name(link: u64) -> String {
    format!("link-{link:016x}")
}

impl LinkSettings {
    /// The mode and `mirrors_deletes` are in the bucket's record.
    pub(super) fn encode(&self, binding: &Binding) -> String {
        let Target {
            remote, bucket, prefix, ..
        } = &self.target;
        let texts = [
            ("remote", remote),
            ("bucket", bucket),
            ("prefix", prefix),
            ("endpoint", &binding.endpoint),
        ]
        .into_iter();
        let texts = texts.chain(self.upload_last.iter().map(|suffix| ("last", suffix)));
        let mut text = format!(
            "max-bytes {}\nmax-pending-bytes {}\nsync-seconds {}\ncompare-before-ms {}\n",
            self.max_bytes, self.max_pending_bytes, self.sync_interval_seconds, binding.compare_before_ms
        );
        for (keyword, value) in texts.chain(self.pins.iter().map(|prefix| ("pin", prefix))) {
            let _ = writeln!(
                text,
                "{keyword} {}",
                value.replace('%', "%25").replace('\n', "%0A").replace('\r', "%0D")
            );
        }
        text
    }
    pub(super) fn decode(text: &str, view: LinkView) -> Option<LinkSettings> {
        let all = |keyword| {
            lines(text)
                .filter(|(known, _)| *known == keyword)
                .map(|(_, value)| unescape(value))
                .collect()
        };
        let (word, number) = (
            |keyword| get(text, keyword).map(unescape),
            |keyword| get(text, keyword)?.parse().ok(),
        );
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
            upload_last: all("last"),
            pins: all("pin"),
        })
    }
    pub(super) fn is_last(&self, key: &[u8]) -> bool {
        self.upload_last.iter().any(|suffix| key.ends_with(suffix.as_bytes()))
    }
    pub(super) fn is_pinned(&self, key: &[u8]) -> bool {
        self.pins.iter().any(|prefix| key.starts_with(prefix.as_bytes()))
    }
    /// The key as the remote gets it. A proxy could resolve dot segments to a key outside the link's prefix.
    pub(super) fn remote_key<'key>(&self, key: &'key [u8]) -> Result<&'key str, Failure> {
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
