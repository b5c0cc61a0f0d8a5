//! Asks the remote about the key of a record, and compares the two.

use crate::error::StoreError;
use crate::link::coordination::context::{Context, Link};
use crate::link::coordination::faults::known_fault;
use crate::link::decision::compare::Comparison;
use crate::link::decision::table::{Action, Contents, Purpose};
use crate::link::inspection::read_back::{STEP_BYTES, compare_bytes};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::Health;
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{LinkMark, Residency};
use crate::metadata::value_of;
use crate::set::bucket_view::BucketView;
use bytes::Bytes;
use openlake_checksum::stable_hash;
use openlake_drive::{Head, Kind, LINK_MARK};
use openlake_remote::{RemoteBucket, RemoteObject, Stamp};
use std::rc::Rc;

pub(crate) type Examined = (Comparison, Option<RemoteObject>);

/// For a record that is not pending. `listed_ms`: the time that a listing shows for its key, which is more exact than a HEAD's, or 0.
pub(crate) async fn examine(
    link: &Link,
    remote: &dyn RemoteBucket,
    (key, head): (&Bytes, &Head),
    listed_ms: u64,
) -> Result<Examined, Failure> {
    let mut ours = link.ours(key, head);
    let Some(mut theirs) = link.observe(remote, key).await? else {
        return Ok((link.compare(&ours, None), None));
    };
    theirs.last_modified_ms = theirs.last_modified_ms.max(listed_ms);
    let mut comparison = link.compare(&ours, Some(&theirs));
    if !matches!(comparison, Comparison::Older | Comparison::Newer) {
        return Ok((comparison, Some(theirs)));
    }
    if Stamp::of(&theirs).is_some_and(|stamp| stamp.link == link.view.id) {
        let doubted = Health::read(link).await?.doubted;
        ours.was_in_doubt = doubted.iter().any(|known| known.key_hash == stable_hash(0, key));
        comparison = link.compare(&ours, Some(&theirs));
    }
    // An upload that takes effect twice gets two ETags with SSE-KMS, and so can a copy to a new endpoint. The bytes decide.
    let may_be_equal = theirs.last_modified_ms < link.binding.moved_ms || ours.was_in_doubt && link.is_upload_of(head, &theirs);
    if may_be_equal && ours.has_data && head.size == theirs.size && head.size <= STEP_BYTES {
        let metadata = link.marked(&head.metadata, Residency::Clean, &theirs.etag);
        let adopted = Head { metadata, ..head.clone() };
        match Box::pin(compare_bytes(link, remote, (key, &adopted), 0..head.size, true)).await {
            Ok(()) => comparison = Comparison::Touched,
            // A local object that cannot be read must not block the comparison.
            Err(failure) if failure.is_transient() && failure.cause != Cause::Local => return Err(failure),
            Err(_) => {}
        }
    }
    Ok((comparison, Some(theirs)))
}

/// What becomes of a pending version. One from before the link, or before its endpoint changed, must not replace a newer object.
pub(crate) async fn before_upload(
    link: &Link,
    remote: &dyn RemoteBucket,
    key: &[u8],
    head: &Head,
) -> Result<(Action, Option<RemoteObject>), Failure> {
    let (before_ms, name) = (link.binding.compare_before_ms, &link.name);
    // A fetched object has the remote's time, which may be ahead.
    let is_earlier = match value_of(&head.metadata, LINK_MARK).and_then(LinkMark::parse) {
        Some(mark) => mark.link != link.repair_id() && before_ms > 0,
        None => last_modified_ms(head) <= before_ms,
    };
    if !is_earlier || head.kind != Kind::Data && !link.view.mirrors_deletes || link.settings.remote_key(key).is_err() {
        return Ok((Action::Upload, None));
    }
    let remedy = format!("Allow s3:GetObject and s3:ListBucket, or run 'openlake remote link {name} --force'");
    let theirs = match link.observe(remote, key).await {
        Err(failure) if failure.cause == Cause::Rejected => {
            let text = format!("the remote may have a newer object ({}). {remedy}", failure.text);
            return Err(Failure::new(Cause::Rejected, text));
        }
        theirs => theirs?,
    };
    let comparison = link.compare(&link.ours(key, head), theirs.as_ref());
    Ok((link.case(head, Contents::Unknown).action(Purpose::FirstUpload, comparison), theirs))
}

/// Tells lifecycle rules whether they may remove an object only here. It asks for no proof of the bytes, which may be archived.
/// An error: the remote cannot be asked about any key.
pub(crate) async fn is_backed_up(context: Rc<Context>, bucket: BucketView, key: Bytes) -> Result<bool, StoreError> {
    let link = context.link_of(bucket).await?;
    let Some(head) = link.current(&key).await?.filter(|head| !link.is_pending(head)) else {
        return Ok(false);
    };
    let remote = link.remote().await?;
    let ask = async {
        let (comparison, theirs) = examine(&link, &*remote, (&key, &head), 0).await?;
        // A restore misses a key that is not listed. That takes a page to find out, so only once a verification has met one.
        let may_be_unlisted = theirs.is_some() && Health::read(&link).await?.found.others > 0;
        let proceeds = link.case(&head, Contents::Unknown).action(Purpose::ExpireLocally, comparison) == Action::Proceed;
        Ok::<_, Failure>(proceeds && (!may_be_unlisted || link.is_in_listing(&*remote, &key).await?))
    };
    match ask.await {
        Ok(proceeds) => Ok(proceeds && known_fault(&link, &key, &head).await.is_none()),
        Err(failure) if matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => Ok(link.probe().await.map(|()| false)?),
        Err(failure) => Err(failure.into()),
    }
}
