//! Locates the drives of this node. One core searches for all of them.

use crate::control::ControlPlane;
use crate::plan::{DrivePlan, NodePlan};
use futures_channel::oneshot;
use openlake_drive::{DriveOptions, check_spare, place_drives};
use openlake_io::Runtime;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The planned drives, each with the path at which it was found.
#[derive(Default)]
pub(crate) struct Places(Mutex<State>);

#[derive(Default)]
struct State {
    found: Option<Vec<DrivePlan>>,
    /// The paths that no drive uses: the configured spares, and the paths of the drives that spares have replaced.
    spares: Vec<DriveOptions>,
    /// Why each of them cannot be used, or an empty text if it can.
    spare_problems: BTreeMap<PathBuf, String>,
    waiting: Vec<oneshot::Sender<()>>,
    /// Mounts in which a drive was open.
    mounts: BTreeSet<PathBuf>,
}

impl Places {
    /// Finds all drives and logs which ones are not where they are configured.
    pub(crate) async fn search(&self, runtime: &Runtime, plan: &NodePlan, control_plane: &dyn ControlPlane) {
        let (mut drives, mut spares) = (plan.drives.clone(), plan.spares.clone());
        place(runtime, &mut drives, &mut spares, control_plane).await;
        self.state().spares = spares;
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
        let mut spares = self.state().spares.clone();
        let ids = place(runtime, &mut drives, &mut spares, control_plane).await;
        self.state().spares = spares;
        for found in self.state().found.iter_mut().flatten() {
            if let Some(drive) = drives.iter().find(|drive| drive.index == found.index) {
                found.clone_from(drive);
            }
        }
        drives.into_iter().zip(ids).collect()
    }
    /// Each unused path, and why it cannot replace a drive, or an empty text if it can.
    pub(crate) fn spares(&self) -> Vec<(String, String)> {
        let state = self.state();
        let problem = |path: &Path| state.spare_problems.get(path).cloned();
        let report = |spare: &DriveOptions| {
            let problem = problem(&spare.path).unwrap_or_else(|| "not checked yet".to_owned());
            (spare.path.display().to_string(), problem)
        };
        state.spares.iter().map(report).collect()
    }
    /// Checks the spares that were not checked yet, or `all` of them.
    pub(crate) async fn check_spares(&self, runtime: &Runtime, all: bool) {
        let spares = self.state().spares.clone();
        for spare in spares {
            if all || !self.state().spare_problems.contains_key(&spare.path) {
                let problem = check_spare(runtime, &spare, None).await.err().unwrap_or_default();
                self.state().spare_problems.insert(spare.path, problem);
            }
        }
    }
    /// Whether the node has a spare, usable or not.
    pub(crate) fn has_spares(&self) -> bool {
        !self.state().spares.is_empty()
    }
    /// Moves a drive's plan to the first usable spare, and returns the plan. Its previous path becomes a spare, which can be used once it
    /// has a blank disk. Only the core that searches may call this.
    pub(crate) async fn move_to_spare(&self, runtime: &Runtime, index: u32) -> Option<DrivePlan> {
        let mut plan = self.found().await.into_iter().find(|plan| plan.index == index)?;
        let spares = self.state().spares.clone();
        for (position, spare) in spares.iter().enumerate() {
            if self.lacks_mount(runtime, &spare.path) || check_spare(runtime, spare, Some(&plan.options)).await.is_err() {
                continue;
            }
            let mut state = self.state();
            state.spare_problems.remove(&spare.path);
            state.spares.remove(position);
            state.spares.push(plan.options.clone());
            plan.options.move_to(spare);
            for found in state.found.iter_mut().flatten().filter(|found| found.index == index) {
                found.clone_from(&plan);
            }
            return Some(plan);
        }
        None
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
async fn place(
    runtime: &Runtime,
    drives: &mut [DrivePlan],
    spares: &mut Vec<DriveOptions>,
    control_plane: &dyn ControlPlane,
) -> Vec<Option<[u8; 16]>> {
    let mut options: Vec<_> = drives.iter().map(|drive| drive.options.clone()).collect();
    let placement = place_drives(runtime, &mut options, spares).await;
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
