//! Replaces clean objects by stubs: on request, and above a bucket's size or the drives' high-water mark.

use crate::bucket::usage::sum;
use crate::error::StoreError;
use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::node::Count;
use crate::link::records::{PAGE, own_row};
use crate::link::step::Progress;
use crate::list::page::{Listing, Walk, walk};
use crate::list::set_cursor::after;
use crate::metadata::link_mark::{Residency, is_fetched};
use crate::multipart::list_uploads::is_in_progress;
use crate::multipart::part::upload_of;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Ballot, Head, Shows, Space};
use std::collections::BTreeMap;

const KEYS_AT_ONCE: usize = 32;
/// The most objects that one pass evicts.
const MAX_VICTIMS: usize = 100_000;

/// What can give way.
enum Victim {
    Object(Bytes, Box<Head>),
    /// The parts of the stub with this origin.
    Parts(Bytes, Ballot),
}

impl Link {
    fn is_evictable(&self, key: &[u8], head: &Head) -> bool {
        head.size > 0 && self.mark_of(head).is_some_and(|mark| mark.residency == Residency::Clean) && !self.settings.is_pinned(key)
    }

    /// Returns whether it gave way. An object stays unless the remote confirms that it has it.
    async fn evict(&self, victim: &Victim) -> Result<bool, Failure> {
        let evicted = match victim {
            Victim::Parts(key, stub) => self.upload_of(key, *stub).await?.abort().await.map_err(Failure::from),
            Victim::Object(key, head) => self.evict_object(key, head).await,
        };
        match evicted {
            Ok(()) => self.counters.add(Count::Evictions, 1),
            Err(failure) if matches!(failure.cause, Cause::Superseded | Cause::Rejected) => return Ok(false),
            Err(failure) => return Err(failure),
        }
        Ok(true)
    }

    async fn evict_object(&self, key: &Bytes, head: &Head) -> Result<(), Failure> {
        let (remote, name) = (self.remote().await?, self.settings.remote_key(key)?);
        let theirs = self.context.retrying(async || self.counted(remote.head(name)).await).await?;
        match self.mark_of(head) {
            Some(mark) if (mark.etag, head.size) == (&theirs.etag, theirs.size) => {
                self.put_stub(key, head, &head.metadata, mark.etag).await
            }
            _ => Box::pin(self.refresh(key)).await.and(Err(Failure::superseded())),
        }
    }

    /// The large objects with a prefix of which only some parts were fetched: key, origin of the stub, bytes.
    pub async fn partial_fetches(&self, prefix: &str) -> Result<Vec<(Bytes, Ballot, u64)>, StoreError> {
        let listing = Listing::new(prefix.as_bytes(), b"", b"", PAGE);
        let (mut start, mut found) = (Some(listing.prefix.clone()), Vec::new());
        while start.is_some() {
            let wanted = Some(&(|head: &Head| is_fetched(head) && is_in_progress(head)) as &dyn Fn(&Head) -> bool);
            let (space, shows) = (Space::Upload, Shows::Objects);
            let page = walk(
                self.coordinator(),
                self.bucket,
                &listing,
                &Walk {
                    space,
                    start,
                    wanted,
                    shows,
                },
            )
            .await?;
            for (key, id) in page.rows.iter().filter_map(|(name, _)| upload_of(name, Space::Upload)) {
                let stub = Ballot::from_bytes(id);
                let bytes = self
                    .upload_of(&key, stub)
                    .await?
                    .parts()
                    .await?
                    .iter()
                    .map(|(part, _)| part.size)
                    .sum();
                found.push((key, stub, bytes));
            }
            start = page.next.map(|name| after(&name));
        }
        Ok(found)
    }

    /// Evicts a page of the keys with a prefix. Returns whether that was the last one.
    pub async fn evict_page(&self, prefix: &str, progress: &mut Progress) -> Result<bool, Failure> {
        let (rows, end) = self.page(prefix, &progress.after).await?;
        let objects = rows.into_iter().filter(|(key, head)| self.is_evictable(key, head));
        let mut victims: Vec<_> = objects
            .map(|(key, head)| (head.size, Victim::Object(key, Box::new(head))))
            .collect();
        if end.is_none() {
            let partial = self
                .partial_fetches(prefix)
                .await?
                .into_iter()
                .filter(|(key, ..)| !self.settings.is_pinned(key));
            victims.extend(partial.map(|(key, stub, bytes)| (bytes, Victim::Parts(key, stub))));
        }
        let (objects, bytes) = self.evict_all(victims).await?;
        (progress.objects, progress.bytes) = (progress.objects + objects, progress.bytes + bytes);
        Ok(end.map(|end| progress.after = end).is_none())
    }

    /// Returns how many gave way, and their bytes.
    async fn evict_all(&self, victims: Vec<(u64, Victim)>) -> Result<(u64, u64), Failure> {
        let evict = async |(bytes, victim): (u64, Victim)| Ok::<_, Failure>(Box::pin(self.evict(&victim)).await?.then_some(bytes));
        let add = async |(objects, sum), bytes: Option<u64>| Ok((objects + u64::from(bytes.is_some()), sum + bytes.unwrap_or(0)));
        stream::iter(victims)
            .map(evict)
            .buffer_unordered(KEYS_AT_ONCE)
            .try_fold((0, 0), add)
            .await
    }

    /// The size above which the bucket evicts. Clean objects must leave room in a quota for writes.
    pub async fn size_limit(&self) -> u64 {
        let quota = self.store().quotas.quota_of(self.bucket, Some(&self.name)).await.bytes;
        let limits = [self.settings.max_bytes, if quota == u64::MAX { 0 } else { quota / 10 * 9 }];
        limits.into_iter().filter(|limit| *limit > 0).min().unwrap_or(u64::MAX)
    }

    /// Evicts the least recently read objects, until the bucket is a tenth below its limit and has given up `pressure` thousandths.
    /// False: that was needed, and nothing gave way.
    pub async fn make_room(&self, pressure: u64) -> Result<bool, Failure> {
        let limit = self.size_limit().await;
        if limit == u64::MAX && pressure == 0 {
            return Ok(true);
        }
        let usage = sum(self.coordinator(), Some(self.bucket.id)).await.of(self.bucket.id);
        if usage.bytes + usage.loose_parts().1 <= limit && pressure == 0 {
            return Ok(true);
        }
        // Other loose parts belong to clients' uploads, or are about to be removed.
        let partial = if usage.loose_parts().1 > 0 {
            self.partial_fetches("").await?
        } else {
            Vec::new()
        };
        let used = usage.bytes + partial.iter().map(|(.., bytes)| bytes).sum::<u64>();
        let wanted = (used / 1000 * pressure).max(if used > limit { used - limit / 10 * 9 } else { 0 });
        if wanted == 0 {
            return Ok(true);
        }
        let (.., reads) = self.reports(true).await;
        let (mut coldest, mut bytes) = (BTreeMap::new(), 0);
        let mut offer = |key: &Bytes, since: Ballot, size: u64, victim: Victim| {
            coldest.insert((since.time_ms().max(reads.last_ms(self.bucket.id, key)), since), (size, victim));
            bytes += size;
            while coldest.last_key_value().is_some_and(|(_, (size, _))| bytes - size >= wanted) || coldest.len() > MAX_VICTIMS {
                bytes -= coldest.pop_last().map_or(0, |(_, (size, _))| size);
            }
        };
        for (key, stub, size) in partial.into_iter().filter(|(key, ..)| !self.settings.is_pinned(key)) {
            offer(&key, stub, size, Victim::Parts(key.clone(), stub));
        }
        let mut next = Some(String::new());
        while let Some(after) = next {
            let (rows, end) = self.page("", &after).await?;
            for (key, head) in rows.into_iter().filter(|(key, head)| self.is_evictable(key, head)) {
                let (own, head) = own_row(&key, &head);
                offer(&key, head.origin, head.size, Victim::Object(own, Box::new(head)));
            }
            next = end;
        }
        self.evict_all(coldest.into_values().collect())
            .await
            .map(|(objects, _)| objects > 0)
    }
}
