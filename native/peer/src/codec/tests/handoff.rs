//! The messages of rebalancing.

use super::*;
use openlake_drive::{Cursors, HandoffState, HandoffStatus, Move, Placement, Placements, Position};

fn handoff_state() -> impl Strategy<Value = HandoffState> {
    (1..u64::MAX, 0..u64::MAX, vec(1..=u8::MAX, 0..40)).prop_map(|(sequence, bucket, name)| {
        let from = Placement(vec![(0, 100)]);
        HandoffState {
            sequence,
            placements: Placements {
                epoch: 3,
                moves: vec![Move { epoch: 3, from }],
                last: Placement(vec![(0, 100), (1, 50)]),
            },
            positions: vec![Position { bucket, name: name.into() }],
            ..HandoffState::default()
        }
    })
}

fn routed_page(cursors: Cursors, rows: Vec<ScanRow>) -> Answer {
    let page = Answer::Page {
        rows: rows.into_iter().collect(),
        covers: Covers::End,
        backfilling: true,
    };
    Answer::RoutedPage {
        cursors: Box::new(cursors),
        page: Box::new(page),
    }
}

pub fn request() -> impl Strategy<Value = Request> {
    option::of(handoff_state().prop_map(Box::new)).prop_map(|state| Request::Handoff { state })
}

pub fn answer() -> impl Strategy<Value = Answer> {
    let row = (name(), state()).prop_map(|(name, state)| ScanRow { name, state });
    let status = any::<(u64, u32, bool, u64, u64)>().prop_map(|(sequence, epoch, is_purged, used_bytes, capacity_bytes)| HandoffStatus {
        sequence,
        epoch,
        is_purged,
        used_bytes,
        capacity_bytes,
    });
    prop_oneof![
        status.prop_map(Answer::Handoff),
        handoff_state().prop_map(|state| Answer::Redirect(Box::new(state.cursors()))),
        Just(Answer::Sealed),
        (handoff_state(), vec(row, 0..3)).prop_map(|(state, rows)| routed_page(state.cursors(), rows)),
    ]
}

#[test]
fn layout_messages_survive() {
    survives(&NodeRequest::Layout { reload_for: 3 });
    survives(&NodeAnswer::Layout {
        placement_epoch: 4,
        reloaded_for: 3,
    });
}

#[test]
fn a_malformed_state_is_an_error_and_not_a_query() {
    let field = "handoff state";
    let decoded = decode_all::<Request>(&[23, 1, 1, 0, 0, 0, 0xff], Bytes::new());
    assert_eq!(decoded, Err(DecodeError::Malformed { field }));
}
