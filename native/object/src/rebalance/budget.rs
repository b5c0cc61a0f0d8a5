//! Adapts the size of ranges and the time limit of their seals to how long seals take.

use std::time::Duration;

/// The most leaving keys of a range, unless they are one family.
pub(super) const MAX_KEYS: usize = 256;
const SEAL_LIMIT: Duration = Duration::from_millis(250);
/// For a range of one family.
pub(super) const LONGEST_SEAL_LIMIT: Duration = Duration::from_secs(600);

/// The size of the next range, and the time limit of its seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SealBudget {
    pub keys: usize,
    pub limit: Duration,
}

impl Default for SealBudget {
    fn default() -> SealBudget {
        SealBudget {
            keys: MAX_KEYS,
            limit: SEAL_LIMIT,
        }
    }
}

impl SealBudget {
    pub fn after_success(self, elapsed: Duration) -> SealBudget {
        SealBudget {
            keys: (self.keys + self.keys.div_ceil(4)).min(MAX_KEYS),
            // Where every seal takes longer than the usual limit, returning to it would fail each time.
            limit: (elapsed * 2).clamp(SEAL_LIMIT, self.limit),
        }
    }
    /// The time limit for a range whose comparison took this long without a seal.
    pub fn allowing(self, comparison: Duration) -> SealBudget {
        SealBudget {
            limit: (comparison * 2).clamp(self.limit, LONGEST_SEAL_LIMIT),
            ..self
        }
    }
    pub fn after_timeout(self, range_size: usize) -> SealBudget {
        match self.keys.min(range_size) / 2 {
            0 => SealBudget {
                keys: 1,
                limit: (self.limit * 2).min(LONGEST_SEAL_LIMIT),
            },
            keys => SealBudget { keys, ..self },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_range_shrinks_to_one_family_before_the_limit_grows_and_both_recover() {
        let mut budget = SealBudget::default();
        while budget.keys > 1 {
            budget = budget.after_timeout(budget.keys);
            assert_eq!(budget.limit, SEAL_LIMIT);
        }
        assert_eq!(budget.after_timeout(1_000_000).limit, SEAL_LIMIT * 2, "one large family");
        budget = (0..20).fold(budget, |budget, _| budget.after_timeout(1));
        assert_eq!(budget.limit, LONGEST_SEAL_LIMIT);
        budget = (0..30).fold(budget, |budget, _| budget.after_success(Duration::from_millis(5)));
        assert_eq!(budget, SealBudget::default());
    }
}
