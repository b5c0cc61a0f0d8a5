//! Brings the record of one key in line with the remote. The record is read before the remote is asked, and replaced only if it is unchanged.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::health::Health;
use crate::link::late_upload::{is_duplicate_upload, is_late_upload};
use crate::link::look::{has_bytes_of, has_headers_of, is_cut_upload, look};
use crate::link::records::{has_pair, with_headers};
use crate::link::stamp::Stamp;
use crate::link::tally::BULK_OBJECTS;
use crate::metadata::link_mark::{Residency, UPLOADED, is_of_unknown_source, seen_at, seen_ms};
use crate::metadata::with_pairs;
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_remote::RemoteObject;

const RACES: u32 = 4;

/// Who asks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    Read,
    /// With the time that the listing shows for the key, or 0.
    Import {
        listed_ms: u64,
    },
}

pub(super) enum Refreshed {
    /// Neither side has the key.
    Absent,
    Followed,
    /// Nothing was changed.
    Loss(Box<Loss>),
}

/// A change at the remote that would cost an object. Only an import follows it, once it knows how many there are.
pub(super) struct Loss {
    pub key: Bytes,
    pub head: Head,
    /// `None`: the remote lacks the key.
    pub theirs: Option<RemoteObject>,
}

impl Loss {
    pub async fn accept(&self, link: &Link) -> Result<(), Failure> {
        match &self.theirs {
            Some(theirs) => link.put_stub_of(&self.key, Some(&self.head), theirs, Residency::Stub).await,
            None => link.put_tombstone(&self.key, &self.head, &Bytes::new()).await,
        }
    }
}

/// Whether an import counts a record. An evicted upload has no data to lose, but its absence shows that a backup is lost.
pub(super) fn can_be_lost(link: &Link, head: &Head) -> bool {
    link.mark_of(head)
        .is_some_and(|mark| mark.residency == Residency::Clean || has_pair(head, UPLOADED))
}

/// A read follows the remote at once, unless that would erase the evidence of a loss in bulk.
async fn admit_loss_of_stub(link: &Link, is_missing: bool) -> Result<(), Failure> {
    let (health, now_ms) = (Health::read(link).await?, link.coordinator().wall_ms());
    let is_bulk = is_missing && (health.recently_dropped(now_ms) + 1 >= BULK_OBJECTS || link.is_remote_empty().await?);
    if is_bulk || health.is_wary || !health.hold.is_empty() {
        let text = format!(
            "the object was evicted, and the remote has lost it. Restore it there, delete the key, or run 'openlake remote sync {} --force'",
            link.name
        );
        return Err(Failure::new(Cause::Rejected, text));
    }
    Ok(Health::update(link, &|health| health.add_dropped(is_missing.into(), now_ms)).await?)
}

/// It begins again after a lost race, which must not leave the key without a record.
pub(super) async fn refresh(link: &Link, key: &Bytes, occasion: Occasion) -> Result<Refreshed, Failure> {
    for _ in 0..RACES {
        match Box::pin(try_refresh(link, key, occasion)).await {
            Err(failure) if failure.cause == Cause::Superseded => {}
            refreshed => return refreshed,
        }
    }
    let text = format!("the remote's responses for {} contradict each other", String::from_utf8_lossy(key));
    Err(Failure::new(Cause::Unavailable, text))
}

async fn try_refresh(link: &Link, key: &Bytes, occasion: Occasion) -> Result<Refreshed, Failure> {
    let found = link.current(key).await?;
    let Ok(name) = link.settings.remote_key(key) else {
        return Ok(Refreshed::Absent);
    };
    if found.as_ref().is_some_and(|head| link.is_pending(head)) {
        return Ok(Refreshed::Followed);
    }
    let remote = link.remote().await?;
    let theirs = look(link, &*remote, name).await?;
    let Some(head) = found.as_ref().filter(|head| head.kind == Kind::Data) else {
        let Some(theirs) = theirs else { return Ok(Refreshed::Absent) };
        link.put_stub_of(key, found.as_ref(), &theirs, Residency::Stub).await?;
        return Ok(Refreshed::Followed);
    };
    let has_data = link.mark_of(head).is_some_and(|mark| mark.residency == Residency::Clean);
    if let Some(theirs) = &theirs {
        if has_bytes_of(head, theirs) || is_duplicate_upload(link, &*remote, key, head, theirs).await? {
            let listed_ms = if let Occasion::Import { listed_ms } = occasion {
                listed_ms
            } else {
                0
            };
            return follow_attributes(link, key, head, theirs, listed_ms)
                .await
                .map(|()| Refreshed::Followed);
        }
        if is_cut_upload(link, head, theirs) {
            return link.set_damaged(key, head, true).await.map(|()| Refreshed::Followed);
        }
        if has_data && is_late_upload(link, key, head, theirs).await? {
            return link.upload_again(key, head).await.map(|()| Refreshed::Followed);
        }
    }
    let is_loss = has_data || occasion != Occasion::Read && can_be_lost(link, head);
    if !is_loss && can_be_lost(link, head) {
        admit_loss_of_stub(link, theirs.is_none()).await?;
    }
    let (key, head) = (key.clone(), head.clone());
    let loss = Loss { key, head, theirs };
    if !is_loss {
        return loss.accept(link).await.map(|()| Refreshed::Followed);
    }
    // The remote may have answered with a client's later write.
    match link
        .current(&loss.key)
        .await?
        .is_some_and(|current| current.origin == loss.head.origin)
    {
        true => Ok(Refreshed::Loss(Box::new(loss))),
        false => Err(Failure::superseded()),
    }
}

/// For an object whose bytes the remote has. Its headers, its time or even its ETag may be new.
pub(super) async fn follow_attributes(link: &Link, key: &Bytes, head: &Head, theirs: &RemoteObject, listed_ms: u64) -> Result<(), Failure> {
    let Some(mark) = link.mark_of(head) else { return Ok(()) };
    let modified_ms = listed_ms.max(theirs.last_modified_ms);
    let is_modified = modified_ms > seen_ms(head) || mark.etag != theirs.etag;
    if !is_modified && mark.residency != Residency::Listed {
        return Ok(());
    }
    let is_unmarked_upload = is_of_unknown_source(head) && Stamp::of(theirs).is_some_and(|stamp| stamp.link == link.view.id);
    let change = |metadata: &Bytes| {
        let metadata = seen_at(
            &with_pairs(metadata, is_unmarked_upload.then_some((UPLOADED, ""))),
            modified_ms.max(seen_ms(head)),
        );
        match mark.residency != Residency::Listed && has_headers_of(head, theirs) {
            true => metadata,
            false => with_headers(&metadata, theirs),
        }
    };
    let clean = |metadata: &Bytes| link.marked(&change(metadata), Residency::Clean, &theirs.etag);
    match mark.residency {
        Residency::Clean => link.rewrite(key, head, clean).await,
        Residency::Stub | Residency::Listed => link.put_stub(key, head, &change(&head.metadata), &theirs.etag).await,
    }
}
