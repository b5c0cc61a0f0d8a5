//! The logging configuration of a bucket, and the keys of the log objects.
//!
//! ```text
//! bucket NAME         where the log is delivered
//! id NUMBER           of that bucket, because a later bucket with the same name may have another owner
//! prefix TEXT         what names of its objects begin with
//! names WORD          `simple`; or with folders by date: of the requests (`event`), or of the delivery (`delivery`)
//! ```
//! `%25` encodes a percent sign. `node/s3/settings/logging.ts` writes this text.

use openlake_io::line_format::{get, unescape};
use openlake_io::utc_date::strftime;
use std::sync::Arc;

const DAY_SECONDS: u64 = 86_400;

/// The destination of log records. Records with the same destination share an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LogPlace {
    pub bucket: String,
    /// `None` for the cluster's access log, whose bucket the control plane verifies.
    pub bucket_id: Option<u64>,
    /// The key prefix.
    pub prefix: String,
    /// Whether a folder for each day follows.
    pub has_folders: bool,
    /// The day since 1970 in the object keys. `None` uses the delivery time.
    pub day: Option<u64>,
}

impl LogPlace {
    /// The name of an object that is written now.
    pub(crate) fn object_name(&self, now_seconds: u64, unique: u64) -> String {
        let pattern = if self.has_folders { "%Y/%m/%d/%F-%H-%M-%S" } else { "%F-%H-%M-%S" };
        let date = strftime(pattern, self.day.map_or(now_seconds, |day| day * DAY_SECONDS));
        format!("{}{date}-{unique:016X}", self.prefix)
    }
}

/// A parsed logging configuration.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BucketLog {
    place: Arc<LogPlace>,
    /// Whether object keys use the event time.
    is_by_event: bool,
}

impl BucketLog {
    /// Reads the setting of the bucket `source`. `None`: it names no place.
    pub(crate) fn parse(text: &str, source: &str, account: &str, region: &str) -> Option<BucketLog> {
        let value = |keyword| get(text, keyword);
        let dates = value("names").filter(|word| *word != "simple");
        let mut prefix = unescape(value("prefix").unwrap_or_default());
        if dates.is_some() {
            prefix += &format!("{account}/{region}/{source}/");
        }
        Some(BucketLog {
            place: Arc::new(LogPlace {
                bucket: value("bucket")?.to_owned(),
                bucket_id: value("id").and_then(|id| id.parse().ok()),
                prefix,
                has_folders: dates.is_some(),
                day: None,
            }),
            is_by_event: dates == Some("event"),
        })
    }
    /// The destination for a request at this time.
    pub(crate) fn place(&self, seconds: u64) -> Arc<LogPlace> {
        if !self.is_by_event {
            return self.place.clone();
        }
        Arc::new(LogPlace {
            day: Some(seconds / DAY_SECONDS),
            ..LogPlace::clone(&self.place)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_798_027_200;

    fn name(text: &str, of_request: u64) -> String {
        let log = BucketLog::parse(text, "data", "123", "eu-1").expect("it names a bucket");
        assert_eq!(log.place(of_request).bucket, "logs");
        log.place(of_request).object_name(NOON + 61, 0xab)
    }

    #[test]
    fn keys_contain_the_delivery_time_or_the_event_day() {
        let yesterday = NOON - DAY_SECONDS;
        assert_eq!(
            name("bucket logs\nprefix a b/%25\nnames simple\n", yesterday),
            "a b/%2026-12-23-12-01-01-00000000000000AB"
        );
        assert_eq!(
            name("bucket logs\nnames delivery\n", yesterday),
            "123/eu-1/data/2026/12/23/2026-12-23-12-01-01-00000000000000AB"
        );
        assert_eq!(
            name("bucket logs\nprefix x\nnames event\n", yesterday),
            "x123/eu-1/data/2026/12/22/2026-12-22-00-00-00-00000000000000AB"
        );
        assert_eq!(BucketLog::parse("prefix a\n", "data", "", ""), None);
    }
}
