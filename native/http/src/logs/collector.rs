//! The queue of log records that await delivery, shared by all cores of a node.

use crate::logs::bucket_log::LogPlace;
use openlake_io::Instant;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// A batch of this size for one destination is delivered immediately.
const FULL_BYTES: usize = 4 << 20;
/// If deliveries fail, or are slower than requests, lines are dropped and counted.
const MAX_BYTES: usize = 64 << 20;

/// Lines for one object.
struct Batch {
    lines: Vec<u8>,
    /// The arrival time of the first record.
    since: Instant,
}

#[derive(Default)]
struct Waiting {
    batches: HashMap<Arc<LogPlace>, Batch>,
    bytes: usize,
    dropped: u64,
}

impl Waiting {
    /// Makes room for a destination by dropping records of destinations with longer queues, so that one full target bucket cannot block
    /// other logs. Returns false if there is no room.
    fn make_room(&mut self, place: &LogPlace, bytes: usize) -> bool {
        while self.bytes + bytes > MAX_BYTES {
            let own_bytes = bytes + self.batches.get(place).map_or(0, |batch| batch.lines.len());
            let largest = self.batches.iter().max_by_key(|(_, batch)| batch.lines.len());
            let larger = largest
                .filter(|(_, batch)| batch.lines.len() > own_bytes)
                .map(|(place, _)| place.clone());
            let Some(batch) = larger.and_then(|place| self.batches.remove(&place)) else {
                return false;
            };
            self.bytes -= batch.lines.len();
            self.dropped += count(&batch.lines);
        }
        true
    }
}

/// The lines of a node. One for all cores.
#[derive(Default)]
pub struct LogCollector(Mutex<Waiting>);

impl LogCollector {
    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.0.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
    /// Adds a line, without its end.
    pub(crate) fn add(&self, place: Arc<LogPlace>, line: &str, now: Instant) {
        let mut waiting = self.waiting();
        if !waiting.make_room(&place, line.len() + 1) {
            waiting.dropped += 1;
            return;
        }
        waiting.bytes += line.len() + 1;
        let batch = waiting.batches.entry(place).or_insert_with(|| Batch {
            lines: Vec::new(),
            since: now,
        });
        batch.lines.extend_from_slice(line.as_bytes());
        batch.lines.push(b'\n');
    }
    /// Takes the batches that are full or older than `max_wait`.
    pub(crate) fn take(&self, now: Instant, max_wait: Duration) -> Vec<(Arc<LogPlace>, Vec<u8>)> {
        let mut waiting = self.waiting();
        let is_due = |_: &Arc<LogPlace>, batch: &mut Batch| batch.lines.len() >= FULL_BYTES || now.since(batch.since) >= max_wait;
        let due: Vec<_> = waiting
            .batches
            .extract_if(is_due)
            .map(|(place, batch)| (place, batch.lines))
            .collect();
        waiting.bytes -= due.iter().map(|(_, lines)| lines.len()).sum::<usize>();
        due
    }
    /// Requeues records for a retry after the same delay, as far as they fit.
    pub(crate) fn give_back(&self, place: Arc<LogPlace>, mut lines: Vec<u8>, now: Instant) {
        let mut waiting = self.waiting();
        if !waiting.make_room(&place, lines.len()) {
            waiting.dropped += count(&lines);
            return;
        }
        waiting.bytes += lines.len();
        if let Some(newer) = waiting.batches.remove(&place) {
            lines.extend_from_slice(&newer.lines);
        }
        waiting.batches.insert(place, Batch { lines, since: now });
    }
    /// How many lines were dropped since the last call.
    pub(crate) fn take_dropped(&self) -> u64 {
        std::mem::take(&mut self.waiting().dropped)
    }
}

/// The number of records.
pub(crate) fn count(lines: &[u8]) -> u64 {
    lines.iter().filter(|byte| **byte == b'\n').count() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_WAIT: Duration = Duration::from_secs(60);

    fn at(seconds: u64) -> Instant {
        Instant(seconds * 1_000_000_000)
    }

    fn place(bucket: &str) -> Arc<LogPlace> {
        Arc::new(LogPlace {
            bucket: bucket.to_owned(),
            ..LogPlace::default()
        })
    }

    #[test]
    fn lines_wait_for_company_but_not_for_ever() {
        let collector = LogCollector::default();
        collector.add(place("a"), "1", at(0));
        collector.add(place("b"), "x", at(30));
        collector.add(place("a"), "2", at(59));
        assert!(collector.take(at(59), MAX_WAIT).is_empty());
        let due = collector.take(at(60), MAX_WAIT);
        assert_eq!(due.len(), 1);
        assert_eq!((due[0].0.bucket.as_str(), due[0].1.as_slice()), ("a", &b"1\n2\n"[..]));
        assert_eq!(collector.take(at(60), Duration::ZERO).len(), 1, "a node that ends takes all");
    }

    #[test]
    fn a_failed_delivery_keeps_the_order_of_lines() {
        let collector = LogCollector::default();
        collector.add(place("a"), "1", at(0));
        let (name, lines) = collector.take(at(60), MAX_WAIT).remove(0);
        collector.add(place("a"), "2", at(61));
        collector.give_back(name, lines, at(62));
        assert!(collector.take(at(121), MAX_WAIT).is_empty());
        assert_eq!(collector.take(at(122), MAX_WAIT)[0].1, b"1\n2\n");
    }

    #[test]
    fn what_cannot_be_delivered_takes_a_bounded_space() {
        let collector = LogCollector::default();
        let line = "x".repeat(1 << 20);
        (0..100).for_each(|_| collector.add(place("a"), &line, at(0)));
        let (name, lines) = collector.take(at(0), MAX_WAIT).remove(0);
        let kept = count(&lines);
        assert_eq!((kept, collector.take_dropped()), (63, 37));
        collector.add(place("b"), &line, at(0));
        collector.add(place("b"), &line, at(0));
        collector.give_back(name, lines, at(0));
        assert_eq!((collector.take_dropped(), collector.take_dropped()), (kept, 0));
    }

    #[test]
    fn a_place_that_takes_nothing_keeps_no_lines_from_others() {
        let collector = LogCollector::default();
        let line = "x".repeat((1 << 20) - 1);
        (0..64).for_each(|_| collector.add(place("full"), &line, at(0)));
        collector.add(place("audit"), "who did what", at(0));
        let due = collector.take(at(60), MAX_WAIT);
        assert_eq!(due, [(place("audit"), b"who did what\n".to_vec())]);
        assert_eq!(collector.take_dropped(), 64);
    }
}
