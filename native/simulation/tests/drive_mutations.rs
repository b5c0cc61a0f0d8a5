//! The drive's checkers find what they are there for: each known bug, planted on purpose, within the stated number of seeds.
//!
//! Only the seeds of one theme are run for each bug; those between them could only find it sooner. `--example drive_mutation_rates`
//! counts those that find it: the bound holds several, so that a change of the code which shifts all histories does not cost the proof.

use openlake_drive::mutation::Mutation;
use openlake_simulation::drive::mutants::{MUTANTS, problem, seeds_of};

/// All bugs are found by the seeds 1 to this one.
const SEEDS: u64 = 300;

fn find(bugs: &[(Mutation, openlake_simulation::drive::theme::Theme)]) {
    let missed: Vec<Mutation> = bugs
        .iter()
        .filter(|(bug, theme)| {
            // What fails without the bug proves nothing.
            let found = seeds_of(*theme, SEEDS).find(|&seed| problem(seed, Some(*bug)).is_some() && problem(seed, None).is_none());
            println!("{bug:?}: found by seed {found:?}");
            found.is_none()
        })
        .map(|(bug, _)| *bug)
        .collect();
    assert!(missed.is_empty(), "not found by the seeds 1 to {SEEDS}: {missed:?}");
}

#[test]
fn mutations_are_found() {
    find(&MUTANTS[..10]);
}

#[test]
fn further_mutations_are_found() {
    find(&MUTANTS[10..]);
}
