//! The uploads that wait for slow clients, and which of them lose their memory if they hold too much.

use crate::user::User;
use openlake_io::Instant;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// An upload is not revoked before it has been stalled for this long in all, because a quick client can pause too.
const GRACE: Duration = Duration::from_millis(750);

/// How an upload has fared so far.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    pub received_bytes: u64,
    /// The sum of its earlier stalls.
    pub stalled_for: Duration,
}

pub(super) struct Stall<Token> {
    pub user: User,
    pub kept_bytes: usize,
    pub lent_bytes: usize,
    pub progress: Progress,
    pub began: Instant,
    /// `None`: it was revoked, and its memory is about to come back.
    pub token: Option<Token>,
}

pub(super) struct Stalls<Token> {
    by_number: BTreeMap<u64, Stall<Token>>,
    count_by_user: BTreeMap<User, usize>,
    next_number: u64,
    lent_bytes: usize,
}

impl<Token> Default for Stalls<Token> {
    fn default() -> Self {
        Stalls {
            by_number: BTreeMap::new(),
            count_by_user: BTreeMap::new(),
            next_number: 0,
            lent_bytes: 0,
        }
    }
}

impl<Token> Stalls<Token> {
    /// What they will need again.
    pub fn lent_bytes(&self) -> usize {
        self.lent_bytes
    }

    pub fn has_any_of(&self, user: User) -> bool {
        self.count_by_user.contains_key(&user)
    }

    /// Returns its number.
    pub fn add(&mut self, stall: Stall<Token>) -> u64 {
        self.lent_bytes += stall.lent_bytes;
        *self.count_by_user.entry(stall.user).or_default() += 1;
        self.next_number += 1;
        self.by_number.insert(self.next_number, stall);
        self.next_number
    }

    pub fn remove(&mut self, number: u64) {
        let Some(stall) = self.by_number.remove(&number) else { return };
        self.lent_bytes -= stall.lent_bytes;
        match self.count_by_user.get_mut(&stall.user) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.count_by_user.remove(&stall.user)),
        }
    }

    /// Revokes those that do not fit into `bytes`. Each user's first upload stays before anyone's second, and among equals the one that
    /// would lose most, so that it comes to its end.
    pub fn revoke_beyond(&mut self, bytes: usize, now: Instant) -> Vec<Token> {
        let mut stalls: Vec<_> = self.by_number.values_mut().filter(|stall| stall.token.is_some()).collect();
        stalls.sort_by_key(|stall| Reverse(stall.progress.received_bytes));
        let mut seen: BTreeMap<User, usize> = BTreeMap::new();
        let with_rank = |stall: &Stall<Token>| *seen.entry(stall.user).and_modify(|rank| *rank += 1).or_default();
        let ranks: Vec<usize> = stalls.iter().map(|stall| &**stall).map(with_rank).collect();
        let mut ranked: Vec<_> = ranks.into_iter().zip(stalls).collect();
        ranked.sort_by_key(|(rank, _)| *rank);
        let mut kept_bytes = 0;
        let beyond = ranked.into_iter().map(|(_, stall)| stall).skip_while(|stall| {
            kept_bytes += stall.kept_bytes;
            kept_bytes <= bytes
        });
        let overdue = beyond.filter(|stall| stall.progress.stalled_for + now.since(stall.began) >= GRACE);
        overdue.filter_map(|stall| stall.token.take()).collect()
    }
}
