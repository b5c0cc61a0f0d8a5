//! Metrics of S3 over RDMA: request outcomes, reasons for fallback, and bytes transferred.

use crate::errors::{Failure, code};
use crate::message::reply::Reply;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_fabric::{FabricError, Opening, Region, Regions, RemoteRegion};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The maximum number of distinct reasons per core. There are usually few.
const REASONS: usize = 16;

/// The outcomes and bytes of RDMA requests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RdmaCounters {
    /// The body was transferred by RDMA.
    pub moved: u64,
    /// The client's memory region could not be used.
    pub declined: u64,
    /// The RDMA transfer started and failed.
    pub failed: u64,
    /// Bytes written to clients' regions.
    pub written_bytes: u64,
    /// Bytes read from clients' regions.
    pub read_bytes: u64,
    /// Why requests were declined or failed, with their number.
    pub reasons: BTreeMap<String, u64>,
}

impl RdmaCounters {
    /// Adds the counters of another core.
    pub fn merge(&mut self, other: RdmaCounters) {
        self.moved += other.moved;
        self.declined += other.declined;
        self.failed += other.failed;
        self.written_bytes += other.written_bytes;
        self.read_bytes += other.read_bytes;
        for (reason, count) in other.reasons {
            *self.reasons.entry(reason).or_default() += count;
        }
    }
}

#[derive(Default)]
struct State {
    counters: RdmaCounters,
    /// The failed transfers whose requests have no response yet.
    broken: u64,
}

impl State {
    /// Counts a request that did not use RDMA. The totals do not depend on which of the requests in flight had the failed transfer.
    fn give_up(&mut self, reason: String) {
        if self.broken > 0 {
            self.broken -= 1;
            self.counters.failed += 1;
        } else {
            self.counters.declined += 1;
        }
        let reasons = &mut self.counters.reasons;
        if reasons.len() < REASONS || reasons.contains_key(&reason) {
            *reasons.entry(reason).or_default() += 1;
        }
    }
}

/// The counters of one core.
#[derive(Clone, Default)]
pub(crate) struct RdmaMetrics(Rc<RefCell<State>>);

impl RdmaMetrics {
    /// Wraps `regions` to count their bytes here.
    pub(crate) fn watch(&self, regions: Rc<dyn Regions>) -> Rc<dyn Regions> {
        Rc::new(WatchedRegions {
            regions,
            metrics: self.clone(),
        })
    }

    /// Counts a request with a token by its response. Errors unrelated to RDMA are not counted.
    pub(crate) fn count<R>(&self, outcome: &Result<Reply<R>, Failure>) {
        let reason = match outcome {
            Ok(reply) => match value_of(&reply.lines, "x-amz-rdma-reply").as_deref() {
                None => return,
                Some("501") => value_of(&reply.lines, "x-amz-rdma-detail"),
                Some(_) => {
                    self.0.borrow_mut().counters.moved += 1;
                    return;
                }
            },
            Err(failure) if [code::RDMANotSupported, code::RDMATransferFailed].contains(&failure.code) => {
                let detail = failure.elements.iter().find(|(name, _)| *name == "Detail");
                detail.map(|(_, text)| text.clone())
            }
            Err(_) => return,
        };
        self.0.borrow_mut().give_up(reason.unwrap_or_default());
    }

    pub(crate) fn snapshot(&self) -> RdmaCounters {
        self.0.borrow().counters.clone()
    }
}

/// The value of a header in a reply's lines.
fn value_of(lines: &[u8], name: &str) -> Option<String> {
    lines.split(|byte| *byte == b'\n').find_map(|line| {
        let value = line.strip_prefix(name.as_bytes())?.strip_prefix(b": ")?;
        Some(String::from_utf8_lossy(value.trim_ascii_end()).into_owned())
    })
}

/// Opens regions that count their bytes.
struct WatchedRegions {
    regions: Rc<dyn Regions>,
    metrics: RdmaMetrics,
}

impl Regions for WatchedRegions {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(async {
            Ok(Rc::new(WatchedRegion {
                region: self.regions.open(region).await?,
                tally: Tally {
                    metrics: self.metrics.clone(),
                    is_broken: Rc::default(),
                },
            }) as Rc<dyn Region>)
        })
    }

    fn is_off(&self) -> bool {
        self.regions.is_off()
    }
}

struct WatchedRegion {
    region: Rc<dyn Region>,
    tally: Tally,
}

/// The counters of one region.
#[derive(Clone)]
struct Tally {
    metrics: RdmaMetrics,
    is_broken: Rc<Cell<bool>>,
}

impl Tally {
    /// Counts what arrived, and the first transfer that did not.
    fn note<T>(&self, outcome: &Result<T, FabricError>, count: impl FnOnce(&mut RdmaCounters)) {
        let mut state = self.metrics.0.borrow_mut();
        if outcome.is_ok() {
            count(&mut state.counters);
        } else if !self.is_broken.replace(true) {
            state.broken += 1;
        }
    }
}

impl Region for WatchedRegion {
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        let (length, tally) = (bytes.len() as u64, self.tally.clone());
        let written = self.region.write(offset, bytes);
        async move {
            let outcome = written.await;
            tally.note(&outcome, |counters| counters.written_bytes += length);
            outcome
        }
        .boxed_local()
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        let tally = self.tally.clone();
        let read = self.region.read(offset, length);
        async move {
            let outcome = read.await;
            tally.note(&outcome, |counters| counters.read_bytes += length as u64);
            outcome
        }
        .boxed_local()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_fabric::Wire;
    use std::future::ready;

    /// A region of 100 bytes. Access beyond them fails.
    struct Small;

    impl Regions for Small {
        fn open<'a>(&'a self, _region: &'a RemoteRegion) -> Opening<'a> {
            Box::pin(ready(Ok(Rc::new(Small) as Rc<dyn Region>)))
        }
    }

    impl Region for Small {
        fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
            let fits = offset + bytes.len() as u64 <= 100;
            ready(if fits { Ok(()) } else { Err(FabricError("too far".to_owned())) }).boxed_local()
        }
        fn read(&self, _offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
            ready(Ok(Bytes::from(vec![0; length]))).boxed_local()
        }
    }

    fn reply_with(headers: &[(&str, &str)]) -> Result<Reply<()>, Failure> {
        let mut reply = Reply::new(200);
        headers.iter().for_each(|(name, value)| reply.header(name, value));
        Ok(reply)
    }

    #[test]
    fn only_bytes_that_arrived_are_counted() {
        let metrics = RdmaMetrics::default();
        let remote = RemoteRegion {
            wire: Wire::Shm,
            endpoint: Vec::new(),
            address: 0,
            length: 100,
            key: 0,
        };
        let regions = metrics.watch(Rc::new(Small));
        let region = regions.open(&remote).now_or_never().expect("it is ready").expect("it opens");
        assert_eq!(region.write(0, Bytes::from_static(b"1234567")).now_or_never(), Some(Ok(())));
        for offset in [99, 200] {
            let late = region.write(offset, Bytes::from_static(b"1234567")).now_or_never();
            assert_eq!(late, Some(Err(FabricError("too far".to_owned()))));
        }
        assert!(region.read(0, 50).now_or_never().is_some_and(|read| read.is_ok()));
        let seen = metrics.snapshot();
        assert_eq!((seen.written_bytes, seen.read_bytes), (7, 50));
        // The request with the failed transfer, and another one.
        for _ in 0..2 {
            metrics.count(&reply_with(&[("x-amz-rdma-reply", "501"), ("x-amz-rdma-detail", "too far")]));
        }
        let seen = metrics.snapshot();
        assert_eq!((seen.failed, seen.declined), (1, 1));
    }

    #[test]
    fn requests_are_counted_by_their_response() {
        let metrics = RdmaMetrics::default();
        let no_nic = ("x-amz-rdma-detail", "no card");
        let declined = Failure::plain(code::RDMANotSupported).with_element("Detail", "no card".to_owned());
        let outcomes = [
            reply_with(&[("x-amz-rdma-reply", "206")]),
            reply_with(&[("x-amz-rdma-reply", "501"), no_nic]),
            Err(declined),
            // A HEAD, and an object that is not there.
            reply_with(&[]),
            Err(Failure::plain(code::NoSuchKey)),
        ];
        outcomes.iter().for_each(|outcome| metrics.count(outcome));
        for number in 0..100 {
            metrics.count(&reply_with(&[
                ("x-amz-rdma-reply", "501"),
                ("x-amz-rdma-detail", &number.to_string()),
            ]));
        }
        let seen = metrics.snapshot();
        assert_eq!((seen.moved, seen.declined, seen.failed), (1, 102, 0));
        assert_eq!((seen.reasons.get("no card"), seen.reasons.len()), (Some(&2), REASONS));
        let mut sum = seen.clone();
        sum.merge(seen);
        assert_eq!((sum.declined, sum.reasons.get("no card")), (204, Some(&4)));
    }
}
