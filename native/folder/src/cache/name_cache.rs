//! The sorted names of large folders. Without them, each page of a folder with a million files would read a million names.
//!
//! A list shows every change that was complete when its first page was requested, and every change that this process made before the current
//! page. Writes of this process update the names. Those of other programs show in the times of the folder, which is then read again for the
//! next list. A list that is in progress continues with the names that it has, for up to [`MAX_AGE`].

use crate::cache::names::{NAMES_HELD, Names, Next};
use openlake_io::{Entry, EntryStatus, uptime};
use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::Duration;

/// To read fewer names again costs less than the rest of a page.
const WORTH_CACHING: usize = 2_000;
/// Names that a list copies from the cache at once.
const BATCH_NAMES: usize = 1_024;
/// Of all folders together.
const MAX_NAMES: usize = 2 * NAMES_HELD;
/// How long names are used that another program may have changed.
const MAX_AGE: Duration = Duration::from_secs(10);

/// Cached folders, by device and inode.
#[derive(Default)]
pub(crate) struct NameCache {
    /// Writes hold the read lock, so that none is in flight unnoticed when a folder is added.
    folders: RwLock<HashMap<(u64, u64), Arc<CachedFolder>>>,
    /// How often a large folder was read.
    pub reads: AtomicU64,
}

#[derive(Default)]
pub(crate) struct CachedFolder {
    /// Held while the folder is read, so that concurrent lists share one read, and writes do not wait for it.
    reading: Mutex<()>,
    state: Mutex<State>,
    count: AtomicUsize,
    used_ms: AtomicU64,
}

#[derive(Default)]
struct State {
    /// The newest first. Only a folder that is read in ranges has several.
    snapshots: Vec<Snapshot>,
    /// While the folder is read: the names that this process adds meanwhile, and the stamp of the next snapshot.
    pending: Option<(Vec<Vec<u8>>, Stamp)>,
}

struct Snapshot {
    names: Names,
    stamp: Stamp,
    /// When the read ended.
    read_at: Duration,
    /// All changes before this time are in the names.
    current_at: Duration,
}

/// The times that a folder has as long as no other program changes it.
#[derive(Clone, Copy)]
struct Stamp {
    times: (i64, i64),
    trust: Trust,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Trust {
    /// Any change gives the folder other times.
    Settled,
    /// A change in the same tick of the kernel's clock leaves the times as they are.
    Recent,
    /// This process set the times after its own write. They hide only a change that another program made during that write.
    Own,
    /// Another program changed the folder.
    Outdated,
}

/// What a write does to the names of a folder. Those of subfolders end with a slash.
#[derive(Clone, Copy)]
pub(crate) enum Change<'name> {
    Add(&'name [u8]),
    Remove(&'name [u8]),
    /// Only to names that no list shows.
    Hidden,
}

/// The place of a list in the names of a folder.
pub(crate) struct Cursor {
    batch: Names,
    /// `None`: the folder is small, and the batch has all its names.
    cached: Option<Arc<CachedFolder>>,
    /// When the first page of the list was requested.
    began: Duration,
}

impl NameCache {
    /// The names of a folder from `from` on, for a list that began at `began`.
    pub(crate) fn open(&self, folder: &Entry, from: &[u8], began: Duration) -> io::Result<Cursor> {
        let status = folder.status()?;
        let id = (status.device, status.inode);
        let known = self.folders.read().unwrap_or_else(PoisonError::into_inner).get(&id).cloned();
        let cached = match known {
            Some(cached) => cached,
            None => match Names::read_few(folder, WORTH_CACHING)? {
                Some(batch) => {
                    return Ok(Cursor {
                        batch,
                        cached: None,
                        began,
                    });
                }
                None => self.add(id),
            },
        };
        cached.used_ms.store(uptime().as_millis() as u64, Ordering::Relaxed);
        let (batch, cached) = (self.batch(&cached, folder, from, began)?, Some(cached));
        Ok(Cursor { batch, cached, began })
    }

    /// The first name of a folder that is not below `from`. It may have been removed since.
    pub(crate) fn first_from(&self, cursor: &mut Cursor, folder: &Entry, from: &[u8]) -> io::Result<Option<Vec<u8>>> {
        let mut next = cursor.batch.first_from(from);
        while let (Next::Unread(start), Some(cached)) = (&next, &cursor.cached) {
            cursor.batch = self.batch(cached, folder, start, cursor.began)?;
            next = cursor.batch.first_from(start);
        }
        Ok(if let Next::Name(name) = next { Some(name) } else { None })
    }

    fn batch(&self, cached: &CachedFolder, folder: &Entry, from: &[u8], began: Duration) -> io::Result<Names> {
        if let Some(batch) = cached.usable_batch(folder, from, began)? {
            return Ok(batch);
        }
        let _reading = lock(&cached.reading);
        if let Some(batch) = cached.usable_batch(folder, from, began)? {
            return Ok(batch);
        }
        self.reads.fetch_add(1, Ordering::Relaxed);
        cached.read(folder, from)
    }

    /// Runs a call that changes the names of a folder. Every such call of this process has to go through here.
    pub(crate) fn change<T>(&self, folder: &Entry, change: Change<'_>, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let status = folder.status()?;
        let folders = self.folders.read().unwrap_or_else(PoisonError::into_inner);
        let Some(cached) = folders.get(&(status.device, status.inode)) else {
            return call();
        };
        let mut state = lock(&cached.state);
        let before = times(&folder.status()?);
        let result = call()?;
        // The kernel would give the same coarse timestamp to the next change, by any process.
        let after = folder
            .touch()
            .and_then(|()| folder.status())
            .ok()
            .filter(EntryStatus::has_exact_times);
        for snapshot in &mut state.snapshots {
            snapshot.stamp.follow(before, after);
            match change {
                Change::Add(name) => snapshot.names.insert(name),
                Change::Remove(name) => snapshot.names.remove(name),
                Change::Hidden => {}
            }
        }
        cached.trim(&mut state);
        if let Some((added, stamp)) = &mut state.pending {
            stamp.follow(before, after);
            if let Change::Add(name) = change {
                added.push(name.to_vec());
            }
        }
        Ok(result)
    }

    fn add(&self, id: (u64, u64)) -> Arc<CachedFolder> {
        let mut folders = self.folders.write().unwrap_or_else(PoisonError::into_inner);
        let added = folders.entry(id).or_default().clone();
        let weight = |cached: &Arc<CachedFolder>| cached.count.load(Ordering::Relaxed).max(WORTH_CACHING);
        while folders.values().map(weight).sum::<usize>() > MAX_NAMES {
            // One that a list uses right now must keep receiving the changes.
            let unused = folders.iter().filter(|(_, cached)| Arc::strong_count(cached) == 1);
            let Some((&oldest, _)) = unused.min_by_key(|(_, cached)| cached.used_ms.load(Ordering::Relaxed)) else {
                break;
            };
            folders.remove(&oldest);
        }
        added
    }
}

impl CachedFolder {
    fn usable_batch(&self, folder: &Entry, from: &[u8], began: Duration) -> io::Result<Option<Names>> {
        let mut state = lock(&self.state);
        let Some(snapshot) = state.snapshots.iter_mut().find(|snapshot| snapshot.names.covers(from)) else {
            return Ok(None);
        };
        let now = uptime();
        let is_trusted = match snapshot.stamp.trust {
            Trust::Settled => true,
            Trust::Own => now - snapshot.read_at < MAX_AGE,
            Trust::Recent | Trust::Outdated => false,
        };
        if is_trusted && snapshot.stamp.times == times(&folder.status()?) {
            snapshot.current_at = now;
        }
        let is_usable = snapshot.current_at >= began && now - snapshot.current_at.max(snapshot.read_at) < MAX_AGE;
        Ok(is_usable.then(|| snapshot.names.part(from, BATCH_NAMES)))
    }

    /// Reads the folder, and returns the first batch. The caller holds the lock `reading`.
    fn read(&self, folder: &Entry, from: &[u8]) -> io::Result<Names> {
        let current_at = uptime();
        let mut state = lock(&self.state);
        let status = folder.status()?;
        let trust = if status.is_settled() { Trust::Settled } else { Trust::Recent };
        let first = Stamp {
            times: times(&status),
            trust,
        };
        state.pending = Some((Vec::new(), first));
        drop(state);
        let names = Names::read(folder, from, NAMES_HELD);
        let mut state = lock(&self.state);
        let (added, stamp) = state.pending.take().unwrap_or((Vec::new(), first));
        let mut names = names?;
        added.iter().for_each(|name| names.insert(name));
        let batch = names.part(from, BATCH_NAMES);
        state.snapshots.retain(|old| !old.names.covers(from));
        let read_at = uptime();
        state.snapshots.insert(
            0,
            Snapshot {
                names,
                stamp,
                read_at,
                current_at,
            },
        );
        self.trim(&mut state);
        Ok(batch)
    }

    /// Drops the oldest snapshots until the rest fits.
    fn trim(&self, State { snapshots, .. }: &mut State) {
        let count = |snapshots: &[Snapshot]| -> usize { snapshots.iter().map(|one| one.names.count().max(WORTH_CACHING)).sum() };
        while count(snapshots) > MAX_NAMES {
            snapshots.pop();
        }
        self.count.store(count(snapshots), Ordering::Relaxed);
    }
}

impl Stamp {
    /// Records a write of this process. `after` is `None` if it could not set exact times.
    fn follow(&mut self, before: (i64, i64), after: Option<EntryStatus>) {
        match after.filter(|_| self.trust != Trust::Outdated && self.times == before) {
            Some(after) => (self.times, self.trust) = (times(&after), Trust::Own),
            None => self.trust = Trust::Outdated,
        }
    }
}

/// Both, as `rsync` and `tar` set the modification time of a folder back.
fn times(status: &EntryStatus) -> (i64, i64) {
    (status.modified_ns, status.changed_ns)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
