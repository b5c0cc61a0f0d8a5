//! A node's ballots: monotonic, unique, and close to wall-clock time (protocol.md, "Clocks").

use openlake_drive::Ballot;
use openlake_io::Instant;
use openlake_peer::{Clock, MAX_SKEW_MS};
use std::sync::Arc;

/// Set in the boot number of ballots that continue from a clock far ahead, so that they never equal an ordinary one. Boot numbers are
/// seconds since 1970 and stay below it until 2038.
const FAR_BOOT_BIT: u32 = 1 << 31;
/// Clocks stay far enough below the end of their range that counting on from any minimum ballot cannot overflow.
const LARGEST_CLOCK: u64 = u64::MAX - (1 << 32);

/// The boot number in the ballots of a member's machine. A replacement starts from its own clock, so it can have a boot number of the previous
/// machine. Shifted by 12 days for each incarnation, two equal numbers never come with equal clocks.
pub(crate) fn ballot_boot(boot: u32, incarnation: u32) -> u32 {
    boot.wrapping_sub(incarnation << 20) & !FAR_BOOT_BIT
}

/// Shared by all cores of a node.
#[derive(Debug)]
pub(crate) struct Ballots {
    clock: Arc<Clock>,
    /// Counts ballots above minimum ballots that no correct clock has reached.
    far: Clock,
}

impl Ballots {
    pub fn new(clock: Arc<Clock>) -> Ballots {
        Ballots {
            clock,
            far: Clock::default(),
        }
    }
    /// A new ballot above `min_ballot`. If that is ahead of any correct clock, only its counter advances, and the node's clock does not
    /// follow.
    pub fn next(&self, wall_ms: u64, min_ballot: Ballot, node: u32, boot: u32) -> Ballot {
        let least = min_ballot.clock.min(LARGEST_CLOCK);
        if min_ballot.time_ms() > wall_ms + MAX_SKEW_MS {
            return Ballot {
                clock: self.far.next_above(0, least),
                node,
                boot: boot | FAR_BOOT_BIT,
            };
        }
        Ballot {
            clock: self.clock.next_above(wall_ms, least),
            node,
            boot,
        }
    }
    /// The time of day as far as it can be trusted; see [`Clock::sound_wall_ms`].
    pub fn sound_wall_ms(&self, wall_ms: u64, now: Instant) -> u64 {
        self.clock.sound_wall_ms(wall_ms, now)
    }
    /// A drive refused with this minimum ballot. The node's next ballots start above it, so that it refuses only once.
    pub fn learn_min_ballot(&self, wall_ms: u64, min_ballot: Ballot) {
        self.clock.merge(min_ballot.clock, wall_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replacement_with_the_same_boot_number_and_clock_has_other_ballots() {
        let boot = 1_893_456_021;
        let ballot = |incarnation| Ballots::new(Arc::default()).next(1_000, Ballot::ZERO, 3, ballot_boot(boot, incarnation));
        assert_eq!(ballot(0).boot, boot);
        assert!(ballot(0) != ballot(1) && ballot(1) != ballot(2));
    }

    #[test]
    fn ballots_rise_and_a_far_min_ballot_does_not_drag_the_clock() {
        let ballots = Ballots::new(Arc::default());
        let first = ballots.next(1_000, Ballot::ZERO, 1, 7);
        let second = ballots.next(1_000, first, 1, 7);
        assert!(second > first && second.time_ms() == 1_000);
        let far = Ballot {
            clock: 900_000 << 16,
            node: 9,
            boot: 9,
        };
        let above = ballots.next(1_000, far, 1, 7);
        assert!(above > far && above.time_ms() == 900_000);
        assert!(ballots.next(1_000, far, 1, 7) > above);
        assert_eq!(ballots.next(1_001, second, 1, 7).time_ms(), 1_001);
        assert!(ballots.next(1_000, Ballot::MAX, 1, 7) != ballots.next(1_000, Ballot::MAX, 1, 7));
    }
}
