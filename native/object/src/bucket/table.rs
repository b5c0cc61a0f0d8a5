//! The buckets that a node knows, shared by its cores. The table can confirm a bucket, but an unknown name must be read by quorum
//! (protocol.md, "Buckets").

use crate::bucket::record::HIDDEN;
use crate::set::bucket_view::BucketView;
use foldhash::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

#[derive(Clone, Copy, Debug)]
struct Row {
    view: BucketView,
    fresh: bool,
}

#[derive(Debug, Default)]
struct Rows {
    by_name: HashMap<String, Row>,
    names: HashMap<u64, String>,
}

impl Rows {
    fn insert(&mut self, name: &str, row: Row) {
        if let Some(replaced) = self.by_name.insert(name.to_owned(), row) {
            self.names.remove(&replaced.view.id);
        }
        self.names.insert(row.view.id, name.to_owned());
    }
}

/// Live buckets by name.
#[derive(Debug, Default)]
pub(crate) struct BucketTable {
    rows: RwLock<Rows>,
    changes: AtomicU64,
}

impl BucketTable {
    fn read(&self) -> RwLockReadGuard<'_, Rows> {
        self.rows.read().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
    fn write(&self) -> RwLockWriteGuard<'_, Rows> {
        self.rows.write().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
    /// Rises whenever this node hears that a bucket of clients was created or changed.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }
    fn note_change(&self, name: &str) {
        self.changes.fetch_add(u64::from(!name.starts_with(HIDDEN)), Ordering::Relaxed);
    }
    /// The bucket of a name, if nothing has put it in doubt since its record was read.
    pub fn fresh(&self, name: &str) -> Option<BucketView> {
        self.read().by_name.get(name).filter(|row| row.fresh).map(|row| row.view)
    }
    /// The name under which a bucket id was last seen.
    pub fn name_of(&self, bucket: u64) -> Option<String> {
        self.read().names.get(&bucket).cloned()
    }
    /// The record of a live bucket was read by quorum. An older revision than the known one changes nothing.
    pub fn learn(&self, name: &str, view: BucketView) {
        let mut rows = self.write();
        match rows.by_name.get_mut(name) {
            Some(row) if row.view.revision > view.revision => {}
            Some(row) if row.view == view => row.fresh = true,
            _ => {
                rows.insert(name, Row { view, fresh: true });
                self.note_change(name);
            }
        }
    }
    /// Invalidates the row of a changed bucket until its record is read again, unless the row is as new. Unknown names are recorded, so
    /// that a request under the bucket's id can find its record.
    pub fn touch(&self, name: &str, view: BucketView) {
        let mut rows = self.write();
        match rows.by_name.get_mut(name) {
            Some(row) if row.view.id == view.id && row.view.revision >= view.revision => return,
            Some(row) => row.fresh = false,
            None => rows.insert(name, Row { view, fresh: false }),
        }
        self.note_change(name);
    }
    /// The record shows that the bucket is not live.
    pub fn doubt(&self, name: &str) {
        if let Some(row) = self.write().by_name.get_mut(name) {
            row.fresh = false;
        }
    }
}
