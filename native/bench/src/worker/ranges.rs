//! The loop of one connection that reads random ranges. Nothing overwrites the objects, so all connections share them.

use crate::client::Call;
use crate::content;
use crate::options::{BenchOptions, Ranges};
use crate::worker::caller::{Caller, Shared};
use openlake_io::Runtime;
use std::ops::Range;
use std::sync::atomic::Ordering;

/// Keys and bytes are those of the operation `prepare`, however an object was uploaded.
fn key(options: &BenchOptions, object: u64) -> String {
    format!("{}{object:010}", options.prefix)
}

pub fn path(options: &BenchOptions, object: u64) -> String {
    format!("/{}/{}", options.bucket, key(options, object))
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
            let mut next_range = || {
                let start = random(self.options.size_bytes - self.ranges.range_bytes + 1);
                start..start + self.ranges.range_bytes
            };
            match self.ranges.batch_ranges {
                None => self.read(caller, object, next_range()).await,
                Some(count) => self.read_batch(caller, object, (0..count).map(|_| next_range()).collect()).await,
            }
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
        if let Some(problem) = self.problem(object, &range, &reply.body) {
            caller.violation(format!("GET {path} bytes={}-{}: {problem}", range.start, range.end - 1));
        }
    }

    async fn read_batch(&self, caller: &mut Caller, object: u64, ranges: Vec<Range<u64>>) {
        let (path, key) = (format!("/{}", self.options.bucket), key(self.options, object));
        let line = |range: &Range<u64>| format!("{key}?range={}-{}\n", range.start, range.end - 1);
        let call = Call {
            body: ranges.iter().map(line).collect::<String>().into(),
            ..Call::new("POST", &path, "batch=")
        };
        let Some(reply) = caller.require("range", call).await else {
            return;
        };
        let mut rest = &reply.body[..];
        for range in &ranges {
            let entry = || format!("POST {path}?batch, {}", line(range).trim_end());
            match take_entry(&mut rest).map(|bytes| self.problem(object, range, bytes)) {
                Ok(None) => {}
                Ok(Some(problem)) => return caller.violation(format!("{}: {problem}", entry())),
                Err(line) => return caller.error("range", format!("{}: the entry is '{line}', expected status 206", entry())),
            }
        }
    }

    fn problem(&self, object: u64, range: &Range<u64>, received: &[u8]) -> Option<String> {
        if received.len() as u64 != self.ranges.range_bytes {
            return Some(format!("received {} bytes, expected {}", received.len(), self.ranges.range_bytes));
        }
        let is_wrong = self.options.verify && received != content(self.options, object, range.clone());
        is_wrong.then(|| "received other bytes than were written".to_owned())
    }
}

/// The bytes of the next entry of a batch (docs/reference/batch.md, "Response"), or else its first line.
fn take_entry<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], String> {
    let line = String::from_utf8_lossy(take_line(rest));
    let length = line
        .strip_prefix("206 ")
        .and_then(|fields| fields.split(' ').next()?.parse::<usize>().ok());
    let bytes = length
        .and_then(|length| rest.split_off(..length))
        .ok_or_else(|| line.into_owned())?;
    take_line(rest);
    Ok(bytes)
}

fn take_line<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let mut parts = rest.splitn(2, |byte| *byte == b'\n');
    let line = parts.next().unwrap_or_default();
    *rest = parts.next().unwrap_or_default();
    line
}
