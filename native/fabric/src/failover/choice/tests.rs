//! Which NIC each peer gets, when peers reach only some of them.

use super::*;
use proptest::prelude::*;

fn at(seconds: u64) -> Instant {
    Instant(0).after(Duration::from_secs(seconds))
}

/// Each peer transfers once a second, and reaches the NICs of its bits. Returns the NIC that each got last.
fn run(choice: &mut Choice, peers: &[u8], seconds: std::ops::Range<u64>) -> Vec<Option<usize>> {
    let mut last = vec![None; peers.len()];
    for now in seconds.map(at) {
        for (node, reached) in (0..).zip(peers) {
            let nic = choice.choose(node, now);
            match nic {
                Some(nic) if reached >> nic & 1 == 1 => choice.note_reached(node, nic, now),
                Some(nic) => choice.note_failure(node, nic, now),
                None => {}
            }
            assert!(choice.open.len() <= choice.max_endpoints);
            last[node as usize] = nic;
        }
    }
    last
}

#[test]
fn a_core_leaves_a_nic_that_no_peer_reaches_and_returns_after_its_repair() {
    for max_endpoints in [1, 2] {
        let mut choice = Choice::new(4, max_endpoints);
        assert_eq!(run(&mut choice, &[0b1111; 3], 0..10), [Some(0); 3]);
        assert_eq!(run(&mut choice, &[0b1100; 3], 10..30), [Some(2); 3]);
        assert_eq!(choice.open, [2].into());
        assert_eq!(run(&mut choice, &[0b1111; 3], 30..700), [Some(0); 3]);
        assert_eq!(choice.open, [0].into());
    }
}

#[test]
fn a_peer_that_reaches_only_the_last_nic_gets_it_and_the_others_keep_the_first() {
    let mut choice = Choice::new(8, 2);
    assert_eq!(run(&mut choice, &[0xff, 0x80, 0xff], 0..60), [Some(0), Some(7), Some(0)]);
}

#[test]
fn the_failures_of_one_stall_count_once() {
    let mut choice = Choice::new(2, 2);
    (0..100).for_each(|_| choice.note_failure(0, 0, at(1)));
    assert_eq!(choice.choose(0, at(1)), Some(0));
}

#[test]
fn the_only_endpoint_is_replaced_if_no_peer_reaches_it() {
    let mut choice = Choice::new(1, 1);
    run(&mut choice, &[0, 0], 0..3);
    assert!(choice.open.is_empty());
    assert_eq!(run(&mut choice, &[1, 1], 3..4), [Some(0); 2]);
}

#[test]
fn a_nic_without_an_endpoint_is_passed_over_and_tried_again_soon_if_there_is_no_other() {
    let mut choice = Choice::new(2, 2);
    choice.open_any(at(0));
    choice.note_refused(0, at(0));
    assert_eq!(choice.choose(0, at(20)), Some(1));
    choice.note_refused(1, at(20));
    choice.note_refused(0, at(20));
    assert_eq!([29, 30].map(|seconds| choice.choose(0, at(seconds))), [None, Some(0)]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]
    #[test]
    fn no_failures_of_others_take_the_first_nic_from_a_peer_that_reaches_it(others: [u8; 3], max_endpoints in 1..3_usize) {
        let (mut choice, peers) = (Choice::new(8, max_endpoints), [&[1], &others[..]].concat());
        for second in 0..700 {
            run(&mut choice, &peers, second..second + 1);
            prop_assert!(choice.open.contains(&0));
        }
    }
}
