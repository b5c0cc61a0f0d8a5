//! The loop of one connection during a transfer in parts: takes the next part, and uploads or downloads it.

use crate::client::Call;
use crate::options::BenchOptions;
use crate::worker::caller::Caller;
use bytes::Bytes;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// How the objects of a run are divided, and what they contain.
#[derive(Clone, Copy)]
pub struct Parts {
    /// Of each part, except the last.
    pub size_bytes: u64,
    /// The bytes of a part, which has `range` of the object.
    pub content: fn(options: &BenchOptions, object: u64, part: u64, range: Range<u64>) -> Vec<u8>,
    /// Once set, no further part begins.
    pub interrupted: &'static AtomicBool,
}

/// The upload or the download of one object, which all connections share.
pub struct Transfer {
    options: Arc<BenchOptions>,
    parts: Parts,
    /// Of the object.
    number: u64,
    path: String,
    /// The query that names the multipart upload. `None`: this is a download.
    upload: Option<String>,
    begun: AtomicU64,
    failed: AtomicBool,
}

/// A part that was transferred.
pub struct Part {
    /// From 1.
    pub number: u64,
    /// Empty for a download.
    pub etag: String,
}

impl Transfer {
    pub fn new(options: &Arc<BenchOptions>, parts: Parts, number: u64, path: &str, upload: Option<&str>) -> Transfer {
        Transfer {
            options: options.clone(),
            parts,
            number,
            path: path.to_owned(),
            upload: upload.map(str::to_owned),
            begun: AtomicU64::new(0),
            failed: AtomicBool::new(false),
        }
    }

    pub fn part_count(&self) -> u64 {
        self.options.size_bytes.div_ceil(self.parts.size_bytes)
    }

    /// Transfers parts until none is left, one has failed on any connection, or the run is interrupted.
    pub async fn work(&self, caller: &mut Caller) -> Vec<Part> {
        let mut parts = Vec::new();
        while !self.failed.load(Ordering::Relaxed) && !self.parts.interrupted.load(Ordering::Relaxed) {
            let number = self.begun.fetch_add(1, Ordering::Relaxed) + 1;
            if number > self.part_count() {
                break;
            }
            let start = (number - 1) * self.parts.size_bytes;
            let range = start..self.options.size_bytes.min(start + self.parts.size_bytes);
            let etag = match &self.upload {
                Some(upload) => self.save(caller, upload, number, range).await,
                None => self.restore(caller, number, range).await.map(|()| String::new()),
            };
            match etag {
                Some(etag) => parts.push(Part { number, etag }),
                None => self.failed.store(true, Ordering::Relaxed),
            }
        }
        parts
    }

    fn content(&self, part: u64, range: Range<u64>) -> Vec<u8> {
        (self.parts.content)(&self.options, self.number, part, range)
    }

    async fn save(&self, caller: &mut Caller, upload: &str, part: u64, range: Range<u64>) -> Option<String> {
        let query = format!("partNumber={part}&{upload}");
        let call = Call {
            body: Bytes::from(self.content(part, range)),
            payload: self.options.payload,
            ..Call::new("PUT", &self.path, &query)
        };
        let etag = caller.require("save-part", call).await?.etag;
        if etag.is_none() {
            caller.violation(format!("PUT {} part {part}: the response has no ETag", self.path));
        }
        etag
    }

    async fn restore(&self, caller: &mut Caller, part: u64, range: Range<u64>) -> Option<()> {
        let size_bytes = range.end - range.start;
        let call = Call {
            range: Some(range.clone()),
            ..Call::new("GET", &self.path, "")
        };
        let body = caller.require("restore-part", call).await?.body;
        let problem = if body.len() as u64 != size_bytes {
            format!("received {} bytes, expected {size_bytes}", body.len())
        } else if self.options.verify && body != self.content(part, range) {
            "received other bytes than were saved".to_owned()
        } else {
            return Some(());
        };
        caller.violation(format!("GET {} part {part}: {problem}", self.path));
        None
    }
}
