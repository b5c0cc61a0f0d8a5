//! Compares the remote's listing with the bucket's, page by page.

use crate::error::StoreError;
use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::records::PAGE;
use crate::link::state::Import;
use crate::list::page::{Listing, list_heads};
use crate::metadata::link_mark::Residency;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Head, Kind};
use openlake_remote::RemoteObject;
use std::collections::BTreeMap;
use std::time::Duration;

const KEYS_AT_ONCE: usize = 64;
/// What the remote has listed is used for less time than a tombstone lasts, so "no record" proves that the key was not deleted since.
const PAGE_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a client's listing waits for the first import.
const LIST_WAIT: Duration = Duration::from_secs(10);

impl Link {
    /// Imports the keys with a prefix that follow `import.after`, up to a page. Returns whether that was the last one.
    pub async fn import_page(&self, prefix: &str, import: &mut Import) -> Result<bool, Failure> {
        let late = || Failure::new(Cause::Local, "the import of a page took too long");
        let compared = self
            .coordinator()
            .runtime
            .timeout(PAGE_TIMEOUT, Box::pin(self.compare_page(prefix, import)));
        compared.await.map_err(|_| late())?
    }

    async fn compare_page(&self, prefix: &str, import: &mut Import) -> Result<bool, Failure> {
        let remote = self.remote().await?;
        let (ours, our_end) = self.page(prefix, &import.after).await?;
        let theirs = self
            .context
            .retrying(async || self.counted(remote.list(prefix, &import.after, PAGE)).await)
            .await?;
        let their_end = theirs.objects.last().filter(|_| theirs.is_truncated).map(|last| last.key.clone());
        let end = our_end.into_iter().chain(their_end).min();
        let mut keys: BTreeMap<Bytes, (Option<Head>, Option<RemoteObject>)> = BTreeMap::new();
        for (key, head) in ours {
            keys.entry(key).or_default().0 = Some(head);
        }
        for listed in theirs.objects {
            keys.entry(listed.key.into()).or_default().1 = Some(listed.object);
        }
        keys.retain(|key, _| end.as_ref().is_none_or(|end| key <= end));
        let compared = stream::iter(&keys).map(|(key, (ours, theirs))| self.compare(key, ours.as_ref(), theirs.as_ref()));
        compared.buffer_unordered(KEYS_AT_ONCE).try_collect::<()>().await?;
        for object in keys.values().filter_map(|(_, theirs)| theirs.as_ref()) {
            (import.objects, import.bytes) = (import.objects + 1, import.bytes + object.size);
        }
        Ok(end.map(|end| import.after = end).is_none())
    }

    /// Listings are no snapshots, so a difference only leads to a look at the key itself. A new key needs none.
    async fn compare(&self, key: &Bytes, ours: Option<&Head>, theirs: Option<&RemoteObject>) -> Result<(), Failure> {
        match (ours.map(|head| (head, self.mark_of(head))), theirs) {
            (Some((_, None)), _) => return Ok(()),
            (Some((head, Some(mark))), Some(object)) if (mark.etag, head.size) == (&object.etag, object.size) => return Ok(()),
            (None, Some(object)) => match self.put_stub_of(key, None, object, Residency::Listed).await {
                Err(failure) if failure.cause == Cause::Superseded => {
                    if self.current(key).await?.is_some_and(|head| head.kind == Kind::Data) {
                        return Ok(());
                    }
                }
                stored => return stored,
            },
            _ => {}
        }
        match Box::pin(self.refresh(key)).await {
            // One key that the remote refuses to describe must not keep all later ones from being imported.
            Err(failure) if failure.cause == Cause::Rejected && ours.is_some() => Ok(()),
            refreshed => refreshed.map(drop),
        }
    }

    /// Returns once the keys of a listing are imported. Until the leader's first import has passed them, this one imports them itself.
    pub async fn await_import(&self, listing: &Listing) -> Result<(), StoreError> {
        if self.is_imported.get() {
            return Ok(());
        }
        let (state, prefix) = (self.state().await?, String::from_utf8_lossy(&listing.prefix));
        let done = state.importing.map(|import| import.after).unwrap_or_default();
        if state.imported.is_some() || *done > *prefix && !done.starts_with(&*prefix) {
            return Ok(());
        }
        let (mut import, until) = (Import::default(), self.coordinator().after(LIST_WAIT));
        import.after = String::from_utf8_lossy(&listing.after).into_owned().max(done);
        // Longer than the client's page, which reaches further if keys are deleted meanwhile.
        let longer = Listing {
            limit: listing.limit + PAGE,
            ..listing.clone()
        };
        while self.coordinator().runtime.now() < until {
            let end = list_heads(self.coordinator(), self.bucket, &longer).await?.next;
            if end.is_some_and(|end| end <= import.after) || self.import_page(&prefix, &mut import).await? {
                return Ok(());
            }
        }
        Err(Failure::new(
            Cause::Throttled,
            format!("The first import of bucket {} has not reached these keys yet.", self.name),
        )
        .into())
    }
}
