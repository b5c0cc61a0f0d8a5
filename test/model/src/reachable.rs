//! The states that a small model can reach.

use crate::state::Mix;
use std::collections::{HashMap, HashSet};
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

/// Whether `steps` lead from each of the reachable `states` to a goal.
pub fn can_always_reach<State: Copy + Eq + Hash>(
    states: &HashSet<State, Mix>,
    steps: impl Fn(&State, &mut Vec<State>),
    is_goal: impl Fn(&State) -> bool,
) -> bool {
    let numbers: HashMap<&State, usize, Mix> = states.iter().zip(0..).collect();
    let (mut predecessors, mut next) = (vec![Vec::new(); states.len()], Vec::new());
    for (state, number) in &numbers {
        steps(state, &mut next);
        next.drain(..).for_each(|after| predecessors[numbers[&after]].push(*number));
    }
    let mut waiting: Vec<usize> = states.iter().filter(|state| is_goal(state)).map(|state| numbers[state]).collect();
    let mut reaches = vec![false; states.len()];
    while let Some(number) = waiting.pop() {
        reaches[number] = true;
        waiting.append(&mut predecessors[number]);
    }
    !reaches.contains(&false)
}

/// A copy of `state` after `change`.
pub fn changed<State: Copy>(state: &State, change: impl FnOnce(&mut State)) -> State {
    let mut next = *state;
    change(&mut next);
    next
}
