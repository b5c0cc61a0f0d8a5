//! A drive's record of the slot owners of its set, and when it answers.

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, Request, SetView, SlotOwner, Step};

fn owner(slot: u8, generation: u32) -> SlotOwner {
    SlotOwner {
        slot,
        generation,
        drive: [slot * 16 + generation as u8; 16],
        filled: false,
    }
}

async fn step(drive: &Drive, step: Step) -> Result<SetView, Answer> {
    match drive.handle(Request::SlotOwnership { step }).await {
        Answer::SetView(set_view) => Ok(set_view),
        other => Err(other),
    }
}

#[test]
fn slot_owners_and_rounds_survive_any_end() {
    let (folder, runtime) = (Folder::new("owners"), runtime());
    runtime.run(async {
        let now = runtime.wall_ms();
        let (first, second) = (ballot(now, 1), ballot(now, 2));
        let drive = open(&runtime, folder.path()).await;
        step(&drive, Step::Announce { round: first }).await.expect("heard");
        let take = Step::Take {
            round: first,
            owner: owner(1, 2),
        };
        assert_eq!(step(&drive, take).await.expect("taken").owners, [owner(1, 2)]);
        step(&drive, Step::Announce { round: second }).await.expect("heard");
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        let known = step(&drive, Step::Ask).await.expect("told");
        assert_eq!((known.round, known.owners), (second, vec![owner(1, 2)]));
        let late = Step::Take {
            round: first,
            owner: owner(2, 2),
        };
        assert!(matches!(step(&drive, late).await, Err(Answer::Refuse { min_ballot, .. }) if min_ballot == second));
        assert!(matches!(
            step(&drive, Step::Announce { round: first }).await,
            Err(Answer::Refuse { .. })
        ));
        let filled = Step::Filled { slot: 1, generation: 2 };
        step(&drive, filled).await.expect("heard");
        drive.close().await;
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert!(drive.set_view().owners[0].filled);
    });
}

#[test]
fn a_slot_has_one_slot_owner_of_a_generation() {
    let (folder, runtime) = (Folder::new("one-owner"), runtime());
    runtime.run(async {
        let round = ballot(runtime.wall_ms(), 1);
        let drive = open(&runtime, folder.path()).await;
        let take = |owner: SlotOwner| Step::Take { round, owner };
        step(&drive, take(owner(1, 3))).await.expect("taken");
        step(&drive, take(owner(1, 3))).await.expect("said again");
        let other = SlotOwner {
            drive: [9; 16],
            ..owner(1, 3)
        };
        assert!(step(&drive, take(other)).await.is_err());
        assert!(step(&drive, take(owner(1, 2))).await.is_err());
        assert_eq!(step(&drive, take(owner(1, 4))).await.expect("taken").owners, [owner(1, 4)]);
    });
}

#[test]
fn concurrent_changes_are_all_recorded() {
    let (folder, runtime) = (Folder::new("at-once"), runtime());
    runtime.run(async {
        let round = ballot(runtime.wall_ms(), 1);
        let drive = open(&runtime, folder.path()).await;
        let takes = (0..6).map(|slot| {
            let owner = owner(slot, 2);
            step(&drive, Step::Take { round, owner })
        });
        assert!(futures_util::future::join_all(takes).await.iter().all(Result::is_ok));
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert_eq!(drive.set_view().owners.len(), 6);
    });
}

#[test]
fn a_drive_that_is_held_only_reports_slot_owners() {
    let (folder, runtime) = (Folder::new("held"), runtime());
    runtime.run(async {
        let now = runtime.wall_ms();
        let drive = open(&runtime, folder.path()).await;
        drive.hold();
        assert!(matches!(put(&drive, "k", ballot(now, 9), 9, b"x").await, Answer::Failed(_)));
        assert!(step(&drive, Step::Announce { round: ballot(now, 1) }).await.is_err());
        assert!(!step(&drive, Step::Ask).await.expect("told").serves);
        drive.admit();
        assert_eq!(put(&drive, "k", ballot(now, 9), 9, b"x").await, Answer::Ack);
        assert!(step(&drive, Step::Ask).await.expect("told").serves);
    });
}
