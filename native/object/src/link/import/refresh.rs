//! Brings the record of one key in line with the remote. The record is read before the remote is asked, and replaced only if it is unchanged.

use crate::link::coordination::context::Link;
use crate::link::coordination::records::{has_pair, with_headers};
use crate::link::decision::compare::{Comparison, lacks_any};
use crate::link::decision::table::{Action, Case, Contents, Origin, Purpose};
use crate::link::inspection::examine::examine;
use crate::link::record::failure::{Cause, Failure};
use crate::metadata::link_mark::{
    DAMAGED, LinkMark, Residency, UPLOADED, fetched_after, is_of_unknown_source, is_stub, lacks_headers, seen_at, seen_ms,
};
use crate::metadata::with_pairs;
use bytes::Bytes;
use openlake_drive::{Head, Kind};
use openlake_remote::{RemoteBucket, RemoteObject};
use std::time::Duration;

const RACES: u32 = 4;
/// How long a 404 of the remote is believed. It counts only while the key has no object here.
pub(crate) const ABSENT_FOR: Duration = Duration::from_secs(10);

/// Who asks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    Read,
    Import {
        /// The time that the listing shows for the key, or 0.
        listed_ms: u64,
        contents: Contents,
    },
}

pub(crate) enum Refreshed {
    /// Neither side has the key.
    Absent,
    Followed,
    /// Nothing was changed.
    Loss(Box<Loss>),
}

/// A change at the remote that would cost a guarded object. Only a forced import follows it.
pub(crate) struct Loss {
    pub key: Bytes,
    pub head: Head,
    /// `None`: the remote lacks the key.
    pub theirs: Option<RemoteObject>,
    pub comparison: Comparison,
    pub case: Case,
}

impl Loss {
    pub async fn accept(&self, link: &Link) -> Result<(), Failure> {
        match &self.theirs {
            Some(theirs) => link.put_stub_of(&self.key, Some(&self.head), theirs, Residency::Stub).await,
            None => link.put_tombstone(&self.key, &self.head, &Bytes::new()).await,
        }
    }
}

fn lost_after_eviction(link: &Link, loss: &Loss) -> Failure {
    let fate = if loss.theirs.is_some() { "replaced" } else { "lost" };
    let text = format!(
        "the object was evicted, and the remote has {fate} it. Restore it there, or accept that with 'openlake remote sync {} --force'",
        link.name
    );
    Failure::new(Cause::Rejected, text)
}

/// It begins again after a lost race, which must not leave the key without a record.
pub(crate) async fn refresh(link: &Link, key: &Bytes, occasion: Occasion) -> Result<Refreshed, Failure> {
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
    if link.settings.remote_key(key).is_err() {
        return Ok(Refreshed::Absent);
    }
    if found.as_ref().is_some_and(|head| link.is_pending(head)) {
        return Ok(Refreshed::Followed);
    }
    let remote = link.remote().await?;
    let Some(head) = found.as_ref().filter(|head| head.kind == Kind::Data) else {
        let Some(theirs) = link.observe(&*remote, key).await? else {
            return Ok(Refreshed::Absent);
        };
        link.put_stub_of(key, found.as_ref(), &theirs, Residency::Stub).await?;
        return Ok(Refreshed::Followed);
    };
    let (purpose, listed_ms, contents) = match occasion {
        Occasion::Import { listed_ms, contents } => (Purpose::Import, listed_ms, contents),
        Occasion::Read => (Purpose::Read, 0, Contents::Unknown),
    };
    let (comparison, theirs) = examine(link, &*remote, (key, head), listed_ms).await?;
    let contents = match contents {
        _ if theirs.is_some() => Contents::Objects,
        Contents::Unknown if link.case(head, contents).is_guarded() => link.contents().await?,
        known => known,
    };
    let loss = Loss {
        key: key.clone(),
        head: head.clone(),
        theirs,
        comparison,
        case: link.case(head, contents),
    };
    match (loss.case.action(purpose, comparison), &loss.theirs) {
        (Action::Adopt, Some(theirs)) => {
            adopt(link, key, head, theirs).await?;
            note_verified(link, &*remote, (key, head), theirs).await;
        }
        (Action::MarkDamaged, _) => link.set_flag((key, head), DAMAGED, true).await?,
        (Action::Upload, _) => link.upload_again(key, head).await?,
        (Action::Follow, _) => loss.accept(link).await?,
        (Action::Hold, _) if purpose == Purpose::Read => return Err(lost_after_eviction(link, &loss)),
        _ if link.current(key).await?.is_some_and(|current| current.origin == head.origin) => return Ok(Refreshed::Loss(Box::new(loss))),
        // The remote may have answered with a client's later write.
        _ => return Err(Failure::superseded()),
    }
    Ok(Refreshed::Followed)
}

/// Ends the precaution for a copy from a former endpoint, if the link's own store serves its bytes as `theirs`. After a failure, the copy
/// stays guarded until the next comparison.
pub(crate) async fn note_verified(link: &Link, remote: &dyn RemoteBucket, (key, head): (&Bytes, &Head), theirs: &RemoteObject) {
    let is_served = !theirs.is_archived && !has_pair(head, DAMAGED) && link.check_endpoint(remote).is_ok();
    if is_served && link.origin(head) == Origin::FormerEndpoint {
        let verified = |metadata: &Bytes| fetched_after(metadata, link.binding.moved_ms);
        let _ = Box::pin(link.rewrite(key, head, verified)).await;
    }
}

/// For an object whose bytes the remote has. Its headers, its time or even its ETag may be new.
pub(crate) async fn adopt(link: &Link, key: &Bytes, head: &Head, theirs: &RemoteObject) -> Result<(), Failure> {
    let is_due = |mark: &LinkMark<'_>| lacks_headers(head) || theirs.last_modified_ms > seen_ms(head) || mark.etag != theirs.etag;
    if link.mark_of(head).filter(is_due).is_none() {
        return Ok(());
    }
    let (ours, is_unknown) = (link.ours(key, head), is_of_unknown_source(head) && !lacks_headers(head));
    let described = link.theirs(&ours, theirs);
    let differs = lacks_any(&ours.headers, &described.headers) || lacks_any(&described.headers, &ours.headers);
    let change = |metadata: &Bytes| {
        let seen = seen_at(metadata, theirs.last_modified_ms.max(seen_ms(head)));
        let metadata = match described.own_stamp_ms {
            Some(_) if is_unknown => with_pairs(&seen, [(UPLOADED, "")]),
            // Not every upload has a stamp. The new record's own time takes the place of that one.
            None if is_unknown => metadata.clone(),
            _ => seen,
        };
        if lacks_headers(head) || differs && link.view.mode.imports() {
            with_headers(&metadata, theirs)
        } else {
            metadata
        }
    };
    if is_stub(head) {
        let metadata = change(&head.metadata);
        return link.put_stub(Residency::Stub, key, head, &metadata, &theirs.etag).await;
    }
    let clean = |metadata: &Bytes| link.marked(&change(metadata), Residency::Clean, &theirs.etag);
    link.rewrite(key, head, clean).await
}
