//! Iterates over the noncurrent versions of an object, newest first.

use crate::error::StoreError;
use crate::list::set_cursor::{SetCursor, after};
use crate::metadata::version_id::{VersionId, VersionPlace};
use crate::read::locate::{Need, locate};
use crate::set::noncurrent_key::{noncurrent_key, noncurrent_prefix, noncurrent_version_of};
use crate::set::operation::Operation;
use crate::set::routing::Routing;
use bytes::Bytes;
use openlake_drive::{Head, Key, Space};
use std::rc::Rc;

/// Walks the noncurrent versions of the objects of one erasure set. Objects must be asked for in their order.
pub(crate) struct NoncurrentVersions {
    cursor: SetCursor,
    rows: usize,
}

/// Those of one object.
pub(crate) struct NoncurrentOfObject<'walk> {
    walk: &'walk mut NoncurrentVersions,
    object: Bytes,
    newest: VersionPlace,
    /// The null version sorts first, but is returned at the position of its age.
    null: Option<(VersionPlace, Head)>,
}

impl NoncurrentVersions {
    /// For the set that `operation` is on. `rows`: how many to ask for at once.
    pub fn new(operation: &Rc<Operation>, rows: usize) -> Result<NoncurrentVersions, StoreError> {
        let noncurrent = operation.sibling(Key::new(operation.key.bucket, Space::Version, Bytes::new()))?;
        let cursor = SetCursor::new(noncurrent, Bytes::new(), Bytes::new()).showing(openlake_drive::Shows::Markers);
        Ok(NoncurrentVersions { cursor, rows })
    }

    /// For many objects of a set. `noncurrent`: an operation of `Operation::in_set` on the bucket's noncurrent versions.
    pub fn of_set(noncurrent: Rc<Operation>, rows: usize, routing: &Routing) -> NoncurrentVersions {
        let cursor = SetCursor::new(noncurrent, Bytes::new(), Bytes::new())
            .showing(openlake_drive::Shows::Markers)
            .of_home(routing);
        NoncurrentVersions { cursor, rows }
    }

    /// Whether the set was the object's home for all pages read so far. Otherwise they may lack some of its versions.
    pub fn is_home(&self, object: &Operation) -> bool {
        object.layout().placements.epoch == 0 || self.cursor.is_home(&noncurrent_key(&object.key, VersionId::Null).name)
    }

    /// Those of an object whose newest version is `newest`. `behind`: only versions older than that one.
    pub async fn of_object<'walk>(
        &'walk mut self,
        operation: &Rc<Operation>,
        newest: VersionPlace,
        behind: Option<VersionPlace>,
    ) -> Result<NoncurrentOfObject<'walk>, StoreError> {
        let object = Bytes::copy_from_slice(operation.key.placement_name());
        let (mut null, mut from) = (None, noncurrent_prefix(&object));
        if let Some(behind) = behind {
            let noncurrent = operation.sibling(noncurrent_key(&operation.key, VersionId::Null))?;
            null = locate(&noncurrent, Need::Head).await?.and_then(|located| {
                let place = VersionPlace::of(&located.head)?;
                (place.order < behind.order).then_some((place, located.head))
            });
            from = after(&noncurrent_key(&operation.key, VersionId::Named(behind.order)).name);
        }
        self.cursor.skip_to(Some(&from));
        Ok(NoncurrentOfObject {
            walk: self,
            object,
            newest,
            null: null.filter(|_| newest.keeps(VersionId::Null)),
        })
    }
}

impl NoncurrentOfObject<'_> {
    /// The next older version.
    pub async fn next(&mut self) -> Result<Option<(VersionPlace, Head)>, StoreError> {
        loop {
            let order = match self.peek().await? {
                None => return Ok(self.null.take()),
                Some(VersionId::Null) => {
                    // This may be the trace of one that was replaced or removed.
                    let head = self.walk.cursor.pop().filter(|_| self.newest.keeps(VersionId::Null));
                    self.null = head.and_then(|(_, head)| VersionPlace::of(&head).map(|place| (place, head)));
                    continue;
                }
                Some(VersionId::Named(order)) => order,
            };
            if self.null.as_ref().is_some_and(|(null, _)| null.order > order) {
                return Ok(self.null.take());
            }
            let head = self.walk.cursor.pop().map(|(_, head)| head);
            // What is as young as the newest version is the trace of a write or removal that was cut short.
            if let Some(head) = head.filter(|_| order < self.newest.order) {
                return Ok(Some((VersionPlace::noncurrent(VersionId::Named(order), order), head)));
            }
        }
    }

    /// After an error: continues behind the version that could not be resolved. False: the error had another cause.
    pub fn skip_blocked(&mut self) -> bool {
        self.walk.cursor.skip_blocked().is_some()
    }

    /// Which version of the object comes next.
    async fn peek(&mut self) -> Result<Option<VersionId>, StoreError> {
        let prefix = noncurrent_prefix(&self.object);
        loop {
            self.walk.cursor.fill_through(&prefix, self.walk.rows).await?;
            let Some(name) = self.walk.cursor.peek() else {
                // An unresolvable version of a later object does not concern this one.
                let is_blocked = self.walk.cursor.blocked_at().is_some_and(|name| name.starts_with(&prefix));
                return self.walk.cursor.blocked_by().filter(|_| is_blocked).cloned().map_or(Ok(None), Err);
            };
            match noncurrent_version_of(name) {
                Some((object, id)) if object == self.object => return Ok(Some(id)),
                // If keys have zero bytes, the names of other objects can sort in between.
                _ if name.starts_with(&prefix) => drop(self.walk.cursor.pop()),
                _ => return Ok(None),
            }
        }
    }
}
