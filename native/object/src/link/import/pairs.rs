//! Joins a page of the bucket's listing with the remote's.

use crate::link::coordination::context::Link;
use crate::link::coordination::faults::Skipped;
use crate::link::decision::table::Contents;
use crate::link::import::position::Position;
use crate::link::record::failure::Failure;
use bytes::Bytes;
use openlake_drive::Head;
use openlake_remote::{RemoteBucket, RemoteObject};
use std::collections::BTreeMap;

/// Listings are no snapshots, and the remote may have another order, so a difference between them proves nothing.
#[derive(Default)]
pub(crate) struct Pair {
    pub ours: Option<Head>,
    pub theirs: Option<RemoteObject>,
}

pub(crate) struct Pairs {
    pub keys: BTreeMap<Bytes, Pair>,
    pub start: Position,
    pub contents: Contents,
    /// The text of the next position; `None`: this is the last page.
    pub end: Option<String>,
}

/// `after`: the text of a position.
pub(crate) async fn pairs(
    link: &Link,
    remote: &dyn RemoteBucket,
    prefix: &str,
    after: &str,
    skipped: &Skipped<'_>,
) -> Result<Pairs, Failure> {
    let mut start = Position::parse(after);
    let mut ours = link.page(prefix, &start.after).await?;
    let theirs = start.list(link, remote, prefix).await?;
    let contents = match (theirs.objects.is_empty(), ours.rows.is_empty()) {
        (false, _) => Contents::Objects,
        (true, false) => link.contents().await?,
        (true, true) => Contents::Unknown,
    };
    let their_keys = theirs.objects.iter().map(|listed| &listed.key);
    let their_end = their_keys.clone().max().filter(|_| theirs.is_truncated).cloned();
    start.is_unsorted |= !std::iter::once(start.page_after())
        .chain(their_keys.map(String::as_str))
        .is_sorted();
    let is_before_their_end = |key: &String| their_end.as_ref().is_none_or(|end| key < end);
    let mut unknown = Vec::from_iter(ours.unknown.take());
    // Otherwise a few more local keys would cost a second request for the remote's page.
    if let Some(reached) = ours.end.as_ref().filter(|end| their_end.is_some() && is_before_their_end(end)) {
        let more = link.page(prefix, reached).await?;
        ours.rows.extend(more.rows);
        unknown.extend(more.unknown);
        ours.end = more.end;
    }
    let mut cut = ours.end.filter(is_before_their_end);
    let is_within = |key: &[u8]| cut.as_ref().or(their_end.as_ref()).is_none_or(|end| key <= end.as_bytes());
    let (mut keys, mut late) = (BTreeMap::<Bytes, Pair>::new(), BTreeMap::new());
    for listed in theirs.objects {
        let into = match &*listed.key {
            key if key < start.page_after() => &mut late,
            key if key > &*start.after && is_within(key.as_bytes()) => &mut keys,
            _ => continue,
        };
        into.entry(listed.key.into()).or_default().theirs = Some(listed.object);
    }
    for (key, head) in ours.rows.into_iter().filter(|(key, _)| is_within(key)) {
        keys.entry(key).or_default().ours = Some(head);
    }
    for (key, error) in unknown.into_iter().filter(|(key, _)| is_within(key)) {
        keys.remove(&key);
        skipped.note_unknown(Some((key, error)));
    }
    // The keys that the remote lists too late come last and alone, so that a caller who stops within a page sees them once.
    if cut.is_none() && !late.is_empty() {
        match keys.last_key_value() {
            Some((last, _)) => cut = Some(String::from_utf8_lossy(last).into_owned()),
            None => keys = late,
        }
    }
    let end = match (cut, their_end) {
        (Some(key), _) => Some(start.within_page(&key)),
        (None, Some(last)) => Some(start.after_page(&last, theirs.token)?),
        (None, None) => None,
    };
    let end = end.as_ref().map(Position::text);
    Ok(Pairs {
        keys,
        start,
        contents,
        end,
    })
}
