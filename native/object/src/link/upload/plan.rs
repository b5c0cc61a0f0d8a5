//! What a round sends (linked-buckets.md, "Order across keys"). A listing is no snapshot, but has all writes that ended before it began.
//! So deletes come from the first listing, last keys from the first two, and other objects from all three.

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::records::{PAGE, own_row};
use crate::link::record::state::Backlog;
use crate::list::page::list_pending;
use crate::metadata::info::last_modified_ms;
use crate::read::locate::Need;
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::write::copy_version::is_inline;
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_peer::MAX_SKEW_MS;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The most last keys whose bytes a plan holds.
const MAX_HELD: usize = 64;
const MAX_UNKNOWN: usize = 64;

pub(crate) type Versions = BTreeMap<Bytes, Head>;
/// The keys of which the drives cannot tell whether they are pending.
pub(crate) type Unknown = BTreeMap<Bytes, StoreError>;
pub(crate) type Held = BTreeMap<Bytes, (Rc<Operation>, Located)>;

#[derive(Default)]
pub(crate) struct Plan {
    pub objects: Versions,
    pub last: Versions,
    /// Small last keys with their bytes. Drives drop those when a key is overwritten, which may happen during every round.
    pub held: Held,
    pub deletes: Versions,
    /// Tombstones that only a later listing has.
    pub new_deletes: Versions,
    /// The second listing has a new tombstone of a last key: the checkpoint that was to replace a deleted one may be gone too.
    pub has_lost_last: bool,
    /// More is pending than a plan can hold.
    pub has_more_objects: bool,
    pub has_more_deletes: bool,
    pub backlog: Backlog,
    pub unknown: Unknown,
}

#[derive(Clone, Copy, PartialEq)]
enum Listing {
    First,
    Second,
    Third,
}

#[derive(Clone, Copy)]
struct Bounds {
    /// Of each kind.
    max_keys: usize,
    /// A version with an earlier time was begun before the round.
    cut_ms: u64,
}

/// Both functions return whether the key needs a further listing, for what was written before it.
impl Plan {
    fn add_object(&mut self, row: (&Bytes, &Head), is_last: bool, listing: Listing, bounds: Bounds) -> bool {
        if !is_last {
            insert(&mut self.objects, &mut self.has_more_objects, row, bounds);
            return false;
        }
        listing != Listing::Third && insert(&mut self.last, &mut self.has_more_objects, row, bounds)
    }

    fn add_delete(&mut self, (key, head): (&Bytes, &Head), is_last: bool, listing: Listing, bounds: Bounds) -> bool {
        if listing == Listing::First {
            return insert(&mut self.deletes, &mut self.has_more_deletes, (key, head), bounds);
        }
        // A delete that did not fit is told from a new one by its time.
        let did_not_fit = self.has_more_deletes && head.origin.time_ms() < bounds.cut_ms;
        if !did_not_fit && !has_version(&self.deletes, (key, head)) {
            self.has_lost_last |= is_last && listing == Listing::Second;
            insert(&mut self.new_deletes, &mut self.has_more_objects, (key, head), bounds);
        }
        false
    }
}

/// Returns whether the version is new and has found room. Sets `has_more` if it has found none.
fn insert(versions: &mut Versions, has_more: &mut bool, (key, head): (&Bytes, &Head), bounds: Bounds) -> bool {
    if versions.len() >= bounds.max_keys && !versions.contains_key(key) {
        *has_more = true;
        return false;
    }
    let is_new = !has_version(versions, (key, head));
    if is_new {
        versions.extend([own_row(key, head)]);
    }
    is_new
}

fn has_version(versions: &Versions, (key, head): (&Bytes, &Head)) -> bool {
    versions.get(key).is_some_and(|known| known.origin == head.origin)
}

pub(crate) fn folder_of(key: &[u8]) -> &[u8] {
    &key[..key.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1)]
}

/// The times of the versions below folders.
pub(crate) struct Folders<'all>(&'all Versions, BTreeMap<Bytes, Option<(u64, u64)>>);

impl Folders<'_> {
    pub fn of(all: &Versions) -> Folders<'_> {
        Folders(all, BTreeMap::new())
    }
    /// The earliest and the latest one in the folder of `key`, at any depth.
    fn times_ms(&mut self, key: &Bytes) -> Option<(u64, u64)> {
        let folder = key.slice(..folder_of(key).len());
        *self.1.entry(folder).or_insert_with_key(|folder| {
            let below = self.0.range(folder.clone()..).take_while(|(key, _)| key.starts_with(folder));
            let times = below.map(|(_, head)| last_modified_ms(head));
            times.clone().min().zip(times.max())
        })
    }
    /// Whether one in the folder of a key may have been written before it. The clocks of nodes differ.
    pub fn has_earlier(&mut self, key: &Bytes, head: &Head) -> bool {
        self.times_ms(key)
            .is_some_and(|(earliest, _)| earliest <= last_modified_ms(head) + MAX_SKEW_MS)
    }
    pub fn has_later(&mut self, key: &Bytes, head: &Head) -> bool {
        self.times_ms(key)
            .is_some_and(|(_, latest)| last_modified_ms(head) <= latest + MAX_SKEW_MS)
    }
}

impl Link {
    /// Visits the pending keys that follow `after` while `visit` returns true. Returns the key at which it did not.
    async fn each_pending(
        &self,
        after: Bytes,
        unknown: &mut Unknown,
        visit: &mut dyn FnMut(&Bytes, &Head) -> bool,
    ) -> Result<Option<Bytes>, StoreError> {
        let mut next = Some(after);
        while let Some(after) = next {
            let page = Box::pin(list_pending(self.coordinator(), self.bucket, &after, PAGE)).await?;
            if let Some((key, _)) = page.rows.iter().find(|(key, head)| !visit(key, head)) {
                return Ok(Some(key.clone()));
            }
            if let Some((key, error)) = page.next.clone().zip(page.unknown) {
                // So many are an outage.
                if unknown.len() >= MAX_UNKNOWN {
                    return Err(error);
                }
                unknown.insert(key, error);
            }
            next = page.next;
        }
        Ok(None)
    }

    /// As many of the pending versions that `selects` as a plan holds, and the key after which more may follow.
    pub async fn select(&self, after: Bytes, selects: &dyn Fn(&Bytes, &Head) -> bool) -> Result<(Versions, Option<Bytes>), StoreError> {
        let mut versions = Versions::new();
        let mut add = |key: &Bytes, head: &Head| {
            versions.extend(selects(key, head).then(|| own_row(key, head)));
            versions.len() < self.context.plan_keys.get()
        };
        let next = self.each_pending(after, &mut Unknown::new(), &mut add).await?;
        Ok((versions, next))
    }

    /// `None`: `most` keys or more are pending.
    pub async fn count_pending(&self, mut most: usize) -> Result<Option<Backlog>, StoreError> {
        let mut backlog = Backlog::default();
        let mut count = |_: &Bytes, head: &Head| {
            backlog.add(self.view, head);
            most -= 1;
            most > 0
        };
        let mut unknown = Unknown::new();
        let stopped = self.each_pending(Bytes::new(), &mut unknown, &mut count).await?;
        backlog.objects += unknown.len() as u64;
        Ok((stopped.is_none() && unknown.len() < most).then_some(backlog))
    }

    /// `cut_ms`: a version with an earlier time was begun before the round.
    /// `has_failed`: whether the previous round could not send a key.
    pub async fn plan(&self, cut_ms: u64, has_failed: &dyn Fn(&Bytes) -> bool) -> Result<Plan, StoreError> {
        let mut plan = Plan::default();
        let mut unknown = Unknown::new();
        let bounds = Bounds {
            max_keys: self.context.plan_keys.get(),
            cut_ms,
        };
        for listing in [Listing::First, Listing::Second, Listing::Third] {
            let mut needs_next = false;
            let mut add = |key: &Bytes, head: &Head| {
                if listing == Listing::First {
                    plan.backlog.add(self.view, head);
                }
                let is_last = self.settings.is_last(key);
                needs_next |= match head.kind {
                    Kind::Data => plan.add_object((key, head), is_last, listing, bounds),
                    Kind::Tombstone => plan.add_delete((key, head), is_last, listing, bounds),
                };
                true
            };
            self.each_pending(Bytes::new(), &mut unknown, &mut add).await?;
            if !needs_next || plan.has_more_objects {
                break;
            }
            // After the deletes that they may replace were listed, and before their objects are.
            if listing == Listing::First {
                plan.held = self.hold_small(&plan.last, has_failed).await;
            }
        }
        plan.last
            .extend(plan.held.iter().map(|(key, (_, located))| (key.clone(), located.head.clone())));
        plan.deletes
            .retain(|key, _| !plan.objects.contains_key(key) && !plan.last.contains_key(key));
        plan.backlog.objects += unknown.len() as u64;
        Ok(Plan { unknown, ..plan })
    }

    /// Reads the bytes of the small ones among the last keys that the previous round could not send.
    async fn hold_small(&self, last: &Versions, has_failed: &dyn Fn(&Bytes) -> bool) -> Held {
        let mut held = Held::new();
        let small = last.iter().filter(|(key, head)| is_inline(head) && has_failed(key));
        for (key, _) in small.take(MAX_HELD) {
            let found = self.locate(key, Need::Data { first: 0, count: 1 }).await.ok().flatten();
            let found = found.filter(|(_, located)| located.head.kind == Kind::Data && self.is_pending(&located.head));
            held.extend(found.map(|found| (key.clone(), found)));
        }
        held
    }
}
