//! A loan returns the bytes that were stored or nothing, and its failures do not concern the drive.

use super::{CHUNK_BYTES, Fixture, SEGMENT_BYTES, blocks, intact, segment_of};
use crate::health::state::DriveState;
use crate::loans::NotStored;
use crate::protocol::{Answer, Block};
use crate::tests::harness::{DATA, NODE};
use futures_util::future::join;
use std::path::Path;
use std::time::Duration;

#[test]
fn chunks_of_any_size_are_read_back_whole_and_in_ranges() {
    let fixture = Fixture::new(1);
    let sizes = [0, 1, 4096, 65_536, 65_537, 200_000, (2 << 20) + 5];
    let loans = sizes.map(|bytes| fixture.store(bytes as u64, bytes).expect("space for the chunk"));
    for (loan, bytes) in loans.iter().zip(sizes) {
        let stored = blocks(bytes as u64, bytes);
        assert_eq!((loan.bytes(), loan.blocks() as usize), (bytes as u64, stored.len()));
        assert!(fixture.read(loan, 0, u32::MAX) == intact(&stored), "{bytes} bytes");
        for (first, expected) in (0..).zip(stored.windows(2)) {
            assert!(fixture.read(loan, first, 2) == intact(expected), "block {first} of {bytes} bytes");
        }
        assert!(fixture.read(loan, u32::MAX, u32::MAX).is_empty());
    }
    drop(loans);
    assert_eq!(fixture.drive.parts().loans.borrowed_bytes(), 0);
}

#[test]
fn a_chunk_costs_one_write_and_one_read_and_no_flush() {
    let fixture = Fixture::new(2);
    // The first one grows the drive.
    let _first = fixture.store(1, CHUNK_BYTES).expect("space for the chunk");
    fixture.settle();
    let flush = || fixture.run(async |drive| drive.parts().io.flush().await.expect("a flush"));
    flush();
    let counters = fixture.drive.parts().io.counters();
    let counts = || [counters.writes.get(), counters.reads.get(), counters.flushes.get()];
    let [writes, reads, flushes] = counts();
    let loan = fixture.store(2, CHUNK_BYTES).expect("space for the chunk");
    assert!(fixture.read(&loan, 0, 2) == intact(&blocks(2, CHUNK_BYTES)));
    flush();
    assert_eq!(counts(), [writes + 1, reads + 1, flushes]);
}

#[test]
fn a_full_cache_reuses_the_space_of_dropped_loans() {
    let fixture = Fixture::new(3);
    let mut loans = fixture.fill_cache();
    assert!(loans.len() > 3 * 100, "{} loans", loans.len());
    for round in 0..2 * loans.len() {
        loans.remove(0);
        loans.push(fixture.store(round as u64, CHUNK_BYTES).expect("the space of the oldest"));
    }
    for (seed, loan) in (loans.len() as u64..).zip(&loans) {
        assert!(fixture.read(loan, 0, 2) == intact(&blocks(seed, CHUNK_BYTES)), "chunk {seed}");
    }
}

#[test]
fn a_damaged_block_is_withheld_and_its_neighbor_is_served() {
    let fixture = Fixture::new(4);
    let loan = fixture.store(1, CHUNK_BYTES).expect("space for the chunk");
    let geometry = *fixture.drive.parts().io.geometry();
    let (segment, per_container) = (segment_of(&loan), geometry.segments_per_container());
    let file = Path::new(DATA).join(format!("data.{:04}", segment / per_container));
    let offset = segment % per_container * geometry.segment_bytes + u32::from(loan.extents[0].extent.first) * geometry.granule_bytes;
    fixture.world.corrupt(NODE, &file, offset.into()).expect("a byte to damage");
    assert!(fixture.read(&loan, 0, 2) == [None, blocks(1, CHUNK_BYTES).pop()]);
}

#[test]
fn a_loan_that_is_revoked_during_a_read_returns_nothing_although_its_checksums_match() {
    let fixture = Fixture::new(5);
    let loan = fixture.store(1, CHUNK_BYTES).expect("space for the chunk");
    let read = fixture.run(async move |drive| {
        let parts = drive.parts();
        let revoke = async {
            while !loan.is_revoked() {
                parts.volume.space_mut().take_log(0).expect("a free segment");
            }
        };
        join(parts.loans.read(&loan, 0, 2), revoke).await.0
    });
    assert!(read == [None, None]);
    assert_eq!(fixture.drive.parts().loans.revocations(), 1);
}

#[test]
fn a_canceled_store_keeps_its_space_until_the_device_is_done() {
    let fixture = Fixture::new(6);
    drop(fixture.store(1, CHUNK_BYTES));
    fixture.settle();
    fixture.world.stall_path(NODE, Path::new(DATA));
    fixture.run(async |drive| {
        let (parts, chunk) = (drive.parts(), blocks(2, CHUNK_BYTES));
        assert!(
            parts
                .runtime
                .timeout(Duration::from_secs(5), parts.loans.store(&chunk))
                .await
                .is_err()
        );
    });
    let loans = &fixture.drive.parts().loans;
    assert_eq!((loans.borrowed_bytes(), fixture.written_segments()), (SEGMENT_BYTES as u64, 1));
    assert_eq!(fixture.store(3, CHUNK_BYTES).err(), Some(NotStored::Failed), "the device hangs");
    fixture.world.release_path(NODE, Path::new(DATA));
    fixture.world.run_for(Duration::from_secs(1));
    assert_eq!((loans.borrowed_bytes(), fixture.written_segments()), (0, 0));
}

#[test]
fn device_errors_are_counted_and_leave_the_drive_healthy() {
    let fixture = Fixture::new(7);
    let loan = fixture.store(1, CHUNK_BYTES).expect("space for the chunk");
    fixture.settle();
    fixture.world.fail_path(NODE, Path::new(DATA));
    assert_eq!(fixture.store(2, CHUNK_BYTES).err(), Some(NotStored::Failed));
    assert!(fixture.read(&loan, 0, 2) == [None, None]);
    fixture.world.repair_path(NODE, Path::new(DATA));
    let health = &fixture.drive.parts().health;
    assert_eq!((health.counters.errors.get(), health.state()), (2, DriveState::Healthy));
    assert_eq!(fixture.write_durable(0), Answer::Ack);
}

#[test]
fn a_partial_page_before_the_last_block_is_refused() {
    let chunk = [Block::new(vec![1; 100].into()), Block::new(vec![2; 100].into())];
    let refusal = Fixture::new(8).run(async move |drive| drive.parts().loans.store(&chunk).await.err());
    assert_eq!(refusal, Some(NotStored::Failed));
}

#[test]
fn loans_leave_a_quarter_of_a_small_filesystem_and_durable_data_may_use_it() {
    let fixture = Fixture::new(9);
    fixture.world.set_disk_capacity(NODE, 32 << 20);
    let loans = fixture.fill_cache();
    let free_bytes = || fixture.runtime.space(Path::new(DATA)).expect("the filesystem's space").0;
    assert!((8 << 20..9 << 20).contains(&free_bytes()), "{} bytes are free", free_bytes());
    for number in 0..96 {
        assert_eq!(fixture.write_durable(number), Answer::Ack, "object {number}");
    }
    assert!(free_bytes() < 8 << 20);
    assert!(loans.iter().any(|loan| loan.is_revoked()));
    assert_eq!(fixture.drive.parts().health.state(), DriveState::Healthy);
}
