//! A GET of a key that is being overwritten never fails, one of an unreadable version does, and every rule of that is needed.

use openlake_model::overwritten_read::{Bug, Scene, explore};

const INLINE: Scene = Scene {
    is_large: false,
    lacks_a_drive: false,
    is_unreadable: false,
};
const LARGE: Scene = Scene { is_large: true, ..INLINE };
const UNREADABLE: Scene = Scene {
    is_unreadable: true,
    ..INLINE
};

#[test]
fn a_get_fails_only_if_its_version_is_unreadable() {
    let degraded = |scene| Scene {
        lacks_a_drive: true,
        ..scene
    };
    let states = [INLINE, LARGE, degraded(INLINE), degraded(LARGE), UNREADABLE].map(|scene| explore(scene, Bug::None));
    assert_eq!(states, [246_577, 222_578, 8717, 7989, 18].map(Ok));
}

#[test]
fn each_rule_of_reading_an_overwritten_key_is_needed() {
    for bug in [Bug::OneRound, Bug::CountsRounds, Bug::ResolvedUnchecked, Bug::CountsRestarts] {
        assert_eq!(explore(INLINE, bug), Err("a GET of a readable key fails"), "{bug:?}");
    }
    let waits = Err("writers can keep a GET of a large object waiting");
    assert_eq!(explore(LARGE, Bug::LargeNeedsHolders), waits);
    assert_eq!(explore(UNREADABLE, Bug::NeverGivesUp), Err("a GET never ends"));
}
