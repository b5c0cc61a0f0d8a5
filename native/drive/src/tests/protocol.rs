//! The acceptor, message by message (protocol.md, "Messages").

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{Answer, Ballot, Kind, Record, Request, Shard};
use openlake_io::Runtime;

fn with_drive(test: impl AsyncFnOnce(&Runtime, Drive, u64, &Folder)) {
    let (folder, runtime) = (Folder::new("protocol"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        let now = runtime.wall_ms();
        test(&runtime, drive, now, &folder).await;
    });
}

async fn prepare(drive: &Drive, name: &str, ballot: Ballot) -> Answer {
    drive.handle(Request::Prepare { key: key(name), ballot }).await
}

#[test]
fn accept_acks_duplicates_and_refuses_below_the_min_ballot() {
    with_drive(async |_, drive, now, _| {
        assert_eq!(put(&drive, "k", ballot(now, 5), 5, b"five").await, Answer::Ack);
        assert_eq!(put(&drive, "k", ballot(now, 5), 5, b"five").await, Answer::Ack);
        assert_eq!(heads(&drive, "k").await.records.len(), 1);
        assert_eq!(
            put(&drive, "k", ballot(now, 4), 4, b"four").await,
            Answer::Refuse {
                min_ballot: ballot(now, 5),
                committed: None,
                backfilling: None,
            }
        );
        assert_eq!(put(&drive, "k", ballot(now, 6), 6, b"six").await, Answer::Ack);
        let state = heads(&drive, "k").await;
        assert_eq!(
            state.records.iter().map(|head| head.ballot).collect::<Vec<_>>(),
            [ballot(now, 6), ballot(now, 5)]
        );
        committed(&drive, "k", ballot(now, 6)).await;
        let refused = Answer::Refuse {
            min_ballot: ballot(now, 6),
            committed: Some(ballot(now, 6)),
            backfilling: None,
        };
        assert_eq!(
            put(&drive, "k", ballot(now, 5), 5, b"five").await,
            refused,
            "dropped under a newer committed one"
        );
        assert_eq!(put(&drive, "k", ballot(now, 6), 6, b"six").await, Answer::Ack, "still held");
    });
}

#[test]
fn publish_never_removes_another_record_and_asks_to_settle_at_eight() {
    with_drive(async |_, drive, now, _| {
        for number in 1..=8 {
            assert_eq!(put(&drive, "k", ballot(now, number), number, b"x").await, Answer::Ack);
        }
        assert_eq!(heads(&drive, "k").await.records.len(), 8);
        assert_eq!(put(&drive, "k", ballot(now, 9), 9, b"x").await, Answer::ResolveFirst);
        committed(&drive, "k", ballot(now, 3)).await;
        assert_eq!(heads(&drive, "k").await.records.len(), 6);
        assert_eq!(put(&drive, "k", ballot(now, 9), 9, b"x").await, Answer::Ack);
        committed(&drive, "k", ballot(now, 77)).await;
        assert_eq!(
            heads(&drive, "k").await.committed,
            Some(ballot(now, 3)),
            "a mark for what is not held is ignored"
        );
    });
}

#[test]
fn prepare_promises_repeats_and_refuses_and_a_restart_keeps_the_promise() {
    with_drive(async |runtime, drive, now, folder| {
        assert_eq!(put(&drive, "k", ballot(now, 1), 1, b"x").await, Answer::Ack);
        for _ in 0..2 {
            let Answer::Promise(state) = prepare(&drive, "k", ballot(now, 7)).await else {
                panic!("no promise")
            };
            assert_eq!(
                (state.min_ballot, state.records.len(), state.backfilling),
                (ballot(now, 7), 1, None)
            );
        }
        assert_eq!(
            prepare(&drive, "k", ballot(now, 6)).await,
            Answer::Refuse {
                min_ballot: ballot(now, 7),
                committed: None,
                backfilling: None,
            }
        );
        assert!(matches!(put(&drive, "k", ballot(now, 6), 6, b"x").await, Answer::Refuse { .. }));
        let Answer::Promise(state) = prepare(&drive, "unknown", ballot(now, 9)).await else {
            panic!("no promise")
        };
        assert_eq!(state.min_ballot, ballot(now, 9));
        assert!(matches!(
            put(&drive, "unknown", ballot(now, 8), 8, b"x").await,
            Answer::Refuse { .. }
        ));
        drop(drive);
        let drive = open(runtime, folder.path()).await;
        assert!(matches!(
            put(&drive, "unknown", ballot(now, 8), 8, b"x").await,
            Answer::Refuse { .. }
        ));
        assert!(matches!(put(&drive, "k", ballot(now, 6), 6, b"x").await, Answer::Refuse { .. }));
        assert!(heads(&drive, "never seen").await.min_ballot >= ballot(now, 9));
    });
}

#[test]
fn a_clean_end_lowers_the_bound_to_what_was_promised() {
    with_drive(async |runtime, drive, now, folder| {
        assert!(matches!(prepare(&drive, "k", ballot(now, 7)).await, Answer::Promise(_)));
        drive.close().await;
        drop(drive);
        let drive = open(runtime, folder.path()).await;
        let min_ballot = heads(&drive, "other").await.min_ballot;
        assert!(min_ballot >= ballot(now, 7) && min_ballot.time_ms() == now, "{min_ballot}");
    });
}

#[test]
fn ballots_far_ahead_of_the_clock_are_not_taken() {
    with_drive(async |_, drive, now, _| {
        let ahead = ballot(now + 60_000, 0);
        assert!(matches!(put(&drive, "k", ahead, 1, b"x").await, Answer::Clock { .. }));
        assert!(matches!(prepare(&drive, "k", ahead).await, Answer::Clock { .. }));
        assert_eq!(put(&drive, "k", ballot(now + 2_000, 0), 1, b"x").await, Answer::Ack);
    });
}

#[test]
fn tombstones_are_records_and_unknown_shards_are_not_staged() {
    with_drive(async |_, drive, now, _| {
        let mut tombstone = record(ballot(now, 1), 1, b"");
        tombstone.kind = Kind::Tombstone;
        assert_eq!(
            drive
                .handle(Request::Accept {
                    key: key("k"),
                    record: tombstone
                })
                .await,
            Answer::Ack
        );
        assert_eq!(heads(&drive, "k").await.records[0].kind, Kind::Tombstone);
        let mut held = record(ballot(now, 2), 2, b"");
        held.shard = Shard::Held;
        assert_eq!(
            drive
                .handle(Request::Accept {
                    key: key("k"),
                    record: held.clone()
                })
                .await,
            Answer::NotStaged
        );
        held.shard = Shard::Staged { length: 10 };
        assert_eq!(
            drive
                .handle(Request::Accept {
                    key: key("k"),
                    record: held
                })
                .await,
            Answer::NotStaged
        );
    });
}

#[test]
fn a_held_inline_shard_is_copied_into_the_new_record() {
    with_drive(async |runtime, drive, now, folder| {
        assert_eq!(put(&drive, "k", ballot(now, 1), 1, b"payload").await, Answer::Ack);
        let mut held = record(ballot(now, 2), 1, b"payload");
        held.shard = Shard::Held;
        assert_eq!(
            drive
                .handle(Request::Accept {
                    key: key("k"),
                    record: held
                })
                .await,
            Answer::Ack
        );
        committed(&drive, "k", ballot(now, 2)).await;
        drop(drive);
        let drive = open(runtime, folder.path()).await;
        assert_eq!(read_all(&drive, "k").await.as_deref(), Some(&b"payload"[..]));
    });
}

#[test]
fn unresolved_names_keys_whose_newest_record_is_unmarked() {
    with_drive(async |_, drive, now, _| {
        for (number, name) in ["a", "b", "c"].into_iter().enumerate() {
            assert_eq!(
                put(&drive, name, ballot(now, number as u64), number as u64, b"x").await,
                Answer::Ack
            );
        }
        committed(&drive, "b", ballot(now, 1)).await;
        let found = drive.unresolved(std::time::Duration::ZERO, 10);
        assert_eq!(found, [(key("a"), ballot(now, 0)), (key("c"), ballot(now, 2))]);
        assert!(drive.unresolved(std::time::Duration::from_secs(60), 10).is_empty());
        assert_eq!(drive.unresolved(std::time::Duration::ZERO, 1).len(), 1);
    });
}

#[test]
fn marks_reach_the_log_without_other_traffic() {
    with_drive(async |runtime, drive, now, folder| {
        assert_eq!(put(&drive, "k", ballot(now, 1), 1, b"x").await, Answer::Ack);
        committed(&drive, "k", ballot(now, 1)).await;
        let before = drive.status().records;
        while drive.status().records == before {
            runtime.sleep(std::time::Duration::from_millis(20)).await;
        }
        drop(drive);
        let drive = open(runtime, folder.path()).await;
        assert_eq!(heads(&drive, "k").await.committed, Some(ballot(now, 1)));
        assert!(drive.unresolved(std::time::Duration::ZERO, 10).is_empty());
    });
}

async fn publish(drive: &Drive, record: Record) -> Answer {
    drive.handle(Request::Accept { key: key("k"), record }).await
}

/// So many writes as it takes stood on a prepare, and none of them was complete. The last one's ballot.
async fn leave_unresolved(drive: &Drive, now: u64) -> Ballot {
    for number in 1.. {
        let on_prepare = Record {
            base: Some(Ballot::ZERO),
            ..record(ballot(now, number), number, b"x")
        };
        match publish(drive, on_prepare).await {
            Answer::Ack => {}
            answer => {
                assert_eq!(answer, Answer::ResolveFirst);
                return ballot(now, number - 1);
            }
        }
    }
    Ballot::ZERO
}

/// The version proposed at `origin`, published again.
fn again(ballot: Ballot, origin: Ballot) -> Record {
    Record {
        base: Some(origin),
        origin,
        ..record(ballot, 64, b"x")
    }
}

#[test]
fn a_key_that_takes_no_more_writes_can_still_be_settled() {
    with_drive(async |_, drive, now, _| {
        let last = leave_unresolved(&drive, now).await;
        let tombstone = Record {
            base: Some(Ballot::ZERO),
            kind: Kind::Tombstone,
            ..record(ballot(now, 101), 101, b"")
        };
        assert_eq!(publish(&drive, again(ballot(now, 100), last)).await, Answer::Ack);
        assert_eq!(publish(&drive, tombstone).await, Answer::Ack);
        committed(&drive, "k", ballot(now, 101)).await;
        assert_eq!(heads(&drive, "k").await.records.len(), 1);
        assert_eq!(put(&drive, "k", ballot(now, 102), 102, b"x").await, Answer::Ack);
    });
}

#[test]
fn a_key_whose_settling_was_cut_short_ever_so_often_can_still_be_settled() {
    with_drive(async |_, drive, now, _| {
        let last = leave_unresolved(&drive, now - 60_000).await;
        let held = heads(&drive, "k").await.records.len();
        for number in 0..1_000 {
            publish(&drive, again(ballot(now - 50_000 + number * 30, 0), last)).await;
        }
        let taken = heads(&drive, "k").await.records.len() - held;
        assert!((50..100).contains(&taken), "{taken}: not without end");
        assert_eq!(publish(&drive, again(ballot(now, 0), last)).await, Answer::Ack, "a while later");
    });
}
