//! The decoders of handoff states and cursors. Whatever they take survives another round trip, and can be asked about any key.

use super::random::Random;
use super::targets::Target;
use crate::protocol::handoff::{Cursors, HandoffState, Position, Seal};
use crate::protocol::placement::{Move, Placement, Placements};
use crate::tests::harness::key;

fn position(random: &mut Random) -> Position {
    Position {
        bucket: random.number(),
        name: random.name().into_iter().filter(|byte| *byte != 0).take(1025).collect(),
    }
}

fn placement(random: &mut Random) -> Placement {
    let sets = (0..12).map(|id| (id, random.below(3) as u32 * 100));
    Placement(sets.filter(|(_, weight)| *weight > 0).collect())
}

fn state(random: &mut Random) -> HandoffState {
    let count = random.below(5) as u32;
    let moves = (0..count)
        .map(|epoch| Move {
            epoch,
            from: placement(random),
        })
        .collect();
    let seal = (count > 0 && random.one_in(2)).then(|| Seal {
        index: random.below(u64::from(count)) as u8,
        end: position(random),
    });
    HandoffState {
        sequence: random.number(),
        placements: Placements {
            epoch: count,
            moves,
            last: placement(random),
        },
        positions: (0..count).map(|_| position(random)).collect(),
        seal,
        needs_purge: random.one_in(2),
        moved_keys: random.number(),
        moved_bytes: random.number(),
        planned_bytes: random.number(),
    }
}

pub fn of_handoff() -> Vec<Target> {
    vec![
        Target {
            name: "handoff state",
            covers: &[
                "protocol/handoff_codec.rs decode",
                "protocol/handoff_codec.rs take_move_count",
                "protocol/handoff_codec.rs take_placement",
                "protocol/handoff_codec.rs take_position",
            ],
            encode: |random| {
                let state = state(random);
                assert_eq!(HandoffState::decode(&state.encode()).as_ref(), Some(&state));
                state.encode().to_vec()
            },
            decode: |bytes| {
                let Some(state) = HandoffState::decode(bytes) else { return false };
                state.residence(3, &key("any"));
                assert_eq!(HandoffState::decode(&state.encode()), Some(state));
                true
            },
            sealed: None,
            seal: None,
        },
        Target {
            name: "cursors",
            covers: &["protocol/handoff_codec.rs decode"],
            encode: |random| state(random).cursors().encode().to_vec(),
            decode: |bytes| {
                Cursors::decode(bytes)
                    .inspect(|cursors| assert_eq!(cursors.encode(), bytes))
                    .is_some()
            },
            sealed: None,
            seal: None,
        },
    ]
}
