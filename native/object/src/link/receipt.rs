//! Checks that the remote has stored what it was sent. A gateway may drop Content-MD5, or a part of a completion.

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

/// Unless an MD5 vouches for the whole object, asks for its size, and downloads the bytes of a receipt that contradicts them.
pub(super) async fn check_stored(link: &Link, name: &str, (etag, size): (&str, u64), receipt: Option<&Receipt<'_>>) -> Result<(), Failure> {
    if receipt.is_some_and(|receipt| receipt.agrees() && receipt.range == (0..size)) {
        return Ok(());
    }
    let remote = link.remote().await?;
    let is_altered = async || {
        let theirs = link.counted(remote.head(name)).await?;
        if theirs.etag != etag {
            return Err(Failure::superseded());
        }
        // Nothing says whether the ETags of parts are MD5s.
        let doubted = receipt.filter(|receipt| receipt.contradicts() && (theirs.has_md5_etag || receipt.range != (0..size)));
        let Some(receipt) = doubted.filter(|_| theirs.size == size) else {
            return Ok(theirs.size != size);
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
