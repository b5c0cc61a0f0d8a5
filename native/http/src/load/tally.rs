//! One core's counts of load, until the control plane takes them.

use crate::load::subject::{Subject, SubjectKind};
use foldhash::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The load of a user or a bucket during some time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Including the refusals.
    pub requests: u64,
    pub read_bytes: u64,
    pub write_bytes: u64,
    /// Requests that got `SlowDown`.
    pub refusals: u64,
}

impl Load {
    pub(crate) fn add(&mut self, more: Load) {
        self.requests += more.requests;
        self.read_bytes += more.read_bytes;
        self.write_bytes += more.write_bytes;
        self.refusals += more.refusals;
    }
}

/// By [`SubjectKind`], and then by name.
type Loads = [HashMap<Arc<str>, Load>; 2];

/// Each core has its own, so the lock is contended only while it is taken.
#[derive(Default)]
pub(crate) struct Tally(Mutex<Loads>);

impl Tally {
    pub fn add<'subject>(&self, subjects: impl Iterator<Item = &'subject Subject>, load: Load) {
        let mut loads = self.lock();
        for subject in subjects {
            let by_name = &mut loads[subject.kind as usize];
            match by_name.get_mut(&*subject.name) {
                Some(total) => total.add(load),
                None => drop(by_name.insert(subject.name.clone(), load)),
            }
        }
    }

    pub fn take(&self) -> impl Iterator<Item = ((SubjectKind, Arc<str>), Load)> + use<> {
        let loads = std::mem::take(&mut *self.lock());
        let kinds = [SubjectKind::User, SubjectKind::Bucket].into_iter().zip(loads);
        kinds.flat_map(|(kind, by_name)| by_name.into_iter().map(move |(name, load)| ((kind, name), load)))
    }

    fn lock(&self) -> MutexGuard<'_, Loads> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
