//! Handing keys off to another set. Here: the states and helpers that its tests share. The drive is in set 3, and set 4 is new.

mod cache;
mod gate;
mod purge;
mod residence;
mod storing;

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::handoff::{HandoffState, HandoffStatus, Position, Route, Seal};
use crate::protocol::placement::{Move, Placement, Placements};
use crate::protocol::{Answer, Key, Request, Space, Want};
use bytes::Bytes;
use openlake_io::{Runtime, SimOptions, SimWorld};
use std::path::Path;
use std::time::Duration;

const ROUTE: Route = Route {
    epoch: 2,
    seal: 0,
    cache: None,
};

fn placement(sets: &[u32]) -> Placement {
    Placement(sets.iter().map(|set| (*set, 100)).collect())
}

fn at(name: &str) -> Position {
    let Key { bucket, name, .. } = key(name);
    Position { bucket, name }
}

/// During the growth, with its cursor and the end of its seal.
fn growing(sequence: u64, cursor: Position, seal: Option<&str>) -> HandoffState {
    HandoffState {
        sequence,
        placements: Placements {
            epoch: 2,
            moves: vec![Move {
                epoch: 2,
                from: placement(&[3]),
            }],
            last: placement(&[3, 4]),
        },
        positions: vec![cursor],
        seal: seal.map(|end| Seal { index: 0, end: at(end) }),
        needs_purge: true,
        ..HandoffState::default()
    }
}

/// After the growth.
fn grown(sequence: u64) -> HandoffState {
    HandoffState {
        sequence,
        placements: Placements {
            epoch: 3,
            moves: Vec::new(),
            last: placement(&[3, 4]),
        },
        needs_purge: true,
        ..HandoffState::default()
    }
}

/// Ascending names with a prefix that the growth assigns to a set.
fn names(prefix: &str, set: u32) -> impl Iterator<Item = String> {
    let last = placement(&[3, 4]);
    let all = (0..).map(move |number| format!("{prefix}{number:06}"));
    all.filter(move |name| last.place(key(name).bucket, name.as_bytes()) == Some(set))
}

fn leaving(prefix: &str) -> String {
    names(prefix, 4).next().expect("a name")
}

fn staying(prefix: &str) -> String {
    names(prefix, 3).next().expect("a name")
}

fn handoff(state: &HandoffState) -> Request {
    Request::Handoff {
        state: Some(Box::new(state.clone())),
    }
}

async fn send(drive: &Drive, state: &HandoffState) {
    let answer = drive.handle(handoff(state)).await;
    assert!(
        matches!(&answer, Answer::Handoff(status) if status.sequence == state.sequence),
        "{answer:?}"
    );
}

async fn status(drive: &Drive) -> HandoffStatus {
    match drive.handle(Request::Handoff { state: None }).await {
        Answer::Handoff(status) => status,
        other => panic!("no status: {other:?}"),
    }
}

fn read(name: &str) -> Request {
    Request::Read {
        key: key(name),
        want: Want::Heads,
    }
}

fn scan(prefix: &str, from: &str, limit: u32) -> Request {
    Request::Scan {
        bucket: 5,
        space: Space::Object,
        prefix: key(prefix).name,
        from: key(from).name,
        limit,
    }
}

fn names_in(answer: &Answer) -> Vec<String> {
    match answer {
        Answer::RoutedPage { page, .. } => names_in(page),
        Answer::Page { rows, .. } => rows.iter().map(|row| String::from_utf8_lossy(row.name).into_owned()).collect(),
        other => panic!("no page: {other:?}"),
    }
}

/// The objects that the drive holds, whatever its handoff state hides.
async fn held(drive: &Drive) -> Vec<String> {
    let queries = &drive.parts().queries;
    names_in(&queries.scan((5, Space::Object), Bytes::new(), Bytes::new(), 10_000, None).await)
}

async fn store(drive: &Drive, name: &str) {
    let at = ballot(drive.parts().runtime.wall_ms(), 1);
    assert_eq!(put(drive, name, at, 1, b"bytes").await, Answer::Ack);
    committed(drive, name, at).await;
}

fn world() -> SimWorld {
    SimWorld::new(35, SimOptions::default())
}

/// Starts the node, runs `test` on its drive in simulated time, and cuts the power.
fn life<T: 'static>(world: &SimWorld, test: impl AsyncFnOnce(Runtime, Drive) -> T + 'static) -> T {
    let runtime = start_node(world);
    let own = runtime.clone();
    let run = async move {
        let drive = open(&own, Path::new(DATA)).await;
        test(own, drive).await
    };
    let result = world.run(&runtime, run, Duration::from_secs(3600));
    world.crash_node(NODE);
    result
}
