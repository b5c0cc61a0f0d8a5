//! Limits the number and the memory of queue pairs, in total and per user.

use crate::queue_pair::NoQueuePair;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// A NIC slows down when its connections exceed its cache, which holds a few hundred.
const PAIRS: usize = 1024;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Amount {
    pairs: usize,
    bytes: u64,
}

impl Amount {
    /// The amount with one more queue pair, if that is within the limit.
    fn with(self, bytes: u64, limit: Amount) -> Option<Amount> {
        let more = Amount {
            pairs: self.pairs + 1,
            bytes: self.bytes + bytes,
        };
        (more.pairs <= limit.pairs && more.bytes <= limit.bytes).then_some(more)
    }

    fn without(self, bytes: u64) -> Amount {
        Amount {
            pairs: self.pairs - 1,
            bytes: self.bytes - bytes,
        }
    }
}

#[derive(Default)]
struct Taken {
    all: Amount,
    by_user: HashMap<String, Amount>,
}

/// The limits, and what is taken.
pub(crate) struct Room {
    limit: Amount,
    /// Half of all: whatever one user does, there is something left for others.
    limit_of_user: Amount,
    taken: Mutex<Taken>,
}

/// One queue pair's reservation, released on drop.
pub(crate) struct Share {
    room: Arc<Room>,
    user: String,
    pub(crate) bytes: u64,
}

impl Room {
    pub(crate) fn new(bytes: u64) -> Arc<Room> {
        Arc::new(Room {
            limit: Amount { pairs: PAIRS, bytes },
            limit_of_user: Amount {
                pairs: PAIRS / 2,
                bytes: bytes / 2,
            },
            taken: Mutex::default(),
        })
    }

    /// Reserves one queue pair with `bytes` of memory.
    pub(crate) fn take(self: &Arc<Room>, user: &str, bytes: u64) -> Result<Share, NoQueuePair> {
        if bytes > self.limit_of_user.bytes {
            return Err(NoQueuePair::TooLarge(self.limit_of_user.bytes));
        }
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let own = taken.by_user.get(user).copied().unwrap_or_default();
        let (Some(all), Some(own)) = (taken.all.with(bytes, self.limit), own.with(bytes, self.limit_of_user)) else {
            return Err(NoQueuePair::Busy);
        };
        taken.all = all;
        taken.by_user.insert(user.to_owned(), own);
        Ok(Share {
            room: self.clone(),
            user: user.to_owned(),
            bytes,
        })
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut taken = self.room.taken.lock().unwrap_or_else(PoisonError::into_inner);
        taken.all = taken.all.without(self.bytes);
        if let Some(own) = taken.by_user.get_mut(&self.user) {
            *own = own.without(self.bytes);
            if own.pairs == 0 {
                taken.by_user.remove(&self.user);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_user_leaves_half_to_others() {
        let room = Room::new(1000);
        assert_eq!(room.take("anna", 501).map(drop), Err(NoQueuePair::TooLarge(500)));
        let half = room.take("anna", 500).expect("there is room");
        assert_eq!(room.take("anna", 1).map(drop), Err(NoQueuePair::Busy));
        let rest = room.take("bert", 500).expect("there is room for others");
        assert_eq!(room.take("carl", 1).map(drop), Err(NoQueuePair::Busy));
        drop((half, rest));

        let pairs: Vec<_> = (0..PAIRS / 2).map(|_| room.take("anna", 0).expect("a free place")).collect();
        assert_eq!(room.take("anna", 0).map(drop), Err(NoQueuePair::Busy));
        assert!(room.take("bert", 0).is_ok());
        drop(pairs);
        let taken = room.taken.lock().expect("nobody panicked");
        assert_eq!((taken.all, taken.by_user.len()), (Amount::default(), 0), "all of it was given back");
    }
}
