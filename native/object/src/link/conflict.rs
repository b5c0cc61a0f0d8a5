//! Protects the remote's objects from versions that were written before the link, or before its endpoint changed.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::look::{has_bytes_of, has_headers_of, is_listed, look};
use crate::link::records::has_pair;
use crate::link::stamp::Stamp;
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{DAMAGED, LinkMark};
use crate::metadata::value_of;
use openlake_drive::{Head, Kind, LINK_MARK};
use openlake_remote::{RemoteBucket, RemoteObject};

/// What the remote has in the place of a pending version.
pub(super) enum Rival {
    /// Nothing, something older, or a damaged copy.
    None,
    Equal(RemoteObject),
    Newer(RemoteObject),
}

pub(super) async fn rival_of(link: &Link, remote: &dyn RemoteBucket, key: &[u8], head: &Head) -> Result<Rival, Failure> {
    let (before_ms, ours_ms) = (link.binding.compare_before_ms, last_modified_ms(head));
    let old_mark = value_of(&head.metadata, LINK_MARK).and_then(LinkMark::parse);
    // A fetched object has the remote's time, which may be ahead.
    let is_older = match old_mark {
        Some(mark) => mark.link != link.repair_id() && before_ms > 0,
        None => ours_ms <= before_ms,
    };
    let is_sent = head.kind == Kind::Data || link.view.mirrors_deletes;
    let Some(name) = link.settings.remote_key(key).ok().filter(|_| is_older && is_sent) else {
        return Ok(Rival::None);
    };
    let theirs = match link.context.retrying(async || link.counted(remote.head(name)).await).await {
        // A proxy without a route answers so too, and may have one again for the upload.
        Err(failure) if failure.cause == Cause::Superseded && !is_listed(link, remote, name).await? => None,
        Err(failure) if failure.cause == Cause::Superseded => look(link, remote, name).await?,
        Err(failure) if failure.cause == Cause::Rejected => look(link, remote, name).await.map_err(|failure| unknown(link, failure))?,
        found => Some(found?),
    };
    let Some(theirs) = theirs else { return Ok(Rival::None) };
    if head.kind == Kind::Data && has_bytes_of(head, &theirs) && has_headers_of(head, &theirs) {
        return Ok(if has_pair(head, DAMAGED) {
            Rival::None
        } else {
            Rival::Equal(theirs)
        });
    }
    let ours_second_ms = ours_ms / 1000 * 1000;
    let is_newer = match Stamp::of(&theirs) {
        // A new endpoint may be a copy of the old one, where others have rewritten objects with their stamps.
        Some(stamp) if stamp.link == link.view.id && (before_ms <= link.view.made_ms() || stamp.fits(&theirs)) => false,
        // A remote has had this version, so someone may have restored another, whatever its time.
        _ if old_mark.is_some_and(|mark| !mark.etag.is_empty()) => true,
        // The remote's time has whole seconds. A copy keeps the stamp, so that only decides within one.
        Some(stamp) if stamp.fits(&theirs) && theirs.last_modified_ms == ours_second_ms => stamp.time_ms > ours_ms,
        _ => theirs.last_modified_ms >= ours_second_ms,
    };
    Ok(if is_newer { Rival::Newer(theirs) } else { Rival::None })
}

fn unknown(link: &Link, failure: Failure) -> Failure {
    if !matches!(failure.cause, Cause::Rejected | Cause::Denied) {
        return failure;
    }
    let text = format!(
        "the remote may have a newer object ({}). Allow s3:GetObject and s3:ListBucket, or run 'openlake remote link {} --force'",
        failure.text, link.name
    );
    Failure::new(Cause::Rejected, text)
}

/// Why a version with a newer rival is not sent.
pub(super) fn refusal(link: &Link) -> Failure {
    let name = &link.name;
    let keep = match link.view.mode.imports() {
        true => format!("'openlake remote sync {name} --force' to take the remote's"),
        false => "copy the remote's object into the bucket".to_owned(),
    };
    let text = format!(
        "the remote has an object with another ETag or other headers, which is newer or was restored. Run 'openlake remote link {name} --force' to overwrite it, or {keep}"
    );
    Failure::new(Cause::Rejected, text)
}
