//! One core's cache of the buckets' logging configurations.
//!
//! It is consulted for each request and refreshed only after a bucket change. Log records wait for the refresh, requests do not. So a
//! bucket whose settings are temporarily unreadable is still served.

use crate::Tables;
use crate::logs::bucket_log::BucketLog;
use crate::logs::collector::LogCollector;
use crate::objects::Objects;
use foldhash::HashMap;
use openlake_io::{Instant, Runtime};
use openlake_object::StoreError;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The name of the setting.
const SETTING: &str = "logging";
/// The maximum number of cached buckets.
const MAX_BUCKETS: usize = 4096;
/// More lines of a bucket don't wait for its setting.
const MAX_LINES: usize = 10_000;
/// After a lookup failed, the bucket counts as one without a log for this long.
const PAUSE: Duration = Duration::from_secs(5);

/// A record, and the time of its request in seconds since 1970.
type Line = (u64, String);

enum Known {
    Log(Rc<BucketLog>),
    None,
    /// A lookup is in flight, and these records wait for it.
    Asked(Vec<Line>),
    /// The lookup failed at this time.
    Failed(Instant),
}

/// The text of the setting, if there is one.
type Found = Result<Option<Rc<str>>, StoreError>;

/// A bucket's cached configuration, as of a count of bucket changes.
struct Entry {
    changes: u64,
    known: Known,
}

/// The logs of buckets.
#[derive(Default)]
pub(crate) struct KnownLogs(RefCell<HashMap<String, Entry>>);

impl KnownLogs {
    /// Whether a line about a request to this bucket may be wanted.
    pub(crate) fn may_want(&self, objects: &impl Objects, bucket: &str, now: Instant) -> bool {
        if bucket.is_empty() {
            return false;
        }
        match self.0.borrow().get(bucket) {
            Some(entry) if entry.changes == objects.bucket_changes() => match entry.known {
                Known::None => false,
                Known::Failed(since) => now.since(since) >= PAUSE,
                Known::Log(_) | Known::Asked(_) => true,
            },
            _ => true,
        }
    }
    /// Whether lines wait for a setting.
    pub(crate) fn is_asking(&self) -> bool {
        self.0.borrow().values().any(|entry| matches!(entry.known, Known::Asked(_)))
    }
    /// Adds lines to the bucket's log, if it has one.
    pub(crate) fn add<O: Objects>(self: &Rc<Self>, runtime: &Runtime, objects: &O, bucket: &str, lines: Vec<Line>, to: &Place) {
        let changes = objects.bucket_changes();
        let mut buckets = self.0.borrow_mut();
        match buckets.get_mut(bucket) {
            Some(Entry {
                known: Known::Asked(waiting),
                ..
            }) => {
                let room = MAX_LINES.saturating_sub(waiting.len());
                return waiting.extend(lines.into_iter().take(room));
            }
            Some(Entry {
                known: Known::Log(log),
                changes: then,
            }) if *then == changes => return to.add(log, lines, runtime.now()),
            _ => {}
        }
        if buckets.len() >= MAX_BUCKETS {
            buckets.retain(|_, entry| matches!(entry.known, Known::Asked(_)));
        }
        let known = Known::Asked(lines);
        buckets.insert(bucket.to_owned(), Entry { changes, known });
        let (own, runtime, objects, bucket, to) = (self.clone(), runtime.clone(), objects.clone(), bucket.to_owned(), to.clone());
        runtime.clone().spawn(async move {
            let mut changes = objects.bucket_changes();
            loop {
                let found = objects.bucket_setting(&bucket, SETTING, false).await;
                // Records that arrived during the lookup may need a newer setting.
                match std::mem::replace(&mut changes, objects.bucket_changes()) {
                    before if before == changes || found.is_err() => return own.learn(&bucket, changes, found, &to, runtime.now()),
                    _ => {}
                }
            }
        });
    }
    fn learn(&self, bucket: &str, changes: u64, found: Found, to: &Place, now: Instant) {
        let mut buckets = self.0.borrow_mut();
        let Some(entry) = buckets.get_mut(bucket) else { return };
        entry.changes = changes;
        let log = found.map(|text| text.and_then(|text| BucketLog::parse(&text, bucket, &to.tables.account, &to.tables.region)));
        let known = match log {
            Ok(Some(log)) => Known::Log(Rc::new(log)),
            Ok(None) => Known::None,
            Err(_) => Known::Failed(now),
        };
        let waiting = std::mem::replace(&mut entry.known, known);
        if let (Known::Log(log), Known::Asked(lines)) = (&entry.known, waiting) {
            to.add(log, lines, now);
        }
    }
}

/// The collector, and the tables with this cluster's account and region.
#[derive(Clone)]
pub(crate) struct Place {
    pub collector: Arc<LogCollector>,
    pub tables: Arc<Tables>,
}

impl Place {
    fn add(&self, log: &BucketLog, lines: Vec<Line>, now: Instant) {
        for (at_seconds, line) in lines {
            self.collector.add(log.place(at_seconds), &line, now);
        }
    }
}
