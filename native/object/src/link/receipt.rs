//! Compares the ETag of an upload with the MD5 that was sent, because a gateway may drop Content-MD5.

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::node::Count;
use openlake_checksum::hex;
use openlake_checksum::md5::Md5;
use std::ops::Range;

/// The bytes of one request, and the remote's answer.
pub(super) struct Receipt<'text> {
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
pub(super) fn check_parts(receipts: &[Receipt<'_>]) -> Result<(), Failure> {
    match receipts.iter().any(Receipt::agrees) && receipts.iter().any(Receipt::contradicts) {
        true => Err(altered()),
        false => Ok(()),
    }
}

/// Downloads the bytes of a receipt that contradicts them. If they are right, the remote's ETags say nothing until one agrees again.
pub(super) async fn check_stored(link: &Link, name: &str, (etag, size): (&str, u64), receipt: &Receipt<'_>) -> Result<(), Failure> {
    if receipt.agrees() {
        link.has_other_etags.set(false);
    }
    if !receipt.contradicts() || link.has_other_etags.get() {
        return Ok(());
    }
    let (remote, range) = (
        link.remote().await?,
        Some(receipt.range.clone()).filter(|range| *range != (0..size)),
    );
    let is_intact = async || {
        let (mut download, mut md5) = (link.counted(remote.get(name, etag, range.clone())).await?, Md5::new());
        while let Some(piece) = download.content.next().await? {
            link.counters.add(Count::DownloadedBytes, piece.len() as u64);
            md5.update(&piece);
        }
        Ok(download.object.size == size && hex(&md5.finish()) == receipt.md5)
    };
    match link.context.retrying(is_intact).await {
        Ok(true) => link.has_other_etags.set(true),
        // A backup may lack the permission to read, or go to an archive tier. Eviction does not rely on this check.
        Err(failure) if failure.cause == Cause::Rejected => link.has_other_etags.set(true),
        Err(failure) if failure.cause != Cause::Superseded => return Err(failure),
        Ok(false) | Err(_) => return Err(altered()),
    }
    Ok(())
}
