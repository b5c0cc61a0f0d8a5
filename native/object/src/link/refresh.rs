//! Brings the record of one key in line with the remote. The record is read before the remote is asked, and replaced only if it is unchanged.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::records::{STAMP, with_headers};
use crate::metadata::link_mark::Residency;
use crate::metadata::without_pairs;
use bytes::Bytes;
use openlake_drive::{Head, Kind, LINK_MARK};
use openlake_remote::RemoteObject;

const RACES: u32 = 4;

impl Link {
    /// Returns false if neither side has the key. It begins again after a lost race, which must not leave the key without a record.
    pub async fn refresh(&self, key: &Bytes) -> Result<bool, Failure> {
        for _ in 0..RACES {
            match self.try_refresh(key).await {
                Err(failure) if failure.cause == Cause::Superseded => {}
                refreshed => return refreshed,
            }
        }
        let text = format!("the remote's responses for {} contradict each other", String::from_utf8_lossy(key));
        Err(Failure::new(Cause::Rejected, text))
    }

    async fn try_refresh(&self, key: &Bytes) -> Result<bool, Failure> {
        let found = self.current(key).await?;
        let Ok(name) = self.settings.remote_key(key) else {
            return Ok(false);
        };
        if found.as_ref().is_some_and(|head| self.is_pending(head)) {
            return Ok(true);
        }
        let (remote, object) = (self.remote().await?, found.as_ref().filter(|head| head.kind == Kind::Data));
        let changed = match self.context.retrying(async || self.counted(remote.head(name)).await).await {
            Ok(theirs) => match object {
                Some(head) => self.follow(key, head, &theirs).await,
                None => self.put_stub_of(key, found.as_ref(), &theirs, Residency::Stub).await,
            },
            Err(failure) if failure.cause == Cause::Superseded => {
                // A HEAD gets the same 404 if the remote bucket is missing.
                let page = self.context.retrying(async || self.counted(remote.list(name, "", 1)).await).await?;
                if page.objects.first().is_some_and(|first| first.key == name) {
                    return Err(failure);
                }
                let Some(head) = object else { return Ok(false) };
                self.put_tombstone(key, head, &Bytes::new()).await
            }
            Err(failure) => Err(failure),
        };
        changed.map(|()| true)
    }

    /// For a key that has a stub or a clean object.
    async fn follow(&self, key: &Bytes, head: &Head, theirs: &RemoteObject) -> Result<(), Failure> {
        let Some(mark) = self.mark_of(head) else { return Ok(()) };
        let stamp = theirs.headers.iter().find(|(name, _)| name == STAMP).map_or("", |(_, stamp)| stamp);
        let (own, is_same_size) = (self.stamp(head), theirs.size == head.size);
        // Stamps of one link sort by time.
        let is_older_upload = stamp.get(..16) == own.get(..16) && stamp.get(..29) < own.get(..29);
        match mark.residency {
            Residency::Listed if is_same_size && mark.etag == theirs.etag => {
                self.put_stub(key, head, &with_headers(&head.metadata, theirs), mark.etag).await
            }
            _ if is_same_size && mark.etag == theirs.etag => Ok(()),
            // A request that was sent twice has given the same object another ETag.
            Residency::Stub if is_same_size && stamp == own => self.put_stub(key, head, &head.metadata, &theirs.etag).await,
            Residency::Clean if is_same_size && stamp == own => self.mark_clean(key, head, &theirs.etag).await,
            // A request has taken effect later than any should. The object is uploaded again.
            Residency::Clean if is_older_upload && self.view.mode.uploads() => {
                self.rewrite(key, head, |metadata| without_pairs(metadata, &[LINK_MARK])).await
            }
            _ => self.put_stub_of(key, Some(head), theirs, Residency::Stub).await,
        }
    }
}
