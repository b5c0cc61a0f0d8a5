//! Tests of the lanes on one thread.

use super::*;
use crate::sha256;
use md5::Digest;
use proptest::prelude::*;
use std::pin::pin;
use std::task::{Context, Waker};

impl Streams {
    fn pending_bytes(&self) -> usize {
        self.waiting().map(Body::pending_bytes).sum()
    }
}

fn digest(bytes: &[u8]) -> [u8; 16] {
    md5::Md5::digest(bytes).into()
}

#[test]
fn bodies_that_arrive_together_are_computed_together() {
    let lanes = DigestLanes::new();
    let mut context = Context::from_waker(Waker::noop());
    let (mut one, mut other) = (lanes.stream(true), lanes.stream(false));
    let body = Bytes::from(vec![7; 128 << 10]);
    one.push(body.clone());
    {
        let mut yielding = pin!(one.yield_to_others());
        assert!(yielding.as_mut().poll(&mut context).is_pending());
        assert_eq!(lanes.0.borrow().pending_bytes(), body.len());
        other.push(body.clone());
        assert_eq!(lanes.0.borrow().pending_bytes(), 0);
        assert!(yielding.poll(&mut context).is_ready());
    }
    assert_eq!(one.finish().md5, Some(digest(&body)));
    other.push(body);
    assert!(
        pin!(other.yield_to_others()).poll(&mut context).is_ready(),
        "a lone body never waits"
    );
}

#[test]
fn a_backlog_can_be_computed_one_pass_at_a_time() {
    let lanes = DigestLanes::new();
    let (mut stream, stalled) = (lanes.stream(false), lanes.stream(false));
    let (body, pass_bytes) = (Bytes::from(vec![7; 512 << 10]), PASS_BLOCKS * 64);
    let pending_bytes = || lanes.0.borrow().pending_bytes();
    stream.push(body.clone());
    assert!(!stream.compute_pass(false), "it still waits for the other stream");
    assert!(stream.compute_pass(true));
    assert_eq!(pending_bytes(), body.len() - pass_bytes);
    drop(stalled);
    assert!(stream.compute_pass(false));
    assert_eq!(pending_bytes(), body.len() - 2 * pass_bytes);
    while stream.compute_pass(true) {}
    assert_eq!(pending_bytes(), 0);
    assert_eq!(stream.finish().md5, Some(digest(&body)));
}

#[test]
fn a_stalled_body_delays_another_by_one_yield() {
    let lanes = DigestLanes::new();
    let mut context = Context::from_waker(Waker::noop());
    let (mut stream, _stalled) = (lanes.stream(false), lanes.stream(false));
    stream.push(Bytes::from(vec![7; 4096]));
    let mut yielding = pin!(stream.yield_to_others());
    assert!(yielding.as_mut().poll(&mut context).is_pending());
    assert!(yielding.poll(&mut context).is_ready());
}

#[test]
fn nothing_and_a_word() {
    let lanes = DigestLanes::new();
    for with_sha256 in [false, true] {
        for text in ["", "abc"] {
            let mut stream = lanes.stream(with_sha256);
            stream.push(Bytes::from_static(text.as_bytes()));
            let expected = LaneDigests {
                md5: Some(digest(text.as_bytes())),
                sha256: with_sha256.then(|| sha256::digest(text.as_bytes())),
            };
            assert_eq!(stream.finish(), expected);
        }
    }
    assert!(lanes.0.borrow().open.is_empty());
}

#[test]
fn no_stream_lags_behind_without_bounds() {
    let lanes = DigestLanes::new();
    let mut streams: Vec<LaneDigest> = (0..40).map(|number| lanes.stream(number % 2 == 0)).collect();
    let piece = Bytes::from(vec![7; 200_000]);
    for round in 0..20 {
        for stream in streams.iter_mut().skip(round % 3) {
            stream.push(piece.clone());
            let held = lanes.0.borrow();
            assert!(held.pending_bytes() <= ALL_PENDING_BYTES);
            assert_eq!(held.pending_bytes(), held.open.values().map(Body::pending_bytes).sum::<usize>());
            assert!(held.open.values().all(|stream| stream.pending_bytes() <= PENDING_BYTES));
        }
    }
    drop(streams);
    assert_eq!(lanes.0.borrow().pending_bytes(), 0);
}

proptest! {
    #[test]
    fn streams_side_by_side_have_the_digests_of_each_alone(
        steps in proptest::collection::vec((0..20usize, 0..5000usize), 1..200),
        wanted: [bool; 20],
        skips_md5: [bool; 20],
        forgotten in 0..20usize,
    ) {
        let lanes = DigestLanes::new();
        let mut streams: Vec<Option<(LaneDigest, Vec<u8>)>> =
            wanted.iter().map(|with_sha256| Some((lanes.stream(*with_sha256), Vec::new()))).collect();
        for ((stream, _), _) in streams.iter_mut().flatten().zip(skips_md5).filter(|(_, skips)| *skips) {
            stream.skip_md5();
        }
        for (at, (number, length)) in steps.into_iter().enumerate() {
            if at == 50 {
                streams[forgotten] = None;
            }
            let Some((stream, all)) = &mut streams[number] else { continue };
            let bytes: Vec<u8> = (0..length).map(|index| (index * 31 + number * 7 + at) as u8).collect();
            all.extend_from_slice(&bytes);
            stream.push(bytes.into());
        }
        for (number, entry) in streams.into_iter().enumerate() {
            let Some((stream, all)) = entry else { continue };
            let expected = LaneDigests {
                md5: (!skips_md5[number]).then(|| digest(&all)),
                sha256: wanted[number].then(|| sha256::digest(&all)),
            };
            prop_assert_eq!(stream.finish(), expected);
        }
    }
}
