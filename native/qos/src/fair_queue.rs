//! The queue in which all requests wait for a shared resource (fair-shares.md, "The queue").
//!
//! Each flow, usually a user, has a FIFO of its own. The flow that holds least of the resource is next. Among equals it is the one that was
//! served least, as in start-time fair queuing, so an idle flow accumulates no claim.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Items of type `T` that wait in flows of type `K`.
pub struct FairQueue<K, T> {
    flows: BTreeMap<K, Flow<T>>,
    /// The flows that have items.
    order: BTreeSet<Rank<K>>,
    /// The service that the last flow had received when it was served.
    virtual_time: u64,
    holders: usize,
}

/// What a flow holds, the service that it has received, and its key.
type Rank<K> = (u64, u64, K);

struct Flow<T> {
    held: u64,
    served: u64,
    /// Each item with its cost.
    waiting: VecDeque<(u64, T)>,
}

impl<K, T> Default for FairQueue<K, T> {
    fn default() -> Self {
        FairQueue {
            flows: BTreeMap::new(),
            order: BTreeSet::new(),
            virtual_time: 0,
            holders: 0,
        }
    }
}

impl<K: Copy + Ord, T> FairQueue<K, T> {
    pub fn is_empty(&self) -> bool {
        self.order.is_empty()
    }

    pub fn push(&mut self, key: K, cost: u64, item: T) {
        self.push_after(key, cost, item, |_| true);
    }

    /// Inserts an item after those of its flow that go first. These must be at the front of the flow.
    pub fn push_after(&mut self, key: K, cost: u64, item: T, goes_first: impl Fn(&T) -> bool) {
        let virtual_time = self.virtual_time;
        self.change(key, |flow| {
            if flow.waiting.is_empty() {
                flow.served = flow.served.max(virtual_time);
            }
            let position = flow.waiting.partition_point(|(_, other)| goes_first(other));
            flow.waiting.insert(position, (cost, item));
        });
    }

    /// The first item of each flow with its cost, in the order in which they are due.
    pub fn heads(&self) -> impl Iterator<Item = (K, u64, &T)> {
        self.order.iter().filter_map(|(_, _, key)| {
            let (cost, item) = self.flows.get(key)?.waiting.front()?;
            Some((*key, *cost, item))
        })
    }

    /// Removes the first item of a flow, and charges its cost to that flow.
    pub fn serve(&mut self, key: K) -> Option<T> {
        let (start, item) = self.change(key, |flow| {
            let (cost, item) = flow.waiting.pop_front()?;
            flow.served += cost;
            Some((flow.served - cost, item))
        })?;
        self.virtual_time = self.virtual_time.max(start);
        self.forget_idle_flows();
        Some(item)
    }

    /// Removes the first item of a flow without a charge.
    pub fn discard(&mut self, key: K) -> Option<T> {
        let (_, item) = self.change(key, |flow| flow.waiting.pop_front())?;
        self.forget_idle_flows();
        Some(item)
    }

    /// Lets the flows that wait now, or begin to, get this much service before a flow of equal holdings is served again.
    pub fn defer(&mut self, key: K, service: u64) {
        let served = self.virtual_time + service;
        if !self.is_empty() {
            self.change(key, |flow| flow.served = flow.served.max(served));
        }
    }

    /// How much of the resource a flow holds.
    pub fn held(&self, key: K) -> u64 {
        self.flows.get(&key).map_or(0, |flow| flow.held)
    }

    /// How many flows hold any of it.
    pub fn holders(&self) -> usize {
        self.holders
    }

    pub fn hold(&mut self, key: K, amount: u64) {
        self.change(key, |flow| flow.held += amount);
    }

    pub fn release(&mut self, key: K, amount: u64) {
        self.change(key, |flow| flow.held -= amount);
    }

    /// Changes a flow, and keeps its place in the order right.
    fn change<R>(&mut self, key: K, change: impl FnOnce(&mut Flow<T>) -> R) -> R {
        let flow = self.flows.entry(key).or_insert_with(|| Flow {
            held: 0,
            served: 0,
            waiting: VecDeque::new(),
        });
        if !flow.waiting.is_empty() {
            self.order.remove(&(flow.held, flow.served, key));
        }
        self.holders -= usize::from(flow.held > 0);
        let result = change(flow);
        self.holders += usize::from(flow.held > 0);
        if !flow.waiting.is_empty() {
            self.order.insert((flow.held, flow.served, key));
        } else if flow.held == 0 && flow.served <= self.virtual_time {
            self.flows.remove(&key);
        }
        result
    }

    /// Once nobody waits, past service is no reason to make a flow wait later.
    fn forget_idle_flows(&mut self) {
        if self.order.is_empty() {
            self.flows.retain(|_, flow| flow.held > 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn serve_next<T>(queue: &mut FairQueue<u8, T>) -> Option<T> {
        let (key, _, _) = queue.heads().next()?;
        queue.serve(key)
    }

    #[test]
    fn the_flow_that_holds_least_is_next_however_much_it_was_served() {
        let mut queue = FairQueue::default();
        queue.hold(1, 10);
        (0..3).for_each(|_| queue.push(1, 1, "holder"));
        (0..3).for_each(|_| queue.push(2, 1000, "other"));
        assert_eq!([(); 2].map(|()| serve_next(&mut queue)), [Some("other"); 2]);
        queue.release(1, 10);
        assert_eq!(serve_next(&mut queue), Some("holder"));
    }

    #[test]
    fn an_idle_flow_accumulates_no_claim() {
        let mut queue = FairQueue::default();
        (0..100).for_each(|_| queue.push(1, 10, 1));
        assert!((0..50).all(|_| serve_next(&mut queue) == Some(1)));
        (0..100).for_each(|_| queue.push(2, 10, 2));
        let of_newcomer = (0..20).filter(|_| serve_next(&mut queue) == Some(2)).count();
        assert!((10..=11).contains(&of_newcomer), "{of_newcomer}");
    }

    proptest! {
        #[test]
        fn flows_get_the_same_whatever_their_costs_and_backlogs(flows in prop::collection::vec((1..1_000_u64, 2..70_usize), 1..10)) {
            let mut queue = FairQueue::default();
            for (index, (cost, backlog)) in flows.iter().enumerate() {
                (0..*backlog).for_each(|_| queue.push(index as u8, *cost, index));
            }
            let (mut got, each) = (vec![0; flows.len()], 50_000);
            while got.iter().sum::<u64>() < each * flows.len() as u64 {
                let index = serve_next(&mut queue).expect("all of them wait");
                got[index] += flows[index].0;
                queue.push(index as u8, flows[index].0, index);
            }
            prop_assert!(got.iter().all(|got| got.abs_diff(each) <= 2_000), "{got:?}");
        }

        #[test]
        fn every_item_leaves_once_in_the_order_of_its_flow(steps in prop::collection::vec((0..4_u8, 0..100_u64, 0..4_u8), 0..80)) {
            let (mut queue, mut left) = (FairQueue::default(), Vec::new());
            for (number, (key, cost, then)) in steps.iter().enumerate() {
                queue.push(*key, *cost, (*key, number));
                match then {
                    0 => left.extend(serve_next(&mut queue)),
                    1 => left.extend(queue.discard(*key)),
                    2 => queue.hold(*key, *cost),
                    _ => queue.release(*key, queue.held(*key)),
                }
            }
            left.extend(std::iter::from_fn(|| serve_next(&mut queue)));
            prop_assert_eq!(left.len(), steps.len());
            for key in 0..4 {
                prop_assert!(left.iter().filter(|item| item.0 == key).is_sorted());
                queue.release(key, queue.held(key));
            }
            queue.forget_idle_flows();
            prop_assert!(queue.flows.is_empty() && queue.holders() == 0);
        }
    }
}
