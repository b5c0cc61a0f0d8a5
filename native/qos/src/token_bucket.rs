//! One node's share of one limit of requests or bytes (rate-limits.md). The balance may be negative: those who have reserved tokens then
//! wait in FIFO order until they are refilled.

use openlake_io::Instant;

/// The capacity, as seconds of the node's rate.
const BURST_SECONDS: f64 = 2.0;
/// A node that has not been assigned a share admits this much of the whole limit at once, because its demand is not known yet.
const IDLE_BURST_SECONDS: f64 = 0.25;
/// With a capacity below this many tokens, requests that arrive at random would lose much of a small share.
const SMALLEST_CAPACITY: f64 = 5.0;
/// A debt beyond this many seconds of the rate is a backlog that no further transfer may join.
const BACKLOG_SECONDS: f64 = 10.0;
/// A small share grows when its demand is reported, so it counts as this one for the backlog.
const SMALLEST_BACKLOG_SHARE: f64 = 0.25;

/// A node's fraction of a limit.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Share {
    /// That of a node without recent demand.
    Idle(f64),
    Assigned(f64),
}

impl Share {
    fn fraction(self) -> f64 {
        let (Share::Idle(fraction) | Share::Assigned(fraction)) = self;
        fraction
    }
}

/// The use of a limit on a node during some time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Demand {
    pub limit_per_second: u64,
    pub used: u64,
    /// A larger share would have been used.
    pub is_throttled: bool,
}

pub(crate) struct TokenBucket {
    limit_per_second: Option<u64>,
    share: Share,
    balance: f64,
    /// All tokens that were ever added. A reservation is due when this reaches its position.
    refilled: f64,
    refilled_at: Instant,
    used: u64,
    /// Tokens that were charged, and have not been reported as used yet.
    charged: u64,
    /// Tokens that waiting reservations will take in later turns.
    expected: u64,
    is_throttled: bool,
}

impl TokenBucket {
    pub fn unlimited(share: Share) -> TokenBucket {
        TokenBucket {
            limit_per_second: None,
            share,
            balance: 0.0,
            refilled: 0.0,
            refilled_at: Instant(0),
            used: 0,
            charged: 0,
            expected: 0,
            is_throttled: false,
        }
    }

    pub fn limit_per_second(&self) -> Option<u64> {
        self.limit_per_second
    }

    /// A first limit starts with a full bucket. Removing the limit ends all waits.
    pub fn set_limit(&mut self, limit_per_second: Option<u64>, now: Instant) {
        self.refill(now);
        let previous = std::mem::replace(&mut self.limit_per_second, limit_per_second);
        if previous.is_none() || limit_per_second.is_none() {
            self.add(self.capacity() - self.balance);
        }
    }

    pub fn set_share(&mut self, share: Share, now: Instant) {
        self.refill(now);
        self.share = share;
    }

    /// Takes one token if there is one.
    pub fn try_take(&mut self, now: Instant) -> bool {
        if self.limit_per_second.is_none() {
            return true;
        }
        self.refill(now);
        let has_token = self.balance >= 1.0;
        if has_token {
            self.balance -= 1.0;
            self.used += 1;
        }
        self.is_throttled |= !has_token;
        has_token
    }

    /// Reverses [`TokenBucket::try_take`].
    pub fn put_back(&mut self) {
        self.add(1.0);
        self.used = self.used.saturating_sub(1);
    }

    /// Takes tokens for work that is done already. Like reserved ones, they count as used only once they are refilled.
    pub fn charge(&mut self, tokens: u64, now: Instant) {
        self.refill(now);
        self.balance -= tokens as f64;
        self.charged += tokens;
    }

    /// Reverses [`TokenBucket::charge`]. Those that were reported as used stay so.
    pub fn refund_charge(&mut self, tokens: u64) {
        self.add(tokens as f64);
        self.charged = self.charged.saturating_sub(tokens);
    }

    /// Takes tokens, and returns the position at which they are due.
    pub fn reserve(&mut self, tokens: u64, now: Instant) -> f64 {
        self.refill(now);
        if self.limit_per_second.is_some() {
            self.balance -= tokens as f64;
        }
        self.refilled - self.balance
    }

    /// Counts tokens for the backlog that will be reserved later.
    pub fn expect(&mut self, tokens: u64) {
        self.expected += tokens;
    }

    /// Reverses [`TokenBucket::expect`].
    pub fn cancel_expected(&mut self, tokens: u64) {
        self.expected -= tokens;
    }

    /// The seconds until a position is due at the present rate; zero if it is.
    pub fn seconds_until(&mut self, position: f64, now: Instant) -> f64 {
        self.refill(now);
        if position <= self.refilled || self.limit_per_second.is_none() {
            return 0.0;
        }
        self.is_throttled = true;
        (position - self.refilled) / self.rate()
    }

    /// Ends a reservation. If its tokens were not used, those behind it get them.
    pub fn settle(&mut self, tokens: u64, is_used: bool) {
        match is_used {
            true => self.used += tokens,
            false => self.add(tokens as f64),
        }
    }

    pub fn has_debt(&self) -> bool {
        self.balance < self.expected as f64
    }

    pub fn has_backlog(&mut self, now: Instant) -> bool {
        self.refill(now);
        self.expected as f64 - self.balance > self.backlog_limit()
    }

    /// The demand since the last call, if there was any.
    pub fn take_demand(&mut self, now: Instant) -> Option<Demand> {
        self.refill(now);
        self.count_repaid_charges();
        let (used, is_throttled) = (std::mem::take(&mut self.used), std::mem::take(&mut self.is_throttled));
        let limit_per_second = self.limit_per_second?;
        (used > 0 || is_throttled).then_some(Demand {
            limit_per_second,
            used,
            is_throttled,
        })
    }

    /// If a large charge were reported at once, the allocator would forgive most of it, and take its repayment for unused shares.
    fn count_repaid_charges(&mut self) {
        let debt = (-self.balance).max(0.0).ceil() as u64;
        let unpaid = self.charged.min(debt);
        self.used += self.charged - unpaid;
        self.charged = unpaid;
        self.is_throttled |= unpaid > 0;
    }

    fn limit(&self) -> f64 {
        self.limit_per_second.unwrap_or(0) as f64
    }

    fn rate(&self) -> f64 {
        self.limit() * self.share.fraction()
    }

    fn capacity(&self) -> f64 {
        let seconds_of_limit = match self.share {
            Share::Idle(fraction) => (fraction * BURST_SECONDS).max(IDLE_BURST_SECONDS),
            Share::Assigned(fraction) => fraction * BURST_SECONDS,
        };
        let smallest = SMALLEST_CAPACITY.min(self.limit() * BURST_SECONDS);
        smallest.max(self.limit() * seconds_of_limit)
    }

    fn backlog_limit(&self) -> f64 {
        self.limit() * self.share.fraction().max(SMALLEST_BACKLOG_SHARE) * BACKLOG_SECONDS
    }

    fn refill(&mut self, now: Instant) {
        let seconds = now.since(self.refilled_at).as_secs_f64();
        // The clocks of the cores are read at different moments.
        self.refilled_at = self.refilled_at.max(now);
        self.add(seconds * self.rate());
    }

    fn add(&mut self, tokens: f64) {
        let balance = (self.balance + tokens).min(self.capacity());
        self.refilled += (balance - self.balance).max(0.0);
        self.balance = balance;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn at_ms(milliseconds: u64) -> Instant {
        Instant(milliseconds * 1_000_000)
    }

    fn limited(limit: u64, share: f64) -> TokenBucket {
        let mut bucket = TokenBucket::unlimited(Share::Assigned(share));
        bucket.set_limit(Some(limit), at_ms(0));
        bucket
    }

    #[test]
    fn reservations_are_due_in_order_and_follow_a_new_share() {
        let mut bucket = limited(1_000, 0.1);
        let positions = [200, 100, 100].map(|tokens| bucket.reserve(tokens, at_ms(0)));
        assert_eq!(positions.map(|position| bucket.seconds_until(position, at_ms(0))), [0.0, 1.0, 2.0]);
        bucket.set_share(Share::Assigned(1.0), at_ms(1_000));
        assert_eq!(
            positions.map(|position| bucket.seconds_until(position, at_ms(1_000))),
            [0.0, 0.0, 0.1]
        );
    }

    #[test]
    fn an_abandoned_reservation_costs_nothing_and_removing_the_limit_ends_all_waits() {
        let mut bucket = limited(100, 1.0);
        let [_, last] = [5_200, 100].map(|tokens| bucket.reserve(tokens, at_ms(0)));
        assert!(bucket.has_backlog(at_ms(0)));
        bucket.settle(5_000, false);
        assert_eq!((bucket.has_backlog(at_ms(0)), bucket.seconds_until(last, at_ms(0))), (false, 1.0));
        bucket.set_limit(None, at_ms(0));
        bucket.set_limit(Some(1), at_ms(0));
        assert_eq!(bucket.seconds_until(last, at_ms(0)), 0.0);
    }

    #[test]
    fn a_charge_blocks_requests_until_it_is_repaid() {
        let mut bucket = limited(10, 1.0);
        bucket.charge(1_020, at_ms(0));
        assert_eq!([100_000, 100_200].map(|time| bucket.try_take(at_ms(time))), [false, true]);
    }

    fn demand_at(bucket: &mut TokenBucket, milliseconds: u64) -> Option<(u64, bool)> {
        let demand = bucket.take_demand(at_ms(milliseconds))?;
        Some((demand.used, demand.is_throttled))
    }

    #[test]
    fn a_charge_is_reported_as_it_is_repaid() {
        let mut bucket = limited(10, 1.0);
        bucket.charge(15, at_ms(0));
        assert_eq!(demand_at(&mut bucket, 0), Some((15, false)));
        bucket.charge(105, at_ms(0));
        assert_eq!(
            [0, 1_000, 9_000, 20_000, 21_000].map(|time| demand_at(&mut bucket, time)),
            [Some((5, true)), Some((10, true)), Some((80, true)), Some((10, false)), None]
        );
    }

    #[test]
    fn a_charge_and_a_reservation_are_each_reported_once() {
        let mut bucket = limited(10, 1.0);
        bucket.reserve(30, at_ms(0));
        bucket.charge(50, at_ms(0));
        bucket.settle(30, true);
        assert_eq!(
            [1_000, 6_000].map(|time| demand_at(&mut bucket, time)),
            [Some((30, true)), Some((50, false))]
        );
    }

    proptest! {
        #[test]
        fn steady_demand_gets_the_share_of_the_limit(limit in 10..500_u64, percent in 10..=100_u32) {
            let share = f64::from(percent) / 100.0;
            let mut bucket = limited(limit, share);
            (0..10_000).for_each(|time| _ = bucket.try_take(at_ms(time)));
            bucket.take_demand(at_ms(10_000));
            (10_000..40_000).for_each(|time| _ = bucket.try_take(at_ms(time)));
            let demand = bucket.take_demand(at_ms(40_000)).expect("there was demand");
            prop_assert!(demand.is_throttled && (demand.used as f64 - 30.0 * share * limit as f64).abs() <= 1.5, "{demand:?}");
            prop_assert_eq!(bucket.take_demand(at_ms(40_000)), None);
        }
    }
}
