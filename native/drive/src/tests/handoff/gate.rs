//! Which requests a drive admits under a handoff state, and what its pages show.

use super::*;
use crate::Filling;
use crate::protocol::handoff::handoff_key;
use crate::protocol::{Ballot, Chunk, Covers, Kind, Record, StagePart};
use futures_util::future::{join, join_all};

/// Read, Prepare, Accept and Stage.
fn requests(key: &Key, ballot: Ballot) -> [Request; 4] {
    let key = || key.clone();
    [
        Request::Read {
            key: key(),
            want: Want::Heads,
        },
        Request::Prepare { key: key(), ballot },
        Request::Accept {
            key: key(),
            record: record(ballot, 2, b"new"),
        },
        Request::Stage(StagePart {
            key: key(),
            write_id: write_id(3),
            block_shift: 16,
            shard_length: 0,
            offset: 0,
            chunk: Chunk::default(),
        }),
    ]
}

fn outcome(answer: &Answer) -> &'static str {
    match answer {
        Answer::Redirect(_) => "redirect",
        Answer::Sealed => "sealed",
        Answer::Refuse { .. } => "refused",
        other if other.is_no_answer() => "failed",
        _ => "served",
    }
}

#[test]
fn requests_about_a_key_follow_route_and_residence() {
    life(&world(), async |runtime, drive| {
        let state = growing(7, at("b"), Some("c"));
        send(&drive, &state).await;
        let (earlier, later) = (Route::default(), Route { epoch: 3, ..ROUTE });
        let sealed = |seal| Route { seal, ..ROUTE };
        let cases = [
            (key(&staying("b")), ROUTE, ["served"; 4]),
            (key(&leaving("c")), later, ["served"; 4]),
            (key(&staying("c")), earlier, ["redirect"; 4]),
            (key(&leaving("a")), ROUTE, ["redirect"; 4]),
            (key(&leaving("a")), sealed(7), ["redirect"; 4]),
            (key(&leaving("b")), ROUTE, ["sealed", "sealed", "sealed", "served"]),
            (key(&leaving("b")), sealed(6), ["redirect"; 4]),
            (key(&leaving("b")), sealed(8), ["redirect"; 4]),
            (key(&leaving("b")), sealed(7), ["served"; 4]),
            (handoff_key(3), earlier, ["served"; 4]),
        ];
        for (key, route, expected) in cases {
            for (request, expected) in requests(&key, ballot(runtime.wall_ms(), 1)).into_iter().zip(expected) {
                if let Some(answer) = drive.answer_routed_in_memory(route, &request) {
                    assert_eq!(outcome(&answer), expected, "{request:?} in memory");
                }
                let answer = drive.handle_routed(route, request.clone()).await;
                assert_eq!(outcome(&answer), expected, "{request:?} by {route:?}: {answer:?}");
            }
        }
        assert_eq!(drive.handle(read(&leaving("a"))).await, Answer::Redirect(Box::new(state.cursors())));
        for (seal, expected) in [(0, "served"), (6, "redirect"), (7, "served")] {
            assert_eq!(
                outcome(&drive.handle_routed(sealed(seal), Request::NextSpace { after: None }).await),
                expected
            );
        }
    });
}

#[test]
fn only_tombstones_that_stay_are_collected_and_moved_keys_are_not_filled() {
    life(&world(), async |runtime, drive| {
        let ballot = ballot(runtime.wall_ms(), 1);
        let cases = [
            (leaving("a"), "served"),
            (leaving("b"), "refused"),
            (leaving("c"), "refused"),
            (staying("d"), "served"),
        ];
        for (name, _) in &cases {
            let record = Record {
                kind: Kind::Tombstone,
                ..record(ballot, 1, b"")
            };
            assert_eq!(drive.handle(Request::Accept { key: key(name), record }).await, Answer::Ack);
            committed(&drive, name, ballot).await;
        }
        let before = Filling {
            drive_min_ballot: drive.min_ballot(),
            replaces: false,
        };
        send(&drive, &growing(1, at("b"), Some("c"))).await;
        let fill = |name: String, filling| drive.fill(key(&name), record(ballot, 2, b"filled"), filling);
        assert_eq!(
            outcome(&fill(staying("e"), before).await),
            "refused",
            "it began in an earlier epoch"
        );
        let filling = Filling {
            drive_min_ballot: drive.min_ballot(),
            ..before
        };
        assert_eq!(fill(leaving("af"), filling).await, Answer::Ack);
        assert_eq!(fill(leaving("bf"), filling).await, Answer::Ack);
        for (name, expected) in &cases {
            let collect = Request::Drop { key: key(name), ballot };
            assert_eq!(outcome(&drive.handle_routed(Route::default(), collect.clone()).await), "redirect");
            assert_eq!(outcome(&drive.handle_routed(ROUTE, collect).await), *expected, "{name}");
        }
        assert_eq!(held(&drive).await, [leaving("a"), leaving("b"), leaving("bf"), leaving("c")]);
    });
}

#[test]
fn pages_omit_what_has_moved_and_do_not_cover_a_seal() {
    life(&world(), async |_, drive| {
        let digest = || {
            drive.handle(Request::Digest {
                bucket: 5,
                space: Space::Object,
                from: Bytes::new(),
                to: None,
            })
        };
        let all = [staying("a1"), staying("a2"), leaving("c")];
        join_all(all.iter().map(|name| store(&drive, name))).await;
        let without_moved = digest().await;
        store(&drive, &leaving("a0")).await;
        // No key is in the sealed range.
        let state = growing(7, at("b1"), Some("b5"));
        send(&drive, &state).await;
        for (prefix, from, limit, expected) in [
            ("", "", 1, "served"),
            ("a", "", 9, "served"),
            ("b0", "", 9, "served"),
            ("", "b5", 9, "served"),
            ("", "", 9, "sealed"),
            ("b", "", 9, "sealed"),
            ("b3", "", 9, "sealed"),
            ("", "b4", 9, "sealed"),
        ] {
            let answer = drive.handle_routed(ROUTE, scan(prefix, from, limit)).await;
            assert_eq!(outcome(&answer), expected, "{prefix} from {from}");
        }
        assert_eq!(outcome(&drive.handle_routed(Route::default(), scan("a", "", 9)).await), "redirect");
        let page = drive.handle_routed(Route { seal: 7, ..ROUTE }, scan("", "", 9)).await;
        assert!(matches!(&page, Answer::RoutedPage { cursors, .. } if **cursors == state.cursors()));
        assert_eq!(names_in(&page), all);
        let heal = Request::HealScan {
            bucket: 5,
            space: Space::Object,
            from: Bytes::new(),
            limit: 9,
            barrier: Ballot::ZERO,
        };
        assert_eq!(names_in(&drive.handle(heal).await), all);
        assert_eq!(digest().await, without_moved);
        send(&drive, &grown(8)).await;
        let page = drive.handle(scan("", "", 9)).await;
        assert!(matches!(page, Answer::Page { .. }));
        assert_eq!(names_in(&page), all[..2]);
    });
}

#[test]
fn omitted_rows_stand_for_no_common_prefix_and_bound_the_work_of_a_page() {
    life(&world(), async |_, drive| {
        let moved: Vec<String> = names("a/", 4).take(17_000).collect();
        for chunk in moved.chunks(500) {
            join_all(chunk.iter().map(|name| store(&drive, name))).await;
        }
        store(&drive, &staying("a/z")).await;
        drive.parts().checkpoints.checkpoint().await.expect("a checkpoint");
        send(&drive, &grown(1)).await;
        let list = |from| Request::List {
            bucket: 5,
            space: Space::Object,
            prefix: Bytes::new(),
            delimiter: key("/").name,
            from,
            limit: 5,
            shows: crate::Shows::Objects,
        };
        let Answer::Page {
            rows,
            covers: Covers::UpTo(last),
            ..
        } = drive.handle(list(Bytes::new())).await
        else {
            panic!("the first page does not end early");
        };
        assert!(rows.is_empty());
        assert_eq!(names_in(&drive.handle(list(last)).await), [staying("a/z")]);
    });
}

#[test]
fn a_prepare_that_a_seal_overtakes_is_not_answered() {
    life(&world(), async |runtime, drive| {
        send(&drive, &growing(1, at("b"), None)).await;
        // The first promise waits for its bound to be durable.
        let prepare = Request::Prepare {
            key: key(&leaving("b")),
            ballot: ballot(runtime.wall_ms() + 2000, 1),
        };
        let (answer, ()) = join(drive.handle(prepare), send(&drive, &growing(2, at("b"), Some("c")))).await;
        assert_eq!(answer, Answer::Sealed);
    });
}
