//! Which holder is late, in simulated time. Twelve holders are on six nodes.

use super::*;

const GRACE: Duration = Duration::from_millis(500);
const BLOCK_BYTES: usize = 128 << 10;
const STRIPES: usize = 8;
const FAST: usize = 10 << 20;
const SLOW: usize = 7_500;

fn holder(shard: usize) -> Holder {
    let (node, drive) = (shard as u32 / 2, shard as u32 % 2);
    Holder { node, drive }
}

/// Reads a round. In each tick, a holder sends its rate or its share of the client's link, while its socket has room. Returns the holder
/// that was given up, and the one that was reported.
fn read(rate_of: impl Fn(usize) -> usize, link_bytes: usize, socket_bytes: usize) -> (Option<Holder>, Option<Holder>) {
    let mut delays = Delays::new((0..12).map(holder));
    let (mut arrived, mut consumed, mut elapsed) = ([0; 12], [0; 12], Duration::ZERO);
    for (stripe, shard) in (1..=STRIPES).flat_map(|stripe| (0..12).map(move |shard| (stripe, shard))) {
        let mut before = Vec::new();
        while arrived[shard] < stripe * BLOCK_BYTES {
            consumed[shard] = arrived[shard];
            let room =
                std::array::from_fn::<_, 12, _>(|other| (consumed[other] + socket_bytes).min(STRIPES * BLOCK_BYTES) - arrived[other]);
            let share = link_bytes / room.iter().filter(|room| **room > 0).count();
            (0..12).for_each(|other| arrived[other] += room[other].min(rate_of(other)).min(share));
            let backlog = |other: usize| match consumed[other] == STRIPES * BLOCK_BYTES {
                true => COMPLETE,
                false => arrived[other] - consumed[other],
            };
            let after: Vec<Backlog> = (0..12).filter(|other| *other != shard).map(backlog).collect();
            elapsed += STREAM_TICK;
            delays.add(holder(shard), Activity::Receiving, STREAM_TICK, (&before, &after));
            if delays.is_late(holder(shard), elapsed, GRACE) {
                return (Some(holder(shard)), delays.suspect(elapsed));
            }
            before = after;
        }
        consumed[shard] = stripe * BLOCK_BYTES;
    }
    (None, delays.suspect(elapsed))
}

#[test]
fn a_holder_or_node_that_keeps_sending_slowly_is_given_up_and_reported() {
    for (slow, socket_bytes) in [(0..1, 256 << 10), (11..12, 256 << 10), (4..6, 256 << 10), (4..6, 6 << 20)] {
        let (late, reported) = read(|shard| if slow.contains(&shard) { SLOW } else { FAST }, usize::MAX, socket_bytes);
        let node = Some(holder(slow.start).node);
        assert_eq!(
            [late, reported].map(|holder| holder.map(|holder| holder.node)),
            [node; 2],
            "{slow:?}"
        );
    }
}

#[test]
fn nobody_is_late_if_the_client_is_slow_or_all_holders_are() {
    for socket_bytes in [32 << 10, 128 << 10, 6 << 20] {
        assert_eq!(read(|_| FAST, SLOW, socket_bytes), (None, None));
        assert_eq!(read(|_| SLOW, usize::MAX, socket_bytes), (None, None));
        assert_eq!(read(|shard| SLOW + SLOW * shard / 12, usize::MAX, socket_bytes), (None, None));
    }
}

#[test]
fn a_long_send_before_the_others_have_had_theirs_is_only_reported() {
    let (mut delays, elapsed) = (Delays::new((0..12).map(holder)), STREAM_TICK * 110);
    (0..100).for_each(|_| delays.add(holder(0), Activity::Sending, STREAM_TICK, (&[0; 11], &[0; 11])));
    assert!(!delays.is_late(holder(0), elapsed, GRACE));
    assert_eq!(delays.suspect(elapsed), Some(holder(0)));
    // The next one takes as long, as behind a slow link of the client.
    (0..100).for_each(|_| delays.add(holder(2), Activity::Sending, STREAM_TICK, (&[0; 11], &[0; 11])));
    assert_eq!(delays.suspect(elapsed * 2), None);
}

#[test]
fn a_pause_of_the_client_makes_nobody_late() {
    let (mut delays, pause) = (Delays::new((0..12).map(holder)), Duration::from_secs(5));
    delays.add(holder(0), Activity::Receiving, pause, (&[COMPLETE; 11], &[COMPLETE; 11]));
    assert!(!delays.is_late(holder(0), pause, GRACE) && delays.suspect(pause).is_none());
}
