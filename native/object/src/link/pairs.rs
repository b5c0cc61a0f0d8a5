//! Joins a page of the bucket's listing with the remote's.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::faults::Skipped;
use crate::link::records::PAGE;
use bytes::Bytes;
use openlake_drive::Head;
use openlake_remote::{RemoteBucket, RemoteObject};
use std::collections::BTreeMap;

/// Bounds the memory for the local keys that one page of a remote with its own order spans.
const MAX_ROWS: usize = 100 * PAGE;

/// Listings are no snapshots, so a difference between them proves nothing.
#[derive(Default)]
pub(super) struct Pair {
    pub ours: Option<Head>,
    pub theirs: Option<RemoteObject>,
}

pub(super) struct Pairs {
    pub keys: BTreeMap<Bytes, Pair>,
    /// The key after which the next page begins; `None`: this is the last.
    pub end: Option<String>,
}

pub(super) async fn pairs(
    link: &Link,
    remote: &dyn RemoteBucket,
    prefix: &str,
    after: &str,
    skipped: &Skipped<'_>,
) -> Result<Pairs, Failure> {
    let mut ours = link.page(prefix, after).await?;
    let list = async || link.counted(remote.list(prefix, after, PAGE)).await;
    let theirs = link.context.retrying(list).await.map_err(Failure::of_remote)?;
    let their_end = theirs.objects.last().filter(|_| theirs.is_truncated).map(|last| last.key.clone());
    let is_sorted = std::iter::once(after)
        .chain(theirs.objects.iter().map(|listed| &*listed.key))
        .is_sorted();
    // A remote that has an order of its own can only continue after its own last key, so its whole page counts, and all local
    // keys up to that one.
    let mut unknown = Vec::from_iter(ours.unknown.take());
    while let Some(reached) = ours.end.as_ref().filter(|end| !is_sorted && Some(*end) < their_end.as_ref()) {
        if ours.rows.len() > MAX_ROWS {
            let text = "the order of the remote's listing is too far from that of S3 for a comparison";
            return Err(Failure::new(Cause::Denied, text));
        }
        let more = link.page(prefix, reached).await?;
        ours.rows.extend(more.rows);
        unknown.extend(more.unknown);
        ours.end = more.end;
    }
    let end = match is_sorted {
        true => ours.end.into_iter().chain(their_end).min(),
        false => their_end.or(ours.end),
    };
    let is_within = |key: &[u8]| end.as_ref().is_none_or(|end| key <= end.as_bytes());
    let mut keys: BTreeMap<Bytes, Pair> = BTreeMap::new();
    for listed in theirs
        .objects
        .into_iter()
        .filter(|listed| !is_sorted || is_within(listed.key.as_bytes()))
    {
        keys.entry(listed.key.into()).or_default().theirs = Some(listed.object);
    }
    for (key, head) in ours.rows {
        if is_within(&key) || keys.contains_key(&key) {
            keys.entry(key).or_default().ours = Some(head);
        }
    }
    for (key, error) in unknown {
        keys.remove(&key);
        skipped.note_unknown(Some((key, error)));
    }
    Ok(Pairs { keys, end })
}
