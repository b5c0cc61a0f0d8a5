//! Asks the remote about one key, and compares its answer with a record.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::position::Position;
use crate::link::records::PAGE;
use crate::link::stamp::travels;
use crate::metadata::link_mark::{LinkMark, Residency, parse_etag, seen_ms};
use crate::metadata::{pairs_of, value_of};
use openlake_checksum::hex;
use openlake_drive::{Head, LINK_MARK};
use openlake_remote::{RemoteBucket, RemoteObject};
use std::collections::BTreeMap;

const ATTEMPTS: u32 = 3;
/// So many sorted keys show that the remote does not list a key later than it should.
const MAX_SEARCHED_KEYS: usize = 3 * PAGE;

/// `None`: the remote has no such key. The listing decides that: a HEAD gets the same 404 if the bucket is missing, and some stores refuse
/// it for a key that is absent or that they cannot name.
pub(super) async fn look(link: &Link, remote: &dyn RemoteBucket, name: &str) -> Result<Option<RemoteObject>, Failure> {
    let mut problem = "the remote lists the key, but answers a HEAD with 404";
    for attempt in 0..ATTEMPTS {
        match link.context.retrying(async || link.counted(remote.head(name)).await).await {
            Err(failure) if failure.cause == Cause::Rejected && is_listed(link, remote, name).await? => return Err(failure),
            Err(failure) if failure.cause == Cause::Rejected => return Ok(None),
            // Clients ask for the names of large folders all the time, and the 404 has said most of it.
            Err(failure) if failure.cause == Cause::Superseded => match listed_among_first(link, remote, name, 1).await?.is_some() {
                false => return Ok(None),
                // It may have been written meanwhile.
                true => link.context.back_off(attempt).await,
            },
            // A web server gives its maintenance page, of any type, an ETag of another form than S3's.
            Ok(theirs) if !has_form_of_s3(&theirs.etag) && !is_listed_as(link, remote, name, &theirs).await? => {
                problem = "the remote answers a HEAD with an object that it does not list";
                link.context.back_off(attempt).await;
            }
            found => return found.map(Some),
        }
    }
    Err(Failure::new(Cause::Rejected, problem))
}

fn has_form_of_s3(etag: &str) -> bool {
    etag.to_ascii_lowercase().starts_with(&hex(&parse_etag(etag).0))
}

async fn is_listed_as(link: &Link, remote: &dyn RemoteBucket, name: &str, theirs: &RemoteObject) -> Result<bool, Failure> {
    // Some gateways list other ETags than they serve.
    let listed = listed_among_first(link, remote, name, PAGE).await?;
    Ok(listed.is_some_and(|listed| listed.etag == theirs.etag || listed.size == theirs.size))
}

/// Whether a listing of the whole link has a key. MinIO hides keys there that a listing of their own folder has.
pub(super) async fn is_listed_in_link(link: &Link, remote: &dyn RemoteBucket, name: &str) -> Result<bool, Failure> {
    let before = &name[..name.char_indices().last().map_or(0, |(at, _)| at)];
    let (mut position, mut listed) = (Position::after_key(before.to_owned()), 0);
    loop {
        let page = position.list(link, remote, "").await?;
        let keys = page.objects.iter().map(|listed| &*listed.key);
        // In an order of the remote's own, the key can be on any page.
        if !std::iter::once(&*position.after).chain(keys.clone()).is_sorted() || keys.clone().any(|key| key == name) {
            return Ok(true);
        }
        let Some(last) = keys.max().filter(|_| page.is_truncated) else {
            return Ok(false);
        };
        listed += page.objects.len();
        if listed >= MAX_SEARCHED_KEYS {
            return Ok(last < name);
        }
        position = position.after_page(last, page.token.clone())?;
    }
}

pub(super) async fn is_listed(link: &Link, remote: &dyn RemoteBucket, name: &str) -> Result<bool, Failure> {
    Ok(listed_among_first(link, remote, name, PAGE).await?.is_some())
}

/// Of the keys that begin with it. In byte order, it is the first.
async fn listed_among_first(link: &Link, remote: &dyn RemoteBucket, name: &str, limit: usize) -> Result<Option<RemoteObject>, Failure> {
    let page = link
        .context
        .retrying(async || link.counted(remote.list(name, "", limit)).await)
        .await;
    let found = page
        .map_err(Failure::of_remote)?
        .objects
        .into_iter()
        .find(|listed| listed.key == name);
    Ok(found.map(|listed| listed.object))
}

/// Whether the remote's object has a record's bytes: by the ETag that the remote gave them, for any link, or by the record's own.
pub(super) fn has_bytes_of(head: &Head, theirs: &RemoteObject) -> bool {
    let mark = value_of(&head.metadata, LINK_MARK).and_then(LinkMark::parse);
    head.size == theirs.size
        && (mark.is_some_and(|mark| mark.etag == theirs.etag) || parse_etag(&theirs.etag) == (head.etag, head.etag_parts))
}

/// Whether the remote's object is a record's own upload, but with another size. That is damage, and no change to follow.
pub(super) fn is_cut_upload(link: &Link, head: &Head, theirs: &RemoteObject) -> bool {
    let is_own = |mark: LinkMark<'_>| mark.residency == Residency::Clean && mark.etag == theirs.etag;
    head.size != theirs.size && link.view.mode.uploads() && link.mark_of(head).is_some_and(is_own)
}

/// Whether a listing shows that nothing has happened to the remote's object. A copy onto itself changes only its time.
pub(super) fn is_untouched(link: &Link, head: &Head, listed: &RemoteObject) -> bool {
    link.mark_of(head).is_some_and(|mark| mark.etag == listed.etag) && head.size == listed.size && listed.last_modified_ms <= seen_ms(head)
}

pub(super) fn has_headers_of(head: &Head, theirs: &RemoteObject) -> bool {
    fn significant<'text>(pairs: impl Iterator<Item = (&'text str, &'text str)>) -> BTreeMap<&'text str, &'text str> {
        // Stores give an object without a type one of these.
        let is_default =
            |name: &str, value: &str| name == "content-type" && matches!(value, "binary/octet-stream" | "application/octet-stream");
        let pairs = pairs.map(|(name, value)| (name, value.trim()));
        pairs
            .filter(|(name, value)| travels(name) && !value.is_empty() && !is_default(name, value))
            .collect()
    }
    significant(pairs_of(&head.metadata)) == significant(theirs.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())))
}
