//! The receiver's record of the grants of one session.

use crate::Grant;
use crate::flow::schedule::Total;
use openlake_io::Notify;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

/// The size of a grant under contention, unless one frame is larger.
pub const PIECE_BYTES: u64 = 256 << 10;
/// Granted and not here yet, at most.
pub const MAX_BYTES: u64 = 1 << 20;
/// The ends of this many queued frames are recorded: as many large frames as a link queues.
const MAX_FRAME_ENDS: usize = 1024;

/// The receiver's book of one session. All positions are bytes of bulk in large frames since the link began.
#[derive(Default)]
pub struct Granting {
    pub queued: Cell<u64>,
    /// Earlier values of `queued`. A sender never splits a frame, so a grant that ends elsewhere would be exceeded.
    frame_ends: RefCell<VecDeque<u64>>,
    granted: Cell<u64>,
    arrived: Cell<u64>,
    /// Each ends when the bytes up to its position are here.
    grants: RefCell<VecDeque<(u64, Grant)>>,
    pub news: Notify,
}

impl Granting {
    /// Records the peer's total of queued bytes. If all of them have arrived, the peer is releasing its unused grant.
    pub fn hear(&self, queued: Total) {
        self.queued.set(queued.bytes);
        let mut ends = self.frame_ends.borrow_mut();
        while ends.pop_front_if(|end| *end <= self.covered()).is_some() {}
        if ends.len() < MAX_FRAME_ENDS {
            ends.push_back(queued.bytes);
        }
        drop(ends);
        if queued.bytes <= self.arrived.get() {
            self.granted.set(self.arrived.get());
            drop(self.grants.take());
        }
        self.news.notify();
    }

    /// The session is over.
    pub fn end(&self) {
        drop(self.grants.take());
        self.news.notify();
    }

    /// The granted bytes that have not arrived.
    pub fn left(&self) -> u64 {
        self.granted.get().saturating_sub(self.arrived.get())
    }

    /// The position up to which frames need no further grant.
    fn covered(&self) -> u64 {
        self.granted.get().max(self.arrived.get())
    }

    /// The size of the next grant: the queued frames that fit in a piece, or else the first one.
    pub fn missing(&self) -> u64 {
        let (covered, ends) = (self.covered(), self.frame_ends.borrow());
        let queued = self.queued.get().saturating_sub(covered);
        let mut sizes = ends.iter().map(|end| end.saturating_sub(covered)).filter(|bytes| *bytes > 0);
        let first = sizes.next().unwrap_or(PIECE_BYTES);
        let bytes = sizes.take_while(|bytes| *bytes <= PIECE_BYTES).last().unwrap_or(first).min(queued);
        let has_room = self.left() == 0 || self.left() + bytes <= MAX_BYTES;
        if has_room { bytes } else { 0 }
    }

    pub fn arrive(&self, bytes: u64) {
        let arrived = self.arrived.get() + bytes;
        self.arrived.set(arrived);
        loop {
            let next = self.grants.borrow_mut().pop_front_if(|(until, _)| *until <= arrived);
            let Some((_, grant)) = next else { break };
            grant.arrived();
        }
        self.news.notify();
    }

    pub fn grant(&self, grant: Grant, bytes: u64) -> Total {
        let granted = self.covered() + bytes;
        self.granted.set(granted);
        self.grants.borrow_mut().push_back((granted, grant));
        Total { bytes: granted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The sizes of the grants, in KiB, for frames of these sizes that are queued together.
    fn grants(frames_kib: &[u64]) -> Vec<u64> {
        let granting = Granting::default();
        let mut bytes = 0;
        for frame in frames_kib {
            bytes += frame << 10;
            granting.hear(Total { bytes });
        }
        let next = || {
            let bytes = granting.missing();
            granting.arrive(bytes);
            (bytes > 0).then_some(bytes >> 10)
        };
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn a_grant_ends_with_a_frame() {
        assert_eq!(grants(&[128, 128, 128]), [256, 128]);
        assert_eq!(grants(&[512, 128, 512, 2048, 100]), [512, 128, 512, 2048, 100]);
    }

    #[test]
    fn frames_beyond_the_recorded_ones_are_granted_in_pieces() {
        let sizes = grants(&[512; MAX_FRAME_ENDS + 1]);
        assert_eq!(sizes[MAX_FRAME_ENDS - 1..], [512, 256, 256]);
    }
}
