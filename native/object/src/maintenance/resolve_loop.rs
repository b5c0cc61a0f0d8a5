//! Resolves keys whose newest version a local drive has held without a commit mark for over a second: its writer died, or the mark was
//! lost.

use crate::heal::healing::Healing;
use crate::read::resolve::{repropose_on_top_once, resolve};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use futures_util::{StreamExt, stream};
use openlake_drive::{Ballot, Key};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

const UNMARKED_FOR: Duration = Duration::from_secs(1);
const PAUSE: Duration = Duration::from_millis(500);
/// Keys of one drive in one round.
const BATCH: usize = 64;
/// Keys resolved at the same time.
const PARALLEL: usize = 16;
/// Most rounds that a key is left alone (about a minute).
const LONGEST_REST: u32 = 128;

/// The set of the drive that holds a version, its key and its ballot. During a move, two sets may hold the key.
type Unmarked = (u32, Key, Ballot);

/// How often a key was tried, and for how many rounds it is left alone.
struct Rest {
    visits: u32,
    passes: u32,
}

/// Runs as long as its node.
pub(crate) async fn resolve_loop(healing: &Healing) {
    let coordinator = &healing.coordinator;
    let mut resting: BTreeMap<Unmarked, Rest> = BTreeMap::new();
    loop {
        coordinator.runtime.sleep(PAUSE).await;
        let unresolved: Vec<Unmarked> = healing
            .drives
            .borrow()
            .iter()
            .flat_map(|drive| {
                let (set, versions) = (drive.identity().set, drive.unresolved(UNMARKED_FOR, BATCH + resting.len()));
                versions.into_iter().map(move |(key, newest)| (set, key, newest))
            })
            .collect();
        let known: BTreeSet<&Unmarked> = unresolved.iter().collect();
        resting.retain(|key, rest| {
            rest.passes = rest.passes.saturating_sub(1);
            known.contains(key)
        });
        let due: Vec<Unmarked> = unresolved
            .into_iter()
            .filter(|key| resting.get(key).is_none_or(|rest| rest.passes == 0))
            .take(BATCH * 4)
            .collect();
        for key in &due {
            let rest = resting.entry(key.clone()).or_insert(Rest { visits: 0, passes: 0 });
            rest.visits += 1;
            rest.passes = (1 << rest.visits.min(7)).min(LONGEST_REST);
        }
        // If drives do not answer, a key takes a whole deadline. The others must not wait for it.
        stream::iter(due)
            // Resolved keys vanish from the drive's list. The others are tried less and less often.
            .for_each_concurrent(PARALLEL, |unmarked| resolve_one(coordinator, unmarked))
            .await;
    }
}

/// Resolves a key of which a drive holds `newest` without a mark.
///
/// If that version proves not to be committed, whatever the key holds is re-proposed on top of it, as soon as its writer must have given
/// up. The version is ruled out only while the drives that lack it are available; without them it could return.
async fn resolve_one(coordinator: &Rc<Coordinator>, (set, key, newest): Unmarked) {
    let Ok(operation) = Operation::of_set(coordinator, key, None, set) else {
        return;
    };
    let Ok(found) = resolve(&operation).await else { return };
    let is_fragment = found.is_none_or(|found| found.head.ballot < newest);
    let age_ms = coordinator.wall_ms().saturating_sub(newest.time_ms());
    if is_fragment && u128::from(age_ms) > 2 * coordinator.deadline.as_millis() {
        operation.deadline.restart();
        let _ = repropose_on_top_once(&operation, newest).await;
    }
}
