//! Matches a node's drives to its configured paths. Device names can change at each boot, and mounts follow them: so the paths only list
//! what the node has, and the superblocks identify each drive.

use crate::device::directory::Directory;
use crate::device::location::Location;
use crate::device::opening::Contents;
use crate::device::options::{Adoption, DriveOptions, MountCheck};
use crate::format::Superblock;
use crate::health::state::OpenError;
use futures_util::future::join_all;
use openlake_io::Runtime;
use std::path::Path;
use std::time::Duration;

/// A path that cannot be identified within this time keeps its position.
const TIMEOUT: Duration = Duration::from_secs(10);

/// What [`place_drives`] found.
#[derive(Debug, Default)]
pub struct DrivePlacement {
    /// Texts about drives that are not where the configuration has them.
    pub exchanged: Vec<String>,
    /// The drive found at each drive's path, if any.
    pub held: Vec<Option<[u8; 16]>>,
}

/// Assigns each drive of a node the path that holds it, with that path's configuration. Drives that are not found get the remaining paths,
/// preferably their own: so a blank disk is used only for a drive that no path holds. Returns what was swapped.
///
/// A path in `spares` is assigned only to a drive that it holds. Afterwards `spares` has the paths that no drive was assigned.
pub async fn place_drives(runtime: &Runtime, drives: &mut [DriveOptions], spares: &mut Vec<DriveOptions>) -> DrivePlacement {
    let configured = [&*drives, &spares[..]].concat();
    let found = join_all(configured.iter().map(|drive| superblock_at(runtime, &drive.path))).await;
    let places = assign(drives, &found);
    // A spare that could not be opened goes last, so that the next one is tried.
    let unused = (drives.len()..configured.len()).chain(0..drives.len());
    *spares = unused.filter(|at| !places.contains(at)).map(|at| configured[at].clone()).collect();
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
        drive.move_to(place);
    }
    DrivePlacement { exchanged, held }
}

impl DriveOptions {
    /// Takes the path of `place`, and the options that belong to a path.
    pub fn move_to(&mut self, place: &DriveOptions) {
        self.path.clone_from(&place.path);
        self.mount_check = place.mount_check;
        self.adoption = place.adoption;
        self.capacity_bytes = place.capacity_bytes;
    }
}

/// Checks that `spare` can replace a drive: it is blank, or was formatted for the slot of `failed` and never adopted.
pub async fn check_spare(runtime: &Runtime, spare: &DriveOptions, failed: Option<&DriveOptions>) -> Result<(), String> {
    let checked = runtime.timeout(TIMEOUT, inspect_spare(runtime, spare, failed)).await;
    checked.unwrap_or_else(|_| Err(format!("no response for {} s", TIMEOUT.as_secs())))
}

async fn inspect_spare(runtime: &Runtime, spare: &DriveOptions, failed: Option<&DriveOptions>) -> Result<(), String> {
    let text = |error: OpenError| error.text().to_owned();
    let location = Location::look(runtime, &spare.path).await.map_err(text)?;
    let contents = match &location {
        Location::BlockDevice(device) => device.contents().await,
        Location::Directory(directory) => {
            if spare.mount_check == MountCheck::Strict {
                let device = runtime.info(&spare.path).map_err(|error| error.to_string())?.device;
                Directory::find(runtime, &spare.path, MountCheck::Strict, device).map_err(text)?;
            }
            directory.contents().await
        }
    };
    if contents.map_err(text)? == Contents::Drive {
        let found = location.superblock().await?.superblock;
        let (set, slot, is_blank) = (found.identity.set, found.identity.slot, found.identity.generation == 0);
        if !(is_blank && failed.is_some_and(|failed| is_at(&Some(found), failed))) {
            return Err(format!(
                "it holds a drive of set {set} slot {slot}; replace the disk, or erase it with 'openlake drive wipe'"
            ));
        }
    }
    match spare.adoption {
        Adoption::Refuse => Err("adopt_blank is not set for this path".to_owned()),
        _ => Ok(()),
    }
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

/// For each drive the number of its place. `found` has the drives' own places, and then the spares.
pub(crate) fn assign(drives: &[DriveOptions], found: &[Option<Superblock>]) -> Vec<usize> {
    let mut free: Vec<bool> = vec![true; found.len()];
    let mut places: Vec<Option<usize>> = vec![None; drives.len()];
    for (number, drive) in drives.iter().enumerate() {
        let generation = |place: &usize| found[*place].as_ref().map(|found| found.identity.generation);
        // Prefers a successor to the drive that it replaced, and of two copies the one at the configured path.
        let holders = (0..found.len()).filter(|place| free[*place] && is_at(&found[*place], drive));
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
