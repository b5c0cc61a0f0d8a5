//! Drives are found by what they hold, not by where they are configured.

use crate::device::options::DriveOptions;
use crate::device::places::assign;
use crate::format::{Geometry, Identity, Superblock};
use crate::tests::harness::options;
use std::path::Path;

fn drives(count: u32) -> Vec<DriveOptions> {
    let drive = |slot| DriveOptions {
        slot,
        ..options(Path::new("/drive"))
    };
    (0..count).map(drive).collect()
}

fn holding(slot: u32, generation: u32) -> Option<Superblock> {
    let DriveOptions {
        cluster, set, set_epoch, ..
    } = options(Path::new("/drive"));
    let identity = Identity {
        cluster,
        drive: [1; 16],
        set,
        slot,
        generation,
        set_epoch,
    };
    let geometry = Geometry::for_capacity(64 << 20, None)?;
    Some(Superblock {
        features: Default::default(),
        sequence: 1,
        identity,
        salt: 1,
        geometry,
    })
}

#[test]
fn drives_are_found_wherever_they_are() {
    let three = drives(3);
    assert_eq!(assign(&three, &[None, None, None]), [0, 1, 2], "all blank");
    assert_eq!(assign(&three, &[holding(1, 1), holding(2, 1), holding(0, 1)]), [2, 0, 1]);
    assert_eq!(
        assign(&three, &[None, holding(0, 1), holding(2, 1)]),
        [1, 0, 2],
        "the blank one is left for slot 1"
    );
    assert_eq!(
        assign(&three, &[holding(1, 1), holding(2, 1), None]),
        [2, 0, 1],
        "the disk of slot 0 is gone"
    );
    assert_eq!(
        assign(&three, &[holding(0, 1), holding(7, 1), holding(2, 1)]),
        [0, 1, 2],
        "another node's"
    );
}

#[test]
fn of_several_holders_the_successor_counts_and_then_the_right_place() {
    let two = drives(2);
    assert_eq!(assign(&two, &[holding(0, 1), holding(0, 2)]), [1, 0]);
    assert_eq!(assign(&two, &[holding(1, 3), holding(1, 3)]), [0, 1]);
}

#[test]
fn a_spare_is_assigned_only_to_the_drive_that_it_holds() {
    let two = drives(2);
    assert_eq!(assign(&two, &[None, holding(1, 1), None]), [0, 1], "a blank spare stays unused");
    assert_eq!(assign(&two, &[holding(0, 1), holding(1, 1), holding(0, 2)]), [2, 1]);
    assert_eq!(assign(&two, &[None, holding(1, 1), holding(0, 2)]), [2, 1]);
    assert_eq!(
        assign(&two, &[holding(0, 1), holding(1, 1), holding(0, 0)]),
        [0, 1],
        "never adopted"
    );
}
