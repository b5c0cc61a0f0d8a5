//! Rules left out on purpose, by name: each must lead to a violation, else the model would not see that the rule is needed.

/// Names of all mutations.
pub const NAMES: [&str; 40] = [
    // A reader returns what is in doubt without committing it.
    "no_writeback",
    // R equal answers are taken for committed.
    "r_equal",
    // A drive that accepts a version drops the older ones.
    "early_discard",
    // A drive accepts below its floor.
    "accept_older",
    // A condition is judged on a plain read.
    "cond_read",
    // A condition is judged on fewer promises than meet every write quorum.
    "cond_few",
    // A drive forgets its promises when it restarts.
    "volatile_promise",
    // A refused write is proposed again without looking.
    "blind_retry",
    // A write counts as overwritten at once whatever came first, and with a condition too.
    "no_supersede_check",
    // A version with too few shards among the answers is skipped.
    "skip_undecodable",
    // A condition fails because of a version that is never committed.
    "fail_unsettled",
    // Refusals that leave W out of reach mean that nobody completed the write.
    "refuse_means_dead",
    // What a blank drive lacks counts as absent.
    "blank_counts",
    // A blank drive is adopted without a floor.
    "blank_nofloor",
    // Refusals count although their drives may be blank by now.
    "blank_refusals",
    // What is filled in replaces newer versions.
    "heal_force",
    // A tombstone is collected once W drives have it.
    "gc_w",
    // A tombstone is collected without a floor above it.
    "gc_nofloor",
    // A version is marked before W drives accepted it.
    "stable_early",
    // What is only in doubt is filled in.
    "heal_unstable",
    // The others are read without a barrier before.
    "heal_nobarrier",
    // The others are read before the blank drive is adopted.
    "heal_early",
    // The refusal of a ballot that was sent twice counts.
    "dup_refusal",
    // W - 1 acceptances are success.
    "w_small",
    "stable_drops_versions",
    "marker_skipped",
    "removal_forgets",
    "removal_unprepared",
    "pointer_unsettled",
    "top_unsettled",
    "walk_instead_of_pointer",
    "republished_is_newest",
    "tombstone_over_versions",
    "gc_dangling",
    "gc_no_grace",
    "fragment_unfrozen",
    "absent_is_dead",
    "own_older_succeeds",
    "retry_knows_nothing",
    "shards_of_any_version",
];

/// A set of mutations.
#[derive(Clone, Copy, Default, Debug, PartialEq, Eq)]
pub struct Bugs(u64);

impl Bugs {
    /// Plants a bug; `false`: there is none of that name.
    pub fn plant(&mut self, name: &str) -> bool {
        let at = NAMES.iter().position(|known| *known == name);
        self.0 |= at.map_or(0, |at| 1 << at);
        at.is_some()
    }
}

macro_rules! questions {
    ($($name:ident)*) => {
        impl Bugs {
            $(
                #[doc = concat!("Whether `", stringify!($name), "` is on.")]
                pub const fn $name(self) -> bool {
                    self.0 >> index_of(stringify!($name)) & 1 == 1
                }
            )*
        }
    };
}

const fn index_of(name: &str) -> usize {
    let mut at = 0;
    while at < NAMES.len() {
        if equal(NAMES[at].as_bytes(), name.as_bytes()) {
            return at;
        }
        at += 1;
    }
    panic!("a question about a bug that is not in the list")
}

const fn equal(left: &[u8], right: &[u8]) -> bool {
    let mut at = 0;
    while at < left.len() && at < right.len() && left[at] == right[at] {
        at += 1;
    }
    left.len() == right.len() && at == left.len()
}

questions! {
    no_writeback r_equal early_discard accept_older cond_read cond_few volatile_promise
    blind_retry no_supersede_check skip_undecodable fail_unsettled refuse_means_dead blank_counts blank_nofloor
    heal_force gc_w gc_nofloor stable_early heal_unstable heal_nobarrier heal_early
    dup_refusal w_small stable_drops_versions marker_skipped removal_forgets removal_unprepared pointer_unsettled
    top_unsettled walk_instead_of_pointer republished_is_newest tombstone_over_versions gc_dangling gc_no_grace fragment_unfrozen
    absent_is_dead own_older_succeeds retry_knows_nothing shards_of_any_version blank_refusals
}
