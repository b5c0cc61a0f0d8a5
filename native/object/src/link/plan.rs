//! What a round sends (linked-buckets.md, "Order across keys"). A listing is no snapshot, but has all writes that ended before it began.
//! So deletes come from the first listing, last keys from the first two, and other objects from all three.

use crate::error::StoreError;
use crate::link::context::Link;
use crate::link::records::PAGE;
use crate::link::state::Backlog;
use crate::list::page::list_pending;
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_peer::MAX_SKEW_MS;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

pub(super) type Versions = BTreeMap<Bytes, Head>;

#[derive(Default)]
pub(super) struct Plan {
    pub objects: Versions,
    pub last: Versions,
    pub deletes: Versions,
    /// Tombstones that only a later listing has.
    pub new_deletes: Versions,
    /// The second listing has a new tombstone of a last key: the checkpoint that was to replace a deleted one may be gone too.
    pub has_lost_last: bool,
    /// More is pending than a plan can hold.
    pub has_more_objects: bool,
    pub has_more_deletes: bool,
    pub backlog: Backlog,
}

/// The versions of the keys in the folder of `key`, at any depth.
pub(super) fn beside<'all>(all: &'all Versions, key: &Bytes) -> impl Iterator<Item = &'all Head> {
    let folder = key.slice(..key.iter().rposition(|byte| *byte == b'/').map_or(0, |at| at + 1));
    let below = all.range(folder.clone()..).take_while(move |(key, _)| key.starts_with(&folder));
    below.map(|(_, head)| head)
}

/// Whether a version may have been written before another one. Their nodes' clocks differ.
pub(super) fn may_precede(one: &Head, other: &Head) -> bool {
    one.origin.time_ms() <= other.origin.time_ms() + MAX_SKEW_MS
}

impl Link {
    /// Visits the pending keys that follow `after`. Returns the key at which `visit` stopped.
    pub async fn each_pending(
        &self,
        after: Bytes,
        visit: &mut dyn FnMut(&Bytes, &Head) -> ControlFlow<()>,
    ) -> Result<Option<Bytes>, StoreError> {
        let mut next = Some(after);
        while let Some(after) = next {
            let page = Box::pin(list_pending(self.coordinator(), self.bucket, &after, PAGE)).await?;
            if let Some((key, _)) = page.rows.iter().find(|(key, head)| visit(key, head).is_break()) {
                return Ok(Some(key.clone()));
            }
            next = page.next;
        }
        Ok(None)
    }

    /// `None`: more than `most` keys are pending.
    pub async fn count_pending(&self, mut most: usize) -> Result<Option<Backlog>, StoreError> {
        let mut backlog = Backlog::default();
        let mut count = |_: &Bytes, head: &Head| {
            backlog.add(self.view, head);
            most = most.saturating_sub(1);
            if most == 0 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        let stopped = self.each_pending(Bytes::new(), &mut count).await?;
        Ok(stopped.is_none().then_some(backlog))
    }

    pub async fn plan(&self) -> Result<Plan, StoreError> {
        let (mut plan, most) = (Plan::default(), self.context.plan_keys.get());
        for listing in 1..=3 {
            // Whether a key was found that needs the next listing for what was written before it.
            let mut needs_next = false;
            let mut add = |key: &Bytes, head: &Head| {
                let is_last = self.settings.is_last(key);
                if listing == 1 {
                    plan.backlog.add(self.view, head);
                }
                let (versions, is_full) = match head.kind {
                    Kind::Tombstone if listing == 1 => (&mut plan.deletes, &mut plan.has_more_deletes),
                    Kind::Tombstone if plan.has_more_deletes || plan.deletes.get(key).is_some_and(|known| known.origin == head.origin) => {
                        return ControlFlow::Continue(());
                    }
                    Kind::Tombstone => {
                        plan.has_lost_last |= is_last && listing == 2;
                        (&mut plan.new_deletes, &mut plan.has_more_deletes)
                    }
                    Kind::Data if is_last && listing == 3 => return ControlFlow::Continue(()),
                    Kind::Data if is_last => (&mut plan.last, &mut plan.has_more_objects),
                    Kind::Data => (&mut plan.objects, &mut plan.has_more_objects),
                };
                if versions.len() >= most && !versions.contains_key(key) {
                    *is_full = true;
                } else if versions.get(key).is_none_or(|known| known.origin != head.origin) {
                    needs_next |= if head.kind == Kind::Data { is_last } else { listing == 1 };
                    // A row shares the memory of its whole page.
                    let metadata = Bytes::copy_from_slice(&head.metadata);
                    versions.insert(Bytes::copy_from_slice(key), Head { metadata, ..head.clone() });
                }
                ControlFlow::Continue(())
            };
            self.each_pending(Bytes::new(), &mut add).await?;
            if !needs_next || plan.has_more_objects {
                break;
            }
        }
        plan.deletes
            .retain(|key, _| !plan.objects.contains_key(key) && !plan.last.contains_key(key));
        Ok(plan)
    }
}
