//! Rounds of probes, and the course of a case over minutes.

use super::*;

const MIB: u64 = 1 << 20;

fn round(probe_ms: u64, others_ms: [u64; 3], load: Load, other_work: u64) -> Round {
    let other = Load {
        node_work: other_work,
        drive_work: other_work,
        ..Load::default()
    };
    Round {
        bytes: 32 << 10,
        probe: Duration::from_millis(probe_ms),
        others: others_ms.map(Duration::from_millis).into(),
        load: Some(load),
        other_loads: vec![other; 3],
    }
}

fn working(node_work: u64, drive_work: u64) -> Load {
    Load {
        node_work,
        drive_work,
        ..Load::default()
    }
}

fn cause(round: &Round) -> Option<SlowCause> {
    match round.finding() {
        Finding::Late(evidence) => Some(evidence.cause),
        _ => None,
    }
}

#[test]
fn a_probe_is_late_only_against_the_others_at_like_load() {
    let idle = Load::default();
    assert_eq!(round(900, [800, 950, 700], idle, 0).finding(), Finding::Prompt, "all are slow");
    assert_eq!(round(4, [0, 0, 1], idle, 0).finding(), Finding::Prompt, "too little to matter");
    assert_eq!(round(90, [30, 30, 30], idle, 0).finding(), Finding::Unclear);
    assert!(cause(&round(90, [2, 900, 3], idle, 0)).is_some(), "another one is slow too");
    for busy in [working(500 * MIB, 0), working(0, 500 * MIB)] {
        assert_eq!(round(90, [2, 2, 3], busy, 100 * MIB).finding(), Finding::Unclear);
        assert!(cause(&round(90, [2, 2, 3], busy, 400 * MIB)).is_some());
    }
    assert!(cause(&round(90, [2, 2, 3], working(MIB, MIB), 0)).is_some());
}

#[test]
fn a_drive_with_a_queue_is_slow_only_if_it_works_at_a_lower_rate_than_the_others_can() {
    let queueing = Load {
        drive_probe_us: 900_000,
        ..working(2 * MIB, 2 * MIB)
    };
    let beside = |drive_probe_us| {
        let mut round = round(900, [32; 3], queueing, 0);
        round.other_loads.iter_mut().for_each(|load| load.drive_probe_us = drive_probe_us);
        cause(&round)
    };
    assert_eq!([beside(31_000), beside(3_000)], [None, Some(SlowCause::Drive)]);
}

#[test]
fn the_cause_is_where_the_time_went() {
    let with = |starved_percent, drive_probe_us| Load {
        starved_percent,
        drive_probe_us,
        ..Load::default()
    };
    let causes = [with(90, 80_000), with(3, 80_000), with(3, 1_000)].map(|load| cause(&round(90, [2; 3], load, 0)));
    assert_eq!(causes, [SlowCause::Node, SlowCause::Drive, SlowCause::Link].map(Some));
}

/// The seconds at which a case with one probe each second is first slow, and closed.
fn course(is_relapse: bool, probe_ms: impl Fn(u64) -> Option<u64>) -> (Option<u64>, Option<u64>) {
    let (mut case, mut slow_at) = (Case::open(Instant(0), is_relapse), None);
    for second in 0..600 {
        let finding = probe_ms(second).map(|probe_ms| round(probe_ms, [10; 3], Load::default(), 0).finding());
        match case.note(finding, Instant(second * 1_000_000_000)) {
            Judgement::Suspected => assert_eq!(slow_at, None),
            Judgement::Slow(_) => slow_at = slow_at.or(Some(second)),
            Judgement::Closed => return (slow_at, Some(second)),
        }
    }
    (slow_at, None)
}

#[test]
fn a_slot_is_slow_after_seconds_and_recovers_after_half_a_minute() {
    let until = |end: u64| move |second: u64| Some(if second < end { 500 } else { 10 });
    assert_eq!(course(false, until(0)), (None, Some(0)));
    assert_eq!(course(false, until(2)), (None, Some(2)));
    assert_eq!(course(false, until(100)), (Some(3), Some(129)));
    assert_eq!(course(true, until(100)), (Some(3), Some(189)));
}

#[test]
fn a_slot_that_is_slow_now_and_then_or_has_half_recovered_stays_slow() {
    assert_eq!(
        course(false, |second| Some(if second % 20 < 8 { 500 } else { 10 })),
        (Some(3), None)
    );
    assert_eq!(course(false, |second| Some(if second < 9 { 500 } else { 30 })), (Some(3), None));
}

#[test]
fn a_slot_that_stops_answering_is_down_and_not_slow() {
    assert_eq!(course(false, |second| (second == 0).then_some(1_000)), (None, Some(20)));
    assert_eq!(course(false, |second| (second < 10).then_some(500)), (Some(3), Some(29)));
}
