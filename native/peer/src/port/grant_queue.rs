//! Weighted fair queuing of the requests for grants (pacing.md, "Priorities").
//!
//! Each urgency has a share of the port and may use the shares of idle ones. Within an urgency, each user gets an equal share for each
//! sending node.

use openlake_qos::{FairQueue, User};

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

/// For whom bytes come, and from which node.
pub type Flow = (User, u32);

/// All that wait for a port.
pub struct GrantQueue<T> {
    classes: [Class<T>; Urgency::ALL.len()],
    /// The virtual time of the class that was served last. An idle class does not accumulate a claim.
    level: u64,
}

/// The requests of one urgency.
struct Class<T> {
    /// The cost of what it was given.
    given: u64,
    waiting: FairQueue<Flow, T>,
}

impl<T> Default for GrantQueue<T> {
    fn default() -> GrantQueue<T> {
        let class = |_| Class {
            given: 0,
            waiting: FairQueue::default(),
        };
        GrantQueue {
            classes: Urgency::ALL.map(class),
            level: 0,
        }
    }
}

impl<T> GrantQueue<T> {
    pub fn is_empty(&self) -> bool {
        self.classes.iter().all(|class| class.waiting.is_empty())
    }

    pub fn enter(&mut self, flow: Flow, urgency: Urgency, bytes: u64, waiter: T) {
        let class = &mut self.classes[urgency as usize];
        if class.waiting.is_empty() {
            class.given = class.given.max(self.level);
        }
        class.waiting.push(flow, bytes, waiter);
    }

    /// The next request to serve, and its bytes.
    pub fn first(&self) -> Option<(u64, &T)> {
        let (_, bytes, waiter) = self.classes[self.next_urgency()? as usize].waiting.heads().next()?;
        Some((bytes, waiter))
    }

    /// Removes the next request. If `served`, its bytes are charged to its flow and urgency.
    pub fn take_first(&mut self, served: bool) -> Option<T> {
        let urgency = self.next_urgency()?;
        let class = &mut self.classes[urgency as usize];
        let (flow, bytes, _) = class.waiting.heads().next()?;
        if !served {
            return class.waiting.discard(flow);
        }
        self.level = class.given;
        class.given += bytes * urgency.cost();
        class.waiting.serve(flow)
    }

    fn next_urgency(&self) -> Option<Urgency> {
        let class = |urgency: &Urgency| &self.classes[*urgency as usize];
        let waiting = Urgency::ALL.into_iter().filter(|urgency| !class(urgency).waiting.is_empty());
        waiting.min_by_key(|urgency| class(urgency).given)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn from(node: u32) -> Flow {
        (User::NODE, node)
    }

    /// Serves `bytes` in all to what always waits again. Returns what each of them got.
    fn serve(always: &[(Flow, Urgency, u64)], bytes: u64) -> Vec<u64> {
        let mut queue = GrantQueue::default();
        let enter = |queue: &mut GrantQueue<usize>, waiter: usize| {
            let (flow, urgency, bytes) = always[waiter];
            queue.enter(flow, urgency, bytes, waiter);
        };
        (0..always.len()).for_each(|index| enter(&mut queue, index));
        let mut got = vec![0; always.len()];
        while got.iter().sum::<u64>() < bytes {
            let next = queue.take_first(true).expect("all of them wait");
            got[next] += always[next].2;
            enter(&mut queue, next);
        }
        got
    }

    #[test]
    fn readers_come_before_uploads_and_these_before_healing_but_all_get_something() {
        let got = serve(&Urgency::ALL.map(|urgency| (from(1), urgency, 10)), 21_000);
        for (got, share) in got.into_iter().zip([16_000_u64, 4_000, 1_000]) {
            assert!(got.abs_diff(share) <= 20, "{got} of {share}");
        }
    }

    #[test]
    fn a_user_with_one_request_gets_as_much_as_one_with_many() {
        let mut always = vec![((User::named("busy"), 1), Urgency::Read, 10); 16];
        always.push(((User::named("other"), 1), Urgency::Read, 10));
        assert!(serve(&always, 10_000)[16].abs_diff(5_000) <= 20);
    }

    #[test]
    fn who_asks_for_little_is_next() {
        let mut queue = GrantQueue::default();
        for _ in 0..100 {
            queue.enter(from(1), Urgency::Upload, 1000, 1000);
        }
        assert!((0..50).all(|_| queue.take_first(true).is_some()));
        for (node, urgency, bytes) in [(2, Urgency::Upload, 7), (1, Urgency::Read, 8)] {
            queue.enter(from(node), urgency, bytes, bytes);
            let next_two = [queue.take_first(true), queue.take_first(true)];
            assert!(next_two.contains(&Some(bytes)), "behind one at most");
        }
    }

    #[test]
    fn a_canceled_request_is_not_charged_to_its_node() {
        let mut queue = GrantQueue::default();
        for (node, bytes) in [(1, 1 << 30), (1, 1), (2, 2)] {
            queue.enter(from(node), Urgency::Read, bytes, bytes);
        }
        let taken = [false, true, true].map(|served| queue.take_first(served));
        assert_eq!(taken, [Some(1 << 30), Some(1), Some(2)]);
        assert!(queue.is_empty() && queue.first().is_none());
    }
}
