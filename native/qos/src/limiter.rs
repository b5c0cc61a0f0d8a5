//! The rate limit of one user or bucket on this node. All cores share it.

use crate::token_bucket::{Demand, Share, TokenBucket};
use openlake_io::Instant;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A reservation is checked at least this often, because the node's share may change.
const LONGEST_WAIT_SECONDS: f64 = 0.25;
const SHORTEST_WAIT_SECONDS: f64 = 0.001;

/// A reservation takes at most this many tokens in one turn: the bytes of a block, which is the least that a download asks for.
/// Transfers thus share a limit equally, however much each reserves. The allocator also sees a steady rate.
const TURN_TOKENS: u64 = 128 << 10;
/// Under a low limit, turns are shorter. Otherwise those of many nodes would end together, and the allocator would forgive that burst.
const TURNS_PER_SECOND: u64 = 16;

/// What a limit counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Requests,
    Bytes,
}

/// The limits of a user or a bucket for the whole cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RateLimit {
    pub requests_per_second: Option<u64>,
    pub bytes_per_second: Option<u64>,
}

impl RateLimit {
    /// Reads the lines `requests-per-second N` and `bytes-per-second N`. `value_of` finds a line by its keyword.
    pub fn read<'text>(value_of: impl Fn(&str) -> Option<&'text str>) -> RateLimit {
        let number = |keyword| value_of(keyword)?.parse().ok().filter(|number| *number > 0);
        RateLimit {
            requests_per_second: number("requests-per-second"),
            bytes_per_second: number("bytes-per-second"),
        }
    }

    pub fn per_second(self, unit: Unit) -> Option<u64> {
        match unit {
            Unit::Requests => self.requests_per_second,
            Unit::Bytes => self.bytes_per_second,
        }
    }
}

/// A token bucket for each [`Unit`].
pub struct Limiter([Mutex<TokenBucket>; 2]);

impl Limiter {
    pub fn new(share: Share) -> Arc<Limiter> {
        Arc::new(Limiter([(); 2].map(|()| Mutex::new(TokenBucket::unlimited(share)))))
    }

    pub fn limit(&self) -> RateLimit {
        RateLimit {
            requests_per_second: self.tokens(Unit::Requests).limit_per_second(),
            bytes_per_second: self.tokens(Unit::Bytes).limit_per_second(),
        }
    }

    pub fn set_limit(&self, limit: RateLimit, now: Instant) {
        for unit in [Unit::Requests, Unit::Bytes] {
            self.tokens(unit).set_limit(limit.per_second(unit), now);
        }
    }

    pub fn set_share(&self, unit: Unit, share: Share, now: Instant) {
        self.tokens(unit).set_share(share, now);
    }

    /// Admits a request if it is within the limit.
    pub fn admit_request(&self, now: Instant) -> bool {
        self.tokens(Unit::Requests).try_take(now)
    }

    /// An admitted request was refused by another limit.
    pub fn refund_request(&self) {
        self.tokens(Unit::Requests).put_back();
    }

    /// Reverses [`Limiter::charge_requests`].
    pub fn refund_charged_requests(&self, count: u64) {
        self.tokens(Unit::Requests).refund_charge(count);
    }

    /// Counts requests that cannot be refused or delayed any more. Later ones are refused instead.
    pub fn charge_requests(&self, count: u64, now: Instant) {
        self.tokens(Unit::Requests).charge(count, now);
    }

    /// Whether so many bytes wait that a further transfer would stand still for long.
    pub fn has_byte_backlog(&self, now: Instant) -> bool {
        self.tokens(Unit::Bytes).has_backlog(now)
    }

    /// Whether a request may be waiting for it.
    pub fn has_debt(&self) -> bool {
        [Unit::Requests, Unit::Bytes].into_iter().any(|unit| self.tokens(unit).has_debt())
    }

    pub fn reserve(self: &Arc<Self>, unit: Unit, amount: u64, now: Instant) -> Reservation {
        let mut tokens = self.tokens(unit);
        let turn_tokens = next_turn(&tokens, amount);
        let later_tokens = amount - turn_tokens;
        tokens.expect(later_tokens);
        Reservation {
            position: tokens.reserve(turn_tokens, now),
            limiter: self.clone(),
            unit,
            turn_tokens,
            later_tokens,
        }
    }

    /// The demand since the last call, if there was any.
    pub fn take_demand(&self, unit: Unit, now: Instant) -> Option<Demand> {
        self.tokens(unit).take_demand(now)
    }

    fn tokens(&self, unit: Unit) -> MutexGuard<'_, TokenBucket> {
        self.0[unit as usize].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn next_turn(tokens: &TokenBucket, wanted: u64) -> u64 {
    let most = tokens.limit_per_second().map_or(TURN_TOKENS, |limit| limit / TURNS_PER_SECOND);
    wanted.min(most.clamp(1, TURN_TOKENS))
}

/// Tokens that become due in turns with other reservations. If it is dropped, those that are not due are returned.
pub struct Reservation {
    limiter: Arc<Limiter>,
    unit: Unit,
    /// Those of the current turn, which are due at `position`. Zero after the last turn.
    turn_tokens: u64,
    position: f64,
    later_tokens: u64,
}

impl Reservation {
    /// How long to wait before asking again. `None`: the tokens are due.
    pub fn delay(&mut self, now: Instant) -> Option<Duration> {
        let mut tokens = self.limiter.tokens(self.unit);
        while self.turn_tokens > 0 {
            let seconds = tokens.seconds_until(self.position, now);
            if seconds > 0.0 {
                return Some(Duration::from_secs_f64(seconds.clamp(SHORTEST_WAIT_SECONDS, LONGEST_WAIT_SECONDS)));
            }
            tokens.settle(self.turn_tokens, true);
            self.turn_tokens = next_turn(&tokens, self.later_tokens);
            self.later_tokens -= self.turn_tokens;
            tokens.cancel_expected(self.turn_tokens);
            self.position = tokens.reserve(self.turn_tokens, now);
        }
        None
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut tokens = self.limiter.tokens(self.unit);
        tokens.settle(self.turn_tokens, false);
        tokens.cancel_expected(self.later_tokens);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_use_of_a_low_limit_is_reported_every_second() {
        let limiter = Limiter::new(Share::Assigned(0.125));
        let limit = RateLimit {
            requests_per_second: None,
            bytes_per_second: Some(64 << 10),
        };
        limiter.set_limit(limit, Instant(0));
        let mut reservation = limiter.reserve(Unit::Bytes, 3 << 20, Instant(0));
        for second in 0..60 {
            let now = Instant(0).after(Duration::from_secs(second));
            assert!(reservation.delay(now).is_some());
            let used = limiter.take_demand(Unit::Bytes, now).map(|demand| demand.used);
            assert_eq!(used, Some(if second == 0 { 16 << 10 } else { 8 << 10 }));
        }
    }
}
