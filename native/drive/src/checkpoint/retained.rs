//! Retained checkpoints, which a start may fall back to.

use crate::format::{ManifestPlace, Place};
use crate::space::ExtentSet;
use std::rc::Rc;

/// What a durable checkpoint rests on.
pub(crate) struct Retained {
    /// Only their space: the filters and fences of runs that were merged since are not needed.
    pub _runs: Vec<Rc<ExtentSet>>,
    pub _manifest: Option<Rc<ExtentSet>>,
    /// Log segments that were retired before it was frozen: they are in use by older checkpoints only.
    pub retired: Vec<u32>,
}

/// Where a start begins: the part of a root that stays the same until the next checkpoint.
#[derive(Clone, Debug)]
pub(crate) struct RootBase {
    pub log_start: Place,
    pub log_start_generation: u64,
    pub manifest: Option<ManifestPlace>,
}
