//! The loop of one connection that reads random ranges. Nothing overwrites the objects, so all connections share them.

use crate::client::Call;
use crate::content;
use crate::options::{BenchOptions, Ranges};
use crate::worker::caller::{Caller, Shared};
use openlake_io::Runtime;
use std::ops::Range;
use std::sync::atomic::Ordering;

/// Keys and bytes are those of the operation `prepare`, however an object was uploaded.
pub fn path(options: &BenchOptions, object: u64) -> String {
    format!("/{}/{}{object:010}", options.bucket, options.prefix)
}

pub fn content(options: &BenchOptions, object: u64, range: Range<u64>) -> Vec<u8> {
    content::slice(options.seed, object, 1, options.size_bytes, range)
}

pub struct RangeReader<'run> {
    pub runtime: &'run Runtime,
    pub options: &'run BenchOptions,
    pub shared: &'run Shared,
    pub ranges: Ranges,
}

impl RangeReader<'_> {
    /// Reads until the count or the duration is reached. Offsets are not aligned, as those of a table's rows are not.
    pub async fn work(&self, connection: u64, caller: &mut Caller) {
        let mut state = content::mix(self.options.seed ^ content::mix(connection));
        let mut random = |below: u64| {
            state = content::mix(state);
            state % below
        };
        let started = self.runtime.now();
        while self.may_begin(u128::from(self.runtime.now().0 - started.0)) {
            let object = random(self.options.objects);
            let start = random(self.options.size_bytes - self.ranges.range_bytes + 1);
            self.read(caller, object, start..start + self.ranges.range_bytes).await;
        }
    }

    fn may_begin(&self, elapsed_ns: u128) -> bool {
        !self.ranges.interrupted.load(Ordering::Relaxed)
            && self.options.duration.is_none_or(|duration| elapsed_ns < duration.as_nanos())
            && self.shared.begun.fetch_add(1, Ordering::Relaxed) < self.options.count.unwrap_or(u64::MAX)
    }

    async fn read(&self, caller: &mut Caller, object: u64, range: Range<u64>) {
        let path = path(self.options, object);
        let call = Call {
            range: Some(range.clone()),
            ..Call::new("GET", &path, "")
        };
        let Some(reply) = caller.require("range", call).await else {
            return;
        };
        let problem = if reply.body.len() as u64 != self.ranges.range_bytes {
            format!("received {} bytes, expected {}", reply.body.len(), self.ranges.range_bytes)
        } else if self.options.verify && reply.body != content(self.options, object, range.clone()) {
            "received other bytes than were written".to_owned()
        } else {
            return;
        };
        caller.violation(format!("GET {path} bytes={}-{}: {problem}", range.start, range.end - 1));
    }
}
