//! Every row of the table in protocol.md, "Refused writes", and what must not be decided.

use super::*;
use openlake_drive::{Coding, Head, Kind};

const OWN: WriteId = WriteId([1; 16]);
const OTHER: WriteId = WriteId([2; 16]);

fn at(clock: u64) -> Ballot {
    Ballot { clock, node: 1, boot: 1 }
}

fn found(write_id: WriteId, ballot: u64, origin: u64, base: Option<u64>) -> Found {
    let head = Head {
        ballot: at(ballot),
        write_id,
        origin: at(origin),
        base: base.map(at),
        kind: Kind::Data,
        unconditional: true,
        size: 1,
        etag: [0; 16],
        etag_parts: 0,
        metadata: bytes::Bytes::new(),
        coding: Coding::default(),
        slot: 0,
        payload_size: 1,
        inline: true,
    };
    Found {
        head,
        accepted: 0b11,
        holders: 0b11,
        marked: false,
    }
}

fn attempt(ballot: u64, accepted: SlotMask, refused: SlotMask) -> Attempt {
    Attempt {
        ballot: at(ballot),
        accepted,
        refused,
        doubtful: 0,
    }
}

/// 2+2: W = 3, M = 2, T = 2.
fn writer(attempts: &[Attempt], witnessed: Option<u64>) -> Writer<'_> {
    Writer {
        quorum: Quorum::new(2, 2),
        write_id: OWN,
        unconditional: true,
        needed: 2,
        attempts,
        witnessed: witnessed.map(at),
        shared: None,
    }
}

#[test]
fn too_little_to_see_or_to_decode_is_unknown() {
    let attempts = [attempt(5, 0, 0)];
    assert_eq!(decide(&writer(&attempts, None), &Finding::TooFew, 1), Decision::Unknown);
    let lost = |write_id, ballot| {
        let found = found(write_id, ballot, ballot, None);
        Finding::Committed(Found { holders: 0b1, ..found })
    };
    assert_eq!(decide(&writer(&attempts, Some(5)), &lost(OTHER, 9), 2), Decision::Unknown);
    assert_eq!(decide(&writer(&attempts, None), &lost(OWN, 5), 2), Decision::Unknown);
    assert_eq!(
        decide(&writer(&attempts, None), &lost(OTHER, 4), 2),
        Decision::Propose,
        "overwriting needs no bytes"
    );
    let conditional = Writer {
        unconditional: false,
        ..writer(&attempts, None)
    };
    assert_eq!(decide(&conditional, &lost(OTHER, 4), 2), Decision::Unknown);
}

#[test]
fn ones_own_version_is_success_or_is_finished() {
    let attempts = [attempt(5, 0b1, 0b10)];
    assert_eq!(
        decide(&writer(&attempts, None), &Finding::Committed(found(OWN, 9, 5, Some(5))), 2),
        Decision::Done
    );
    assert_eq!(
        decide(&writer(&attempts, None), &Finding::InDoubt(found(OWN, 9, 5, Some(5))), 2),
        Decision::ReproposeOwn
    );
}

#[test]
fn a_new_ballot_is_proposed_only_if_no_own_one_can_return() {
    let propose = |attempts: &[Attempt], found: Found| decide(&writer(attempts, None), &Finding::Committed(found), 2);
    assert_eq!(decide(&writer(&[attempt(5, 0, 0)], None), &Finding::Absent, 1), Decision::Propose);
    assert_eq!(
        propose(&[attempt(5, 0, 0)], found(OTHER, 4, 4, None)),
        Decision::Propose,
        "what is there lies below"
    );
    assert_eq!(
        propose(&[attempt(5, 0, 0)], found(OTHER, 9, 9, Some(4))),
        Decision::Propose,
        "nothing between base and ballot"
    );
    assert_eq!(
        propose(&[attempt(5, 0, 0)], found(OTHER, 9, 9, Some(0))),
        Decision::Propose,
        "the prepare before it found nothing"
    );
    assert_eq!(
        propose(&[attempt(5, 0, 0b111)], found(OTHER, 9, 9, None)),
        Decision::Propose,
        "three refused: below T"
    );
    assert_eq!(
        propose(&[attempt(5, 0, 0b11)], found(OTHER, 9, 9, None)),
        Decision::Unknown,
        "two refusals are not enough"
    );
    assert_eq!(
        propose(&[attempt(5, 0, 0)], found(OTHER, 9, 9, Some(6))),
        Decision::Unknown,
        "the base lies above the attempt"
    );
    let both = [attempt(5, 0, 0b111), attempt(7, 0, 0)];
    assert_eq!(
        propose(&both, found(OTHER, 9, 9, None)),
        Decision::Unknown,
        "every own ballot counts"
    );
}

#[test]
fn being_overwritten_at_once_needs_a_witness_and_no_condition_on_either_side() {
    let attempts = [attempt(5, 0b11, 0b1)];
    let committed = |writer: &Writer<'_>, found: Found| decide(writer, &Finding::Committed(found), 2);
    assert_eq!(
        committed(&writer(&attempts, Some(5)), found(OTHER, 9, 9, None)),
        Decision::Overwritten
    );
    assert_eq!(
        decide(&writer(&attempts, Some(5)), &Finding::InDoubt(found(OTHER, 9, 9, None)), 2),
        Decision::ReproposeOther
    );
    assert_eq!(
        committed(&writer(&attempts, None), found(OTHER, 9, 9, None)),
        Decision::Unknown,
        "no witness"
    );
    assert_eq!(
        committed(&writer(&attempts, Some(5)), found(OTHER, 9, 4, None)),
        Decision::Unknown,
        "it began before"
    );
    let conditional = Writer {
        unconditional: false,
        ..writer(&attempts, Some(5))
    };
    assert_eq!(committed(&conditional, found(OTHER, 9, 9, None)), Decision::Unknown);
    let mut theirs = found(OTHER, 9, 9, None);
    theirs.head.unconditional = false;
    assert_eq!(committed(&writer(&attempts, Some(5)), theirs), Decision::Unknown);
}

#[test]
fn no_effect_is_claimed_only_if_no_own_ballot_can_be_committed() {
    let claims = |attempts: &[Attempt], finding: Option<&Finding>| effect(&writer(attempts, None), finding) == Effect::Never;
    assert!(claims(&[], None), "nothing was published");
    assert!(claims(&[attempt(5, 0, 0b111)], None), "refused by more than can be missed");
    assert!(!claims(&[attempt(5, 0, 0b11)], None));
    assert!(
        claims(&[attempt(5, 0, 0)], Some(&Finding::Committed(found(OTHER, 9, 9, Some(4))))),
        "excluded by a complete successor"
    );
    assert!(
        !claims(&[attempt(5, 0, 0)], Some(&Finding::InDoubt(found(OTHER, 9, 9, Some(4))))),
        "it may never become complete"
    );
    assert!(
        !claims(&[attempt(5, 0, 0)], Some(&Finding::Committed(found(OTHER, 4, 4, Some(3))))),
        "an own ballot above it may be adopted"
    );
    assert!(
        !claims(&[attempt(5, 0, 0)], Some(&Finding::Committed(found(OWN, 9, 5, Some(4))))),
        "that is the write itself"
    );
}

#[test]
fn refusals_that_a_blank_drive_may_forget_need_something_complete_above() {
    // 2 + 2, a tombstone: one drive gives it back, three of four meet every prepare.
    let tombstone = |attempts: &[Attempt], finding: Option<&Finding>| {
        let writer = Writer {
            quorum: Quorum::new(2, 2),
            needed: 1,
            ..writer(attempts, None)
        };
        effect(&writer, finding)
    };
    let committed = |ballot| Finding::Committed(found(OTHER, ballot, ballot, None));
    let (all, three, two) = (attempt(5, 0, 0b1111), attempt(5, 0, 0b1110), attempt(5, 0, 0b1100));
    assert_eq!(tombstone(&[all], None), Effect::Never, "no drive holds it");
    assert_eq!(tombstone(&[three], None), Effect::NotYet, "a drive may be blank, another one away");
    assert_eq!(tombstone(&[all, three], Some(&committed(4))), Effect::NotYet, "below it");
    assert_eq!(tombstone(&[all, three], Some(&committed(9))), Effect::Never);
    assert_eq!(
        tombstone(&[three], Some(&Finding::InDoubt(found(OTHER, 9, 9, None)))),
        Effect::NotYet,
        "it may come to nothing itself"
    );
    assert_eq!(
        tombstone(&[three], Some(&Finding::Committed(found(OWN, 9, 5, None)))),
        Effect::NotYet
    );
    assert_eq!(
        tombstone(&[two], Some(&committed(9))),
        Effect::Possible,
        "a reader may have completed it before"
    );
}

#[test]
fn a_write_that_others_publish_too_is_proposed_only_if_none_of_them_can_return() {
    let shared = |alone| SharedWrite { since: at(5), alone };
    let decide = |alone, unconditional, finding: &Finding| {
        let writer = Writer {
            shared: Some(shared(alone)),
            unconditional,
            ..writer(&[], Some(5))
        };
        super::decide(&writer, finding, 2)
    };
    for alone in [false, true] {
        let committed = |found| Finding::Committed(found);
        assert_eq!(decide(alone, true, &Finding::Absent), Decision::Propose);
        assert_eq!(decide(alone, true, &committed(found(OTHER, 4, 4, None))), Decision::Propose);
        assert_eq!(
            decide(alone, true, &committed(found(OTHER, 9, 4, Some(4)))),
            Decision::Propose,
            "published again by a reader"
        );
        assert_eq!(decide(alone, true, &committed(found(OWN, 9, 6, Some(6)))), Decision::Done);
        assert_eq!(
            decide(alone, true, &committed(found(OTHER, 9, 9, None))),
            Decision::Overwritten,
            "it came after the write began"
        );
        assert_eq!(
            decide(alone, true, &Finding::InDoubt(found(OTHER, 9, 9, None))),
            Decision::ReproposeOther
        );
        assert_eq!(decide(alone, false, &committed(found(OTHER, 9, 9, None))), Decision::Unknown);
        assert_eq!(decide(alone, false, &committed(found(OTHER, 9, 9, Some(7)))), Decision::Unknown);
    }
    let writer = |alone| Writer {
        shared: Some(shared(alone)),
        ..writer(&[], Some(5))
    };
    assert_eq!(effect(&writer(true), None), Effect::Never);
    assert_eq!(effect(&writer(false), None), Effect::Possible);
}
