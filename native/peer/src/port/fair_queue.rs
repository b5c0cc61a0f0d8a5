//! Weighted fair queuing of the requests for grants (pacing.md, "Priorities").
//!
//! Each urgency has a share of the port and may use the shares of idle ones. Within an urgency, all sending nodes get equal shares. The one
//! that has received least relative to its share is served next, so none starves and small requests hardly wait.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The priority class of a transfer, highest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// Object reads.
    Read,
    /// Object writes, such as checkpoints.
    Upload,
    Healing,
}

impl Urgency {
    /// All of them, by their numbers.
    pub const ALL: [Urgency; 3] = [Urgency::Read, Urgency::Upload, Urgency::Healing];

    /// The inverse weight: under full contention, reads, uploads and healing share the port 16:4:1.
    fn cost(self) -> u64 {
        match self {
            Urgency::Read => 1,
            Urgency::Upload => 4,
            Urgency::Healing => 16,
        }
    }
}

/// A request for a grant.
pub struct Waiting<T> {
    pub bytes: u64,
    /// Notifies the requester.
    pub waiter: T,
}

/// All that wait for a port.
pub struct FairQueue<T> {
    queues: [Queue<T>; Urgency::ALL.len()],
    /// The virtual time of the queue that was served last. An idle queue does not accumulate a claim.
    level: u64,
}

/// The requests of one urgency.
struct Queue<T> {
    /// The cost of what it was given.
    given: u64,
    senders: BTreeMap<u32, Sender<T>>,
    /// The senders with waiting requests, ordered by bytes granted.
    order: BTreeSet<(u64, u32)>,
    /// As [`FairQueue::level`], of senders.
    level: u64,
}

/// The waiting requests for one sending node.
struct Sender<T> {
    given: u64,
    waiting: VecDeque<Waiting<T>>,
}

impl<T> Default for FairQueue<T> {
    fn default() -> FairQueue<T> {
        let queue = |_| Queue {
            given: 0,
            senders: BTreeMap::new(),
            order: BTreeSet::new(),
            level: 0,
        };
        FairQueue {
            queues: Urgency::ALL.map(queue),
            level: 0,
        }
    }
}

impl<T> FairQueue<T> {
    pub fn is_empty(&self) -> bool {
        self.queues.iter().all(|queue| queue.order.is_empty())
    }

    /// Queues a request for bytes from `node`.
    pub fn enter(&mut self, node: u32, urgency: Urgency, waiting: Waiting<T>) {
        let queue = &mut self.queues[urgency as usize];
        if queue.order.is_empty() {
            queue.given = queue.given.max(self.level);
        }
        let sender = queue.senders.entry(node).or_insert_with(|| Sender {
            given: 0,
            waiting: VecDeque::new(),
        });
        if sender.waiting.is_empty() {
            sender.given = sender.given.max(queue.level);
            queue.order.insert((sender.given, node));
        }
        sender.waiting.push_back(waiting);
    }

    /// The next request to serve.
    pub fn first(&self) -> Option<&Waiting<T>> {
        let (urgency, node) = self.next()?;
        self.queues[urgency as usize].senders.get(&node)?.waiting.front()
    }

    /// Removes the next request. If `served`, its bytes are charged to its node and urgency.
    pub fn take_first(&mut self, served: bool) -> Option<Waiting<T>> {
        let (urgency, node) = self.next()?;
        let queue = &mut self.queues[urgency as usize];
        let sender = queue.senders.get_mut(&node)?;
        let first = sender.waiting.pop_front()?;
        queue.order.remove(&(sender.given, node));
        if served {
            (self.level, queue.level) = (queue.given, sender.given);
            queue.given += first.bytes * urgency.cost();
            sender.given += first.bytes;
        }
        if !sender.waiting.is_empty() {
            queue.order.insert((sender.given, node));
        }
        Some(first)
    }

    fn next(&self) -> Option<(Urgency, u32)> {
        let waits = |urgency: &Urgency| !self.queues[*urgency as usize].order.is_empty();
        let urgency = Urgency::ALL
            .into_iter()
            .filter(waits)
            .min_by_key(|urgency| self.queues[*urgency as usize].given)?;
        let (_, node) = self.queues[urgency as usize].order.first()?;
        Some((urgency, *node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn waiting(bytes: u64) -> Waiting<()> {
        Waiting { bytes, waiter: () }
    }

    /// Serves `bytes` in all to what always waits again. Returns what each of them got.
    fn serve(always: &[(u32, Urgency, u64)], bytes: u64) -> Vec<u64> {
        let mut queue = FairQueue::default();
        let enter = |queue: &mut FairQueue<usize>, waiter: usize| {
            let (node, urgency, bytes) = always[waiter];
            queue.enter(node, urgency, Waiting { bytes, waiter });
        };
        (0..always.len()).for_each(|index| enter(&mut queue, index));
        let mut got = vec![0; always.len()];
        while got.iter().sum::<u64>() < bytes {
            let next = queue.take_first(true).expect("all of them wait");
            got[next.waiter] += next.bytes;
            enter(&mut queue, next.waiter);
        }
        got
    }

    #[test]
    fn readers_come_before_uploads_and_these_before_healing_but_all_get_something() {
        let got = serve(
            &[(1, Urgency::Read, 10), (1, Urgency::Upload, 10), (1, Urgency::Healing, 10)],
            21_000,
        );
        for (got, share) in got.into_iter().zip([16_000_u64, 4_000, 1_000]) {
            assert!(got.abs_diff(share) <= 20, "{got} of {share}");
        }
    }

    #[test]
    fn who_asks_for_little_is_next() {
        let mut queue = FairQueue::default();
        for _ in 0..100 {
            queue.enter(1, Urgency::Upload, waiting(1000));
        }
        assert!((0..50).all(|_| queue.take_first(true).is_some()));
        for (node, urgency, bytes) in [(2, Urgency::Upload, 7), (1, Urgency::Read, 8)] {
            queue.enter(node, urgency, waiting(bytes));
            let next_two = [queue.take_first(true), queue.take_first(true)];
            assert!(next_two.iter().flatten().any(|next| next.bytes == bytes), "behind one at most");
        }
    }

    #[test]
    fn a_canceled_request_is_not_charged_to_its_node() {
        let mut queue = FairQueue::default();
        queue.enter(1, Urgency::Read, waiting(1 << 30));
        queue.enter(1, Urgency::Read, waiting(1));
        queue.enter(2, Urgency::Read, waiting(2));
        assert_eq!(queue.take_first(false).map(|gone| gone.bytes), Some(1 << 30));
        assert_eq!(queue.take_first(true).map(|next| next.bytes), Some(1));
        assert_eq!(queue.take_first(true).map(|next| next.bytes), Some(2));
        assert!(queue.is_empty() && queue.first().is_none());
    }

    proptest! {
        #[test]
        fn nodes_get_the_same_however_large_their_pieces_are(sizes in prop::collection::vec(1..1_000_u64, 1..20)) {
            let most = *sizes.iter().max().expect("one at least");
            let always: Vec<(u32, Urgency, u64)> = (1..).zip(&sizes).map(|(node, bytes)| (node, Urgency::Read, *bytes)).collect();
            let each = 100 * most;
            for got in serve(&always, each * sizes.len() as u64) {
                prop_assert!(got.abs_diff(each) <= 2 * most, "{got} of {each}");
            }
        }

        #[test]
        fn everyone_comes_out_once(all in prop::collection::vec((0..5_u32, 0..3_usize, 0..1_000_u64, any::<bool>()), 0..60)) {
            let mut queue = FairQueue::default();
            let mut out = Vec::new();
            for (waiter, (node, urgency, bytes, take)) in all.iter().enumerate() {
                queue.enter(*node, Urgency::ALL[*urgency], Waiting { bytes: *bytes, waiter });
                if *take {
                    out.extend(queue.take_first(true).map(|next| next.waiter));
                }
            }
            out.extend(std::iter::from_fn(|| queue.take_first(true)).map(|next| next.waiter));
            out.sort_unstable();
            prop_assert_eq!(out, (0..all.len()).collect::<Vec<_>>());
        }
    }
}
