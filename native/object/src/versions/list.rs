//! Pages of versions: objects in byte order, of each the newest version first.
//!
//! Objects and their delete markers are walked as for any list. An object's noncurrent versions are in the same erasure set.

use crate::error::StoreError;
use crate::list::page::{HeadPage, ListRow, Listing, Walk, start_of, walk};
use crate::metadata::version_id::{VersionId, VersionPlace};
use crate::read::locate::{Need, locate};
use crate::read::version::Located;
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use crate::set::noncurrent_key::noncurrent_key;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use crate::versions::noncurrent::NoncurrentVersions;
use bytes::Bytes;
use openlake_drive::{Ballot, Head, Key, Kind, Space};
use std::collections::HashMap;
use std::rc::Rc;

/// A version in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VersionRow {
    pub row: ListRow,
    pub version: VersionId,
    pub is_newest: bool,
    pub is_marker: bool,
}

/// Where a page starts: behind a version of a key, or behind all of them, or behind a common prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VersionMarker {
    pub key: Bytes,
    /// For `null` among other versions: the id that it would have by its age, which stays valid if it is removed or replaced.
    pub version: Option<VersionId>,
}

/// A page of a list of versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VersionPage {
    pub rows: Vec<VersionRow>,
    pub prefixes: Vec<Bytes>,
    /// Where the next page starts, if there is one.
    pub next: Option<VersionMarker>,
}

/// Maximum noncurrent versions per request.
const MAX_ROWS: usize = 1000;

/// A page of the versions of a bucket. `behind`: the version of `listing.after` that the last page ended with.
pub(crate) async fn list(
    coordinator: &Rc<Coordinator>,
    bucket: BucketView,
    listing: &Listing,
    behind: Option<VersionId>,
) -> Result<VersionPage, StoreError> {
    let mut pages = Pages {
        coordinator,
        bucket,
        limit: listing.limit,
        walks: HashMap::new(),
        last_order: Ballot::ZERO,
        page: VersionPage::default(),
    };
    if listing.limit == 0 {
        return Ok(pages.page);
    }
    if let Some(behind) = behind.filter(|_| bucket.properties().has_versions)
        && pages.at_home(async |pages| pages.rest_of(&listing.after, behind).await).await?
    {
        return Ok(pages.page);
    }
    // One more row shows whether there is another page.
    let objects = Walk {
        space: Space::Object,
        start: start_of(listing),
        wanted: None,
        shows: openlake_drive::Shows::Markers,
    };
    let listing = Listing {
        limit: listing.limit + 1 - pages.count(),
        ..listing.clone()
    };
    let HeadPage { rows, prefixes, next, .. } = walk(coordinator, bucket, &listing, &objects).await?;
    let (mut rows, mut prefixes) = (rows.into_iter().peekable(), prefixes.into_iter().peekable());
    loop {
        let prefix_is_next = match (rows.peek(), prefixes.peek()) {
            (None, None) => break,
            (Some((name, _)), Some(prefix)) => prefix < name,
            (row, _) => row.is_none(),
        };
        let is_full = match prefix_is_next {
            true => prefixes.next().is_some_and(|prefix| pages.push_prefix(prefix)),
            false => match rows.next() {
                Some((name, head)) => pages.at_home(async |pages| pages.push_object(&name, &head).await).await?,
                None => false,
            },
        };
        if is_full {
            return Ok(pages.page);
        }
    }
    pages.page.next = next.map(|key| VersionMarker { key, version: None });
    Ok(pages.page)
}

struct Pages<'list> {
    coordinator: &'list Rc<Coordinator>,
    bucket: BucketView,
    limit: usize,
    /// By erasure set.
    walks: HashMap<u32, NoncurrentVersions>,
    /// The place of the page's last version among those of its key.
    last_order: Ballot,
    page: VersionPage,
}

impl Pages<'_> {
    fn count(&self) -> usize {
        self.page.rows.len() + self.page.prefixes.len()
    }
    /// Adds a common prefix. True: there was no room left, and the page ends before it.
    fn push_prefix(&mut self, prefix: Bytes) -> bool {
        if self.count() == self.limit {
            self.end(prefix.as_ref());
            return true;
        }
        self.page.prefixes.push(prefix);
        false
    }
    fn push(&mut self, key: &Bytes, head: &Head, place: VersionPlace, is_newest: bool) -> bool {
        if self.count() == self.limit {
            self.end(key);
            return true;
        }
        self.last_order = place.order;
        self.page.rows.push(VersionRow {
            row: ListRow::of(key.clone(), head),
            version: place.id,
            is_newest,
            is_marker: head.kind == Kind::Tombstone,
        });
        false
    }
    /// There is more, beginning with the name `following`: the next page starts behind what this one ends with.
    fn end(&mut self, following: &[u8]) {
        let row = self.page.rows.last().map(|row| {
            let is_only_version = row.is_newest && row.row.key != following;
            let version = if is_only_version {
                row.version
            } else {
                VersionId::Named(self.last_order)
            };
            (&row.row.key, Some(version))
        });
        let prefix = self.page.prefixes.last().map(|prefix| (prefix, None));
        self.page.next = row
            .into_iter()
            .chain(prefix)
            .max_by_key(|(key, _)| *key)
            .map(|(key, version)| VersionMarker { key: key.clone(), version });
    }

    /// Adds versions of one object. If its family moves meanwhile, discards them and begins again in the new home.
    async fn at_home(&mut self, push: impl AsyncFn(&mut Self) -> Result<bool, StoreError>) -> Result<bool, StoreError> {
        let (rows, last_order) = (self.page.rows.len(), self.last_order);
        following(async || {
            self.page.rows.truncate(rows);
            (self.page.next, self.last_order) = (None, last_order);
            push(&mut *self).await
        })
        .await
    }

    /// Adds all versions of an object.
    async fn push_object(&mut self, key: &Bytes, head: &Head) -> Result<bool, StoreError> {
        let Some(newest) = VersionPlace::of(head) else { return Ok(false) };
        if self.push(key, head, newest, true) {
            return Ok(true);
        }
        if !self.bucket.properties().has_versions {
            return Ok(false);
        }
        self.push_noncurrent(&self.operation(key)?, newest, None).await
    }

    /// Adds the versions of an object that are older than `behind`.
    async fn rest_of(&mut self, key: &Bytes, behind: VersionId) -> Result<bool, StoreError> {
        let operation = self.operation(key)?;
        let Some(Located { head, .. }) = locate(&operation, Need::Head).await? else {
            return Ok(false);
        };
        let Some(newest) = VersionPlace::of(&head) else {
            return Ok(false);
        };
        let place = match behind {
            _ if behind == newest.id => Some(newest),
            VersionId::Named(order) => Some(VersionPlace::noncurrent(behind, order)),
            VersionId::Null => {
                let noncurrent = operation.sibling(noncurrent_key(&operation.key, behind))?;
                let found = locate(&noncurrent, Need::Head).await?;
                found.as_ref().and_then(|found| VersionPlace::of(&found.head))
            }
        };
        match place {
            Some(place) if place.order <= newest.order => self.push_noncurrent(&operation, newest, Some(place)).await,
            // A null version that was removed as a noncurrent one has left no place. It is the oldest unless versioning was suspended.
            None if !newest.is_null_gone => Ok(false),
            // The last page was removed since: what came behind it is the newest now.
            _ => self.push_object(key, &head).await,
        }
    }

    async fn push_noncurrent(
        &mut self,
        operation: &Rc<Operation>,
        newest: VersionPlace,
        behind: Option<VersionPlace>,
    ) -> Result<bool, StoreError> {
        let key = operation.key.name.clone();
        let set = operation.set().id;
        // Noncurrent versions of a key with a zero byte may sort among those of another key.
        let is_odd = key.contains(&0);
        let mut walk = match self.walks.remove(&set).filter(|walk| !is_odd && walk.is_home(operation)) {
            Some(walk) => walk,
            None => self.walk_in_set_of(operation)?,
        };
        let mut is_full = false;
        let mut noncurrent = walk.of_object(operation, newest, behind).await?;
        while !is_full && let Some((place, head)) = noncurrent.next().await? {
            is_full = self.push(&key, &head, place, false);
        }
        if !walk.is_home(operation) {
            return Err(StoreError::Moved);
        }
        self.walks.insert(set, walk);
        Ok(is_full)
    }

    /// Not a sibling of `object`, because the walk serves other families too.
    fn walk_in_set_of(&self, object: &Operation) -> Result<NoncurrentVersions, StoreError> {
        let layout = object.layout().clone();
        let position = layout.sets.iter().position(|set| set.id == object.set().id).unwrap_or(usize::MAX);
        let key = Key::new(self.bucket.id, Space::Version, Bytes::new());
        let noncurrent = Operation::in_set(self.coordinator, key, Some(self.bucket.terms()), layout, position)?;
        let rows = (self.limit + 1).min(MAX_ROWS);
        Ok(NoncurrentVersions::of_set(noncurrent, rows, &self.coordinator.routing.borrow()))
    }

    fn operation(&self, key: &Bytes) -> Result<Rc<Operation>, StoreError> {
        let key = Key::new(self.bucket.id, Space::Object, key.clone());
        Operation::new(self.coordinator, key, Some(self.bucket.terms()))
    }
}
