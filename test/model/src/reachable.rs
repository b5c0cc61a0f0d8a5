//! The states that a small model can reach.

use crate::state::Mix;
use std::collections::HashSet;
use std::hash::Hash;

/// Every state that `steps` reaches from `first`, or the first violation that `check` names.
pub fn reachable<State: Copy + Eq + Hash>(
    first: State,
    steps: impl Fn(&State, &mut Vec<State>),
    check: impl Fn(&State) -> Option<&'static str>,
) -> Result<HashSet<State, Mix>, &'static str> {
    let (mut seen, mut waiting, mut next) = (HashSet::<State, Mix>::from_iter([first]), vec![first], Vec::new());
    while let Some(state) = waiting.pop() {
        if let Some(why) = check(&state) {
            return Err(why);
        }
        steps(&state, &mut next);
        waiting.extend(next.drain(..).filter(|after| *after != state && seen.insert(*after)));
    }
    Ok(seen)
}

/// A copy of `state` after `change`.
pub fn changed<State: Copy>(state: &State, change: impl FnOnce(&mut State)) -> State {
    let mut next = *state;
    change(&mut next);
    next
}
