//! Matches a node's drives to its configured paths. Device names can change at each boot, and mounts follow them: so the paths only list
//! what the node has, and the superblocks identify each drive.

use crate::device::location::Location;
use crate::device::options::DriveOptions;
use crate::format::Superblock;
use futures_util::future::join_all;
use openlake_io::Runtime;
use std::path::Path;
use std::time::Duration;

/// A path that cannot be identified within this time keeps its position.
const TIMEOUT: Duration = Duration::from_secs(10);

/// What [`place_drives`] found.
#[derive(Debug, Default)]
pub struct Placement {
    /// Texts about drives that are not where the configuration has them.
    pub exchanged: Vec<String>,
    /// The drive found at each drive's path, if any.
    pub held: Vec<Option<[u8; 16]>>,
}

/// Assigns each drive of a node the path that holds it, with that path's configuration. Drives that are not found get the remaining paths,
/// preferably their own: so a blank disk is used only for a drive that no path holds. Returns what was swapped.
pub async fn place_drives(runtime: &Runtime, drives: &mut [DriveOptions]) -> Placement {
    let configured = drives.to_vec();
    let found = join_all(configured.iter().map(|drive| superblock_at(runtime, &drive.path))).await;
    let places = assign(&configured, &found);
    let held = places.iter().map(|at| found[*at].as_ref().map(|found| found.identity.drive));
    let (held, mut exchanged) = (held.collect(), Vec::new());
    for (number, at) in places.into_iter().enumerate().filter(|(number, at)| number != at) {
        let (drive, place) = (&mut drives[number], &configured[at]);
        let why = match is_at(&found[at], drive) {
            true => "where its drive was found",
            false => "which no other drive of this node needs",
        };
        let (set, slot, path) = (drive.set, drive.slot, drive.path.display());
        exchanged.push(format!(
            "set {set} slot {slot} is at {} instead of {path}: {why}",
            place.path.display()
        ));
        drive.path.clone_from(&place.path);
        drive.mount_check = place.mount_check;
        drive.adoption = place.adoption;
        drive.capacity_bytes = place.capacity_bytes;
    }
    Placement { exchanged, held }
}

async fn superblock_at(runtime: &Runtime, path: &Path) -> Option<Superblock> {
    let look = async {
        let location = Location::look(runtime, path).await.ok()?;
        location.superblock().await.ok()
    };
    runtime.timeout(TIMEOUT, look).await.ok().flatten().map(|found| found.superblock)
}

/// Whether a superblock is that of a drive.
fn is_at(found: &Option<Superblock>, drive: &DriveOptions) -> bool {
    let identity = found.as_ref().map(|found| &found.identity);
    identity.is_some_and(|identity| (identity.cluster, identity.set, identity.slot) == (drive.cluster, drive.set, drive.slot))
}

/// For each drive the number of its place.
pub(crate) fn assign(drives: &[DriveOptions], found: &[Option<Superblock>]) -> Vec<usize> {
    let mut free: Vec<bool> = vec![true; drives.len()];
    let mut places: Vec<Option<usize>> = vec![None; drives.len()];
    for (number, drive) in drives.iter().enumerate() {
        let generation = |place: &usize| found[*place].as_ref().map(|found| found.identity.generation);
        // Prefers a successor to the drive that it replaced, and of two copies the one at the configured path.
        let holders = (0..drives.len()).filter(|place| free[*place] && is_at(&found[*place], drive));
        places[number] = holders.max_by_key(|place| (generation(place), *place == number));
        if let Some(place) = places[number] {
            free[place] = false;
        }
    }
    for number in 0..drives.len() {
        if places[number].is_none() && free[number] {
            free[number] = false;
            places[number] = Some(number);
        }
    }
    let mut left = (0..drives.len()).filter(|place| free[*place]);
    places
        .into_iter()
        .map(|place| place.or_else(|| left.next()).unwrap_or_default())
        .collect()
}
