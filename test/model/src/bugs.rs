//! Mutations: protocol rules that can be removed by name. Each should cause a violation, which shows that the rule is needed.

/// Names of all mutations.
pub const NAMES: [&str; 28] = [
    // A reader returns what is in doubt without committing it.
    "no_writeback",
    // R equal answers are taken for committed.
    "r_equal",
    // A drive that accepts a version drops the older ones.
    "early_discard",
    // A drive accepts below its minimum ballot.
    "accept_older",
    // A condition is evaluated on a plain read.
    "cond_read",
    // A condition is evaluated on fewer promises than meet every write quorum.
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
    "fail_unresolved",
    // Refusals that leave W out of reach mean that the write was never committed.
    "refuse_means_dead",
    // What a blank drive lacks counts as absent.
    "blank_counts",
    // A blank drive is adopted without a minimum ballot.
    "blank_no_min_ballot",
    // Refusals count although their drives may be blank by now.
    "blank_refusals",
    // What is filled in replaces newer versions.
    "heal_force",
    // A tombstone is collected once W drives have it.
    "gc_w",
    // A tombstone is collected without a minimum ballot above it.
    "gc_no_min_ballot",
    // A version is marked before W drives accepted it.
    "mark_early",
    // What is only in doubt is filled in.
    "heal_in_doubt",
    // The others are read without a barrier before.
    "heal_nobarrier",
    // The others are read before the blank drive is adopted.
    "heal_early",
    // The refusal of a ballot that was sent twice counts.
    "dup_refusal",
    // W - 1 acceptances are success.
    "w_small",
    // A tombstone is collected while requests are still in flight.
    "gc_no_grace",
    // A retried completion ignores the ballots of the first attempt.
    "retry_knows_nothing",
    // Shards are decoded together even if their origins differ.
    "shards_of_any_origin",
    // A reader keeps the default quorums in a set that has a smaller write quorum.
    "default_reader",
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

macro_rules! predicates {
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
    panic!("unknown mutation")
}

const fn equal(left: &[u8], right: &[u8]) -> bool {
    let mut at = 0;
    while at < left.len() && at < right.len() && left[at] == right[at] {
        at += 1;
    }
    left.len() == right.len() && at == left.len()
}

predicates! {
    no_writeback r_equal early_discard accept_older cond_read cond_few volatile_promise
    blind_retry no_supersede_check skip_undecodable fail_unresolved refuse_means_dead blank_counts blank_no_min_ballot
    heal_force gc_w gc_no_min_ballot mark_early heal_in_doubt heal_nobarrier heal_early
    dup_refusal w_small gc_no_grace retry_knows_nothing shards_of_any_origin blank_refusals default_reader
}
