//! Where loans are placed, without a device: never on each other or on durable data, and never in its way.

use crate::format::{Extent, Geometry};
use crate::space::{BorrowedExtent, SegmentClass, Space, WITHHELD_FROM_LOG};
use futures_util::FutureExt;
use proptest::prelude::*;
use std::collections::{BTreeSet, VecDeque};

const GRANULE_BYTES: u32 = 16 << 10;

fn new_space(segments: u32, granules: u32) -> Space {
    let geometry = Geometry {
        segment_bytes: granules * GRANULE_BYTES,
        segments,
        granule_bytes: GRANULE_BYTES,
        container_bytes: u64::from(segments * granules * GRANULE_BYTES),
    };
    Space::new(geometry, segments)
}

#[derive(Clone, Debug)]
enum Step {
    /// Borrows granules, and begins to write the first extent if it may.
    Borrow(u32),
    EndWrite(usize),
    Drop(usize),
    Data,
    Log,
    Release(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (1..80_u32).prop_map(Step::Borrow),
        3 => any::<usize>().prop_map(Step::EndWrite),
        3 => any::<usize>().prop_map(Step::Drop),
        3 => Just(Step::Data),
        1 => Just(Step::Log),
        3 => any::<usize>().prop_map(Step::Release),
    ]
}

fn pick<T>(items: &mut Vec<T>, at: usize) -> Option<T> {
    (!items.is_empty()).then(|| items.swap_remove(at % items.len()))
}

proptest! {
    #[test]
    fn durable_data_gets_the_segments_that_it_gets_without_loans(steps in proptest::collection::vec(step(), 1..300)) {
        let (mut space, mut plain) = (new_space(24, 32), new_space(24, 32));
        let free_set = space.free_set().clone();
        let (mut writing, mut loans): (Vec<Vec<BorrowedExtent>>, Vec<Vec<BorrowedExtent>>) = Default::default();
        let mut durable: Vec<(Extent, Extent)> = Vec::new();
        for step in steps {
            match step {
                Step::Borrow(granules) => {
                    if let Some(loan) = free_set.borrow_extents(granules, 2, 0) {
                        prop_assert_eq!(loan.iter().map(|taken| taken.extent.granules).sum::<u32>(), granules);
                        let has_begun = free_set.begin_write(&loan[0]).now_or_never() == Some(true);
                        if has_begun { writing.push(loan) } else { loans.push(loan) }
                    }
                }
                Step::EndWrite(at) => loans.extend(pick(&mut writing, at).inspect(|loan| free_set.end_write(&loan[0]))),
                Step::Drop(at) => free_set.release(&pick(&mut loans, at).unwrap_or_default()),
                Step::Data => {
                    let bytes = u64::from(32 * GRANULE_BYTES);
                    let (found, expected) = (space.allocate_own(bytes, WITHHELD_FROM_LOG), plain.allocate_own(bytes, WITHHELD_FROM_LOG));
                    prop_assert_eq!(found.is_some(), expected.is_some());
                    durable.extend(found.into_iter().flatten().zip(expected.into_iter().flatten()));
                }
                Step::Log => prop_assert_eq!(space.take_log(WITHHELD_FROM_LOG).is_some(), plain.take_log(WITHHELD_FROM_LOG).is_some()),
                Step::Release(at) => {
                    if let Some((extent, twin)) = pick(&mut durable, at) {
                        space.release(extent);
                        plain.release(twin);
                    }
                }
            }
            prop_assert_eq!((space.free_segments(), space.used_bytes()), (plain.free_segments(), plain.used_bytes()));
            prop_assert_eq!(free_set.untouched_segments() + free_set.borrowed_segments(), space.free_segments());
            prop_assert!(writing.iter().all(|loan| !loan[0].is_revoked()));
            let mut used = BTreeSet::new();
            for taken in writing.iter().chain(&loans).flatten().filter(|taken| !taken.is_revoked()) {
                let (segment, first) = (taken.extent.segment, u32::from(taken.extent.first));
                prop_assert!(first > 0 && first + taken.extent.granules <= 32);
                prop_assert_eq!(space.segment(segment).map(|row| row.class), Some(SegmentClass::Free));
                prop_assert!((first..first + taken.extent.granules).all(|granule| used.insert((segment, granule))));
            }
        }
        writing.iter().chain(&loans).for_each(|loan| free_set.release(loan));
        prop_assert_eq!(free_set.borrowed_segments(), 0);
    }
}

#[test]
fn chunks_of_half_a_segment_fill_the_space_and_are_cut_at_block_boundaries() {
    // 2 MiB in blocks of 128 KiB, in segments of 4 MiB. Only one such chunk fits behind a segment's first granule.
    let space = new_space(64, 256);
    let free_set = space.free_set();
    let mut loans: VecDeque<Vec<BorrowedExtent>> = VecDeque::new();
    for _ in 0..2000 {
        let loan = loop {
            if let Some(loan) = free_set.borrow_extents(128, 8, 0) {
                break loan;
            }
            assert!(loans.len() * 128 >= 64 * 256 * 9 / 10, "full with {} chunks", loans.len());
            free_set.release(&loans.pop_front().expect("a loan to evict"));
        };
        assert!(loan.iter().all(|taken| taken.extent.granules.is_multiple_of(8)));
        loans.push_back(loan);
    }
}

#[test]
fn replacing_the_space_revokes_all_loans() {
    let space = new_space(16, 32);
    let free_set = space.free_set().clone();
    let loan = free_set.borrow_extents(40, 1, 0).expect("space for the loan");
    drop(space);
    assert!(loan.iter().all(BorrowedExtent::is_revoked));
    assert!(free_set.borrow_extents(1, 1, 0).is_none());
}
