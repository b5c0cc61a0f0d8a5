//! Checks that the remote has stored what it was sent. A gateway may drop Content-MD5, or a part of a completion.

use crate::link::coordination::context::Link;
use crate::link::coordination::node::Count;
use crate::link::decision::compare::{Comparison, Ours};
use crate::link::record::failure::{Cause, Failure};
use bytes::Bytes;
use openlake_checksum::hex;
use openlake_checksum::md5::Md5;
use openlake_drive::Head;
use openlake_remote::parse_etag;
use std::ops::Range;

/// The bytes of one request, and the remote's answer.
pub(crate) struct Receipt<'text> {
    pub range: Range<u64>,
    /// In hex.
    pub md5: &'text str,
    pub etag: &'text str,
}

impl Receipt<'_> {
    fn agrees(&self) -> bool {
        self.etag.eq_ignore_ascii_case(self.md5)
    }
    /// The ETags of encrypted objects, and all of some stores, also do so.
    fn contradicts(&self) -> bool {
        !self.agrees() && self.etag.len() == self.md5.len() && self.etag.bytes().all(|byte| byte.is_ascii_hexdigit())
    }
}

fn altered() -> Failure {
    let text = "the remote has stored other bytes than it was sent. Check the proxies in front of it";
    Failure::new(Cause::Rejected, text)
}

/// Before the completion of an upload, which would replace the remote's previous version.
pub(crate) fn check_parts(receipts: &[Receipt<'_>]) -> Result<(), Failure> {
    match receipts.iter().any(Receipt::agrees) && receipts.iter().any(Receipt::contradicts) {
        true => Err(altered()),
        false => Ok(()),
    }
}

/// After a failure the version is pending, even if another node has uploaded it meanwhile: this upload may have replaced that one
/// (linked-buckets.md, "Late requests").
pub(crate) async fn check_stored(
    link: &Link,
    (key, head): (&Bytes, &Head),
    etag: &str,
    receipt: Option<&Receipt<'_>>,
) -> Result<(), Failure> {
    let checked = compare_stored(link, (key, head), etag, receipt).await;
    if checked.is_err() {
        // The check's failure is the one to report. If this fails too, the next verification finds the damage.
        let _ = Box::pin(undo_clean_mark(link, key, head)).await;
    }
    checked
}

async fn undo_clean_mark(link: &Link, key: &Bytes, sent: &Head) -> Result<(), Failure> {
    match link.current(key).await? {
        Some(current) if !link.is_pending(&current) => link.upload_again(key, sent).await,
        _ => Ok(()),
    }
}

/// Unless an MD5 vouches for the whole object, asks for its size, and downloads the bytes of a receipt that contradicts them.
async fn compare_stored(link: &Link, (key, head): (&[u8], &Head), etag: &str, receipt: Option<&Receipt<'_>>) -> Result<(), Failure> {
    let (name, size) = (link.settings.remote_key(key)?, head.size);
    if receipt.is_some_and(|receipt| receipt.agrees() && receipt.range == (0..size)) {
        return Ok(());
    }
    let remote = link.remote().await?;
    let is_altered = async || {
        let theirs = link.counted(remote.head(name)).await?;
        let sent = Ours {
            size,
            given_etag: Some(parse_etag(etag)),
            own_etag: None,
            has_data: true,
            ..Ours::default()
        };
        // Nothing says whether the ETags of parts are MD5s.
        let doubted = receipt.filter(|receipt| receipt.contradicts() && (theirs.has_md5_etag || receipt.range != (0..size)));
        let receipt = match (link.compare(&sent, Some(&theirs)), doubted) {
            (Comparison::Same | Comparison::Touched, Some(receipt)) => receipt,
            (comparison, _) => return Ok(comparison == Comparison::Damaged),
        };
        let range = Some(receipt.range.clone()).filter(|range| *range != (0..size));
        let (mut download, mut md5) = (link.counted(remote.get(name, etag, range)).await?, Md5::new());
        while let Some(piece) = download.content.next().await? {
            link.counters.add(Count::DownloadedBytes, piece.len() as u64);
            md5.update(&piece);
        }
        Ok(hex(&md5.finish()) != receipt.md5)
    };
    match link.context.retrying(is_altered).await {
        Ok(true) => Err(altered()),
        Err(failure) if failure.is_transient() => Err(failure),
        // A backup may lack the permission to read, or go to an archive tier. Eviction and imports do not rely on this check.
        _ => Ok(()),
    }
}
