//! Locates the drives of this node. One core searches for all of them.

use crate::control::ControlPlane;
use crate::plan::DrivePlan;
use futures_channel::oneshot;
use openlake_drive::place_drives;
use openlake_io::Runtime;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The planned drives, each with the path at which it was found.
#[derive(Default)]
pub(crate) struct Places(Mutex<State>);

#[derive(Default)]
struct State {
    found: Option<Vec<DrivePlan>>,
    waiting: Vec<oneshot::Sender<()>>,
    /// Mounts in which a drive was open.
    mounts: BTreeSet<PathBuf>,
}

impl Places {
    /// Finds all drives and logs which ones are not where they are configured.
    pub(crate) async fn search(&self, runtime: &Runtime, configured: &[DrivePlan], control_plane: &dyn ControlPlane) {
        let mut drives = configured.to_vec();
        place(runtime, &mut drives, control_plane).await;
        self.settle(drives);
    }
    /// Searches again for missing drives, in places that no other drive has. Returns each with the id of the drive that is there.
    pub(crate) async fn search_again(
        &self,
        runtime: &Runtime,
        missing: &[u32],
        control_plane: &dyn ControlPlane,
    ) -> Vec<(DrivePlan, Option<[u8; 16]>)> {
        let mut drives = self.found().await;
        drives.retain(|drive| missing.contains(&drive.index));
        let ids = place(runtime, &mut drives, control_plane).await;
        for found in self.state().found.iter_mut().flatten() {
            if let Some(drive) = drives.iter().find(|drive| drive.index == found.index) {
                found.clone_from(drive);
            }
        }
        drives.into_iter().zip(ids).collect()
    }
    /// Records that a drive is open at `path`.
    pub(crate) fn note_open(&self, runtime: &Runtime, path: &Path) {
        if is_mount(runtime, path) {
            self.state().mounts.insert(path.to_owned());
        }
    }
    /// Whether a drive was open in a mount at `path` which is gone. The empty folder there is no blank disk.
    pub(crate) fn lacks_mount(&self, runtime: &Runtime, path: &Path) -> bool {
        self.state().mounts.contains(path) && !is_mount(runtime, path)
    }
    /// Ends the search with `drives`, if it has not ended. Other cores wait for it, also if the searching core dies.
    pub(crate) fn settle(&self, drives: Vec<DrivePlan>) {
        let mut state = self.state();
        state.found.get_or_insert(drives);
        for waiting in state.waiting.drain(..) {
            let _ = waiting.send(());
        }
    }
    /// Waits for the end of the search; all drives.
    pub(crate) async fn found(&self) -> Vec<DrivePlan> {
        loop {
            let waiting = {
                let mut state = self.state();
                if let Some(found) = &state.found {
                    return found.clone();
                }
                let (sender, waiting) = oneshot::channel();
                state.waiting.push(sender);
                waiting
            };
            let _ = waiting.await;
        }
    }
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sets the path of each drive. Returns the ids of the drives that are there.
async fn place(runtime: &Runtime, drives: &mut [DrivePlan], control_plane: &dyn ControlPlane) -> Vec<Option<[u8; 16]>> {
    let mut options: Vec<_> = drives.iter().map(|drive| drive.options.clone()).collect();
    let placement = place_drives(runtime, &mut options).await;
    placement.exchanged.into_iter().for_each(|message| control_plane.log(message));
    for (drive, options) in drives.iter_mut().zip(options) {
        drive.options = options;
    }
    placement.held
}

fn is_mount(runtime: &Runtime, path: &Path) -> bool {
    let device = |path: &Path| runtime.info(path).ok().filter(|info| info.is_directory).map(|info| info.device);
    match (device(path), path.parent().and_then(device)) {
        (Some(own), Some(above)) => own != above,
        _ => false,
    }
}
