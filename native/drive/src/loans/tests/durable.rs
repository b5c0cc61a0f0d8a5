//! Durable data beside loans: it does not fail, wait or get damaged because of them, and a restart finds no trace of them.

use super::{CHUNK_BYTES, Fixture, SEGMENT_BYTES, TIMEOUT, blocks, damaged_objects, intact, segment_of};
use crate::format::{FreedPage, PAGE_BYTES, Place};
use crate::loans::NotStored;
use crate::offline::verify::verify;
use crate::protocol::Answer;
use crate::recovery::open::recovered;
use crate::space::{WITHHELD_FROM_INDEX, WITHHELD_FROM_LOG};
use crate::tests::harness::*;
use std::path::Path;
use std::time::Duration;

/// Three quarters of the drive: they fit without waiting for the cleaner.
const OBJECTS: u64 = 96;
const STALL: Duration = Duration::from_secs(600);

/// Writes durable objects to a drive that is full of loans, while cache writes hang. Returns how many are damaged after those have landed.
fn damage_by_late_cache_writes() -> usize {
    let fixture = Fixture::new(1);
    let mut loans = fixture.fill_cache();
    let outcomes = fixture.stall_writes(&mut loans, STALL);
    for number in 0..OBJECTS {
        let began = fixture.world.now();
        assert_eq!(fixture.write_durable(number), Answer::Ack, "object {number}");
        let took = fixture.world.now().since(began);
        assert!(took < Duration::from_millis(100), "object {number} took {took:?}");
    }
    assert_eq!(fixture.written_segments(), 4, "the cache writes are still in flight");
    fixture.world.run_for(2 * STALL);
    assert_eq!(outcomes.borrow().len(), 6);
    fixture.run(async |drive| damaged_objects(&drive, OBJECTS).await)
}

#[test]
fn durable_writes_neither_fail_nor_wait_while_cache_writes_hang() {
    assert_eq!(damage_by_late_cache_writes(), 0);
}

#[cfg(feature = "mutations")]
#[test]
fn durable_data_in_a_segment_with_a_cache_write_in_flight_is_found() {
    use crate::mutation::{Mutation, switch_on};
    switch_on(Some(Mutation::CacheWriteIgnored));
    let damaged = damage_by_late_cache_writes();
    switch_on(None);
    assert!(damaged > 0);
}

#[test]
fn durable_data_fills_a_drive_that_is_full_of_loans() {
    let fixture = Fixture::new(2);
    let loans = fixture.fill_cache();
    let mut count = 0;
    let refusal = loop {
        match fixture.write_durable(count) {
            Answer::Ack => count += 1,
            refusal => break refusal,
        }
    };
    assert_eq!(refusal, Answer::Full);
    assert!(count > OBJECTS, "{count} objects");
    assert_eq!(fixture.store(0, CHUNK_BYTES).err(), Some(NotStored::NoSpace));
    assert_eq!(fixture.run(async move |drive| damaged_objects(&drive, count).await), 0);
    for (seed, loan) in (0..).zip(&loans) {
        let expected = if loan.is_revoked() {
            vec![None, None]
        } else {
            intact(&blocks(seed, CHUNK_BYTES))
        };
        assert!(fixture.read(loan, 0, 2) == expected, "chunk {seed}");
    }
}

#[test]
fn durable_data_revokes_nothing_while_the_drive_can_grow() {
    let fixture = Fixture::new(3);
    let store = |seed| fixture.store(seed, CHUNK_BYTES).expect("space for the chunk");
    let loans: Vec<_> = (0..90).map(store).collect();
    for number in 0..60 {
        assert_eq!(fixture.write_durable(number), Answer::Ack);
    }
    assert!(loans.iter().all(|loan| !loan.is_revoked()));
}

#[test]
fn a_checkpoint_gets_one_of_the_last_segments_although_all_have_cache_writes_in_flight() {
    let fixture = Fixture::new(4);
    let mut loans = fixture.fill_cache();
    fixture.stall_writes(&mut loans, Duration::from_secs(1));
    fixture.run(async |drive| {
        let volume = &drive.parts().volume;
        while volume.space_mut().take_log(WITHHELD_FROM_LOG).is_some() {}
        assert_eq!(volume.space().free_segments(), 4);
        let found = volume.allocate_own(SEGMENT_BYTES as u64, WITHHELD_FROM_INDEX).await;
        assert!(found.is_ok(), "{found:?}");
        assert_eq!(volume.space().free_set().written_segments(), 0);
    });
}

/// Leaves many free segments that the log has used and released.
fn cycle_log(fixture: &Fixture) {
    fixture.run(async |drive| {
        let parts = drive.parts();
        for (round, bytes) in [(1, 30_000), (2, 10)] {
            for number in 0..300 {
                let (name, id) = (format!("inline {number}"), round * 1000 + number);
                let at = ballot(parts.runtime.wall_ms(), id);
                assert_eq!(put(&drive, &name, at, id, &pattern(id, bytes)).await, Answer::Ack);
                committed(&drive, &name, at).await;
            }
        }
        parts.capacity.set_eager(true);
        while parts.volume.space().log_bytes() > 16 * SEGMENT_BYTES as u64 {
            parts.checkpoints.checkpoint().await.expect("a checkpoint");
            parts.runtime.sleep(Duration::from_millis(100)).await;
        }
    });
    fixture.settle();
}

/// Cuts the power of a drive with loans in former log segments, durable data in formerly borrowed ones, and cache writes in flight.
fn cut_power(seed: u64, rebuilds: bool) {
    const WRITTEN: u64 = 16;
    let fixture = Fixture::new(seed);
    cycle_log(&fixture);
    let mut loans = fixture.fill_cache();
    let segments: Vec<u32> = loans.iter().map(|loan| segment_of(loan)).collect();
    let has_freed_page = fixture.run(async move |drive| {
        let (parts, mut found) = (drive.parts(), false);
        for segment in segments {
            let page = parts.io.read(Place::new(segment, 0), PAGE_BYTES).await.expect("a first page");
            found |= FreedPage::decode(page.as_slice(), parts.log.seed.salt).is_some();
        }
        found
    });
    assert!(has_freed_page, "seed {seed}: no borrowed segment is marked as released by the log");
    for number in 0..WRITTEN {
        assert_eq!(fixture.write_durable(number), Answer::Ack);
    }
    fixture.settle();
    assert!(loans.iter().any(|loan| loan.is_revoked()));
    loans.retain(|loan| !loan.is_revoked());
    fixture.stall_writes(&mut loans, STALL);
    if rebuilds {
        fixture.run(async |drive| {
            drive.parts().index.set_damaged();
            drive.parts().checkpoints.write_root(false).await.expect("a root");
        });
    }
    fixture.world.crash_node(NODE);
    let runtime = start_node(&fixture.world);
    let own = runtime.clone();
    let restart = async move {
        let (parts, found, _) = recovered(&own, &options(Path::new(DATA)), TINY).await.expect("a recoverable drive");
        assert_eq!(found.rebuilt, rebuilds, "seed {seed}");
        assert!(found.log.damage.is_empty(), "seed {seed}: {:?}", found.log.damage);
        assert_eq!(verify(&parts).await.expect("a readable drive").errors, [""; 0]);
        drop(parts);
        let drive = open(&own, Path::new(DATA)).await;
        let loans = &drive.parts().loans;
        assert_eq!(loans.borrowed_bytes(), 0);
        // Recovery has replaced the space: new loans must be placed by the recovered one.
        let (mut again, chunk) = (Vec::new(), blocks(seed, CHUNK_BYTES));
        while let Ok(loan) = loans.store(&chunk).await {
            again.push(loan);
        }
        assert!(again.len() > 3 * 60, "seed {seed}: {} loans", again.len());
        assert_eq!(damaged_objects(&drive, WRITTEN).await, 0, "seed {seed}");
        for number in 0..300 {
            let found = read_all(&drive, &format!("inline {number}")).await;
            assert_eq!(found, Some(pattern(2000 + number, 10)), "seed {seed}");
        }
    };
    fixture.world.run(&runtime, restart, TIMEOUT);
}

#[test]
fn a_drive_with_loans_recovers_after_a_power_cut() {
    (0..4).for_each(|seed| cut_power(seed, false));
}

#[test]
fn a_drive_with_loans_rebuilds_its_index_after_a_power_cut() {
    (0..4).for_each(|seed| cut_power(seed, true));
}
