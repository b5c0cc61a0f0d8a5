//! Detects a file that was edited although its size and modification time are those of its label, as after `touch -r`.
//!
//! Only the status change time (ctime) shows such an edit. But it changes with `chmod`, `mv` and `cp -a` too, which must keep the label. So
//! a second attribute, the seal, has the latest ctime that the server's own writes can have caused (i64, ns, little-endian). A file with a
//! later one is compared with its checksum.

use crate::attributes::{Label, label_of};
use crate::fault::fault;
use openlake_checksum::{Algorithm, Hasher, base64};
use openlake_io::{Entry, EntryKind, EntryStatus};
use openlake_object::{ByteSpan, Metadata, StoreError};
use std::collections::HashMap;
use std::ffi::CStr;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};

const SEAL: &CStr = c"user.openlake.seal";
/// Writing the seal changes the ctime once more, by up to a tick of the kernel's clock.
const SEAL_MARGIN_NS: i64 = 10_000_000;
/// Earlier releases wrote no seal. They renamed a file within this time of its modification.
const UNSEALED_MARGIN_NS: i64 = 60_000_000_000;
/// A request would wait too long for a larger file to be read. Its checksum is withheld instead, so that clients can download it.
const VERIFIED_BYTES: u64 = 64 << 20;
/// An edit within the margin of the seal does not show in the ctime. So files up to this size are verified at their first read anyway.
const FIRST_READ_BYTES: u64 = 16 << 20;
const PIECE_BYTES: u64 = 1 << 20;
/// Some 10 MB.
const MAX_RESULTS: usize = 100_000;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Content {
    JustWritten,
    /// Both hold as long as the file has this ctime.
    Same(i64),
    Edited(i64),
}

/// What is known about the content of files, by device and inode.
#[derive(Default)]
pub(crate) struct VerifiedLabels(Mutex<HashMap<(u64, u64), Content>>);

impl VerifiedLabels {
    /// Declares that the label of a file fits its content. Without a seal, the file is verified more often: so errors are ignored.
    pub(crate) fn mark_verified(&self, file: &Entry) {
        let Some(mut status) = file.status().ok().filter(|status| status.kind == EntryKind::File) else {
            return;
        };
        // Again if the thread was delayed beyond the margin, or the ctime was old.
        for _ in 0..3 {
            let seal = status.changed_ns + SEAL_MARGIN_NS;
            match file.set_attribute(SEAL, Some(&seal.to_le_bytes())).and_then(|_| file.status()) {
                Ok(now) if now.changed_ns > seal => status = now,
                _ => break,
            }
        }
        if status.size_bytes <= FIRST_READ_BYTES {
            self.record(&status, Content::JustWritten);
        }
    }

    /// The label of a file or folder, unless its content is another one by now.
    pub(crate) fn verified(&self, entry: &Entry, status: &EntryStatus) -> Result<Option<Label>, StoreError> {
        let Some(label) = label_of(entry, status) else { return Ok(None) };
        match self.known(status) {
            _ if status.kind != EntryKind::File => return Ok(Some(label)),
            Some(Content::Same(changed_ns)) if changed_ns == status.changed_ns => return Ok(Some(label)),
            Some(Content::Edited(changed_ns)) if changed_ns == status.changed_ns => return Ok(None),
            None if is_marked_verified(entry, status) => return Ok(Some(label)),
            _ => {}
        }
        if status.size_bytes > VERIFIED_BYTES {
            return Ok(Some(if is_marked_verified(entry, status) {
                label
            } else {
                without_checksum(label)
            }));
        }
        let was_settled = status.is_settled();
        match matches_checksum(entry, status, &label).map_err(fault)? {
            Some(true) => {
                if was_settled {
                    self.record(status, Content::Same(status.changed_ns));
                }
                Ok(Some(label))
            }
            Some(false) => {
                self.record(status, Content::Edited(status.changed_ns));
                Ok(None)
            }
            None => Ok(Some(if is_marked_verified(entry, status) {
                label
            } else {
                without_checksum(label)
            })),
        }
    }

    /// The same for lists, which read no content: only an edit that an earlier request found counts.
    pub(crate) fn unverified(&self, file: &Entry, status: &EntryStatus) -> Option<Label> {
        label_of(file, status).filter(|_| self.known(status) != Some(Content::Edited(status.changed_ns)))
    }

    fn known(&self, status: &EntryStatus) -> Option<Content> {
        self.results().get(&(status.device, status.inode)).copied()
    }
    fn record(&self, status: &EntryStatus, content: Content) {
        let mut results = self.results();
        if results.len() >= MAX_RESULTS {
            results.clear();
        }
        results.insert((status.device, status.inode), content);
    }
    fn results(&self) -> MutexGuard<'_, HashMap<(u64, u64), Content>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether nothing has changed the file since the server wrote it.
fn is_marked_verified(file: &Entry, status: &EntryStatus) -> bool {
    match file.attribute(SEAL).ok().flatten().and_then(|seal| seal.try_into().ok()) {
        Some(seal) => status.changed_ns <= i64::from_le_bytes(seal),
        None => status.size_bytes > VERIFIED_BYTES && status.changed_ns <= status.modified_ns.saturating_add(UNSEALED_MARGIN_NS),
    }
}

/// `None`: the label has no checksum, or a composite one without the sizes of its parts.
fn matches_checksum(file: &Entry, status: &EntryStatus, label: &Label) -> io::Result<Option<bool>> {
    let metadata = Metadata::decode(&label.metadata);
    let stored = |algorithm: Algorithm| Some((algorithm, metadata.get(algorithm.header_name())?));
    let Some((algorithm, value)) = Algorithm::ALL.into_iter().find_map(stored) else {
        return Ok(None);
    };
    let Some((composite, _)) = value.split_once('-') else {
        return Ok(Some(
            base64::encode(&digest(file, algorithm, ByteSpan::whole(status.size_bytes))?) == value,
        ));
    };
    if label.groups.is_empty() {
        return Ok(None);
    }
    let mut hasher = Hasher::new(algorithm);
    for span in label.spans(status.size_bytes) {
        hasher.update(&digest(file, algorithm, span)?);
    }
    Ok(Some(base64::encode(&hasher.finish()) == composite))
}

fn digest(file: &Entry, algorithm: Algorithm, ByteSpan { first, length }: ByteSpan) -> io::Result<Vec<u8>> {
    let mut hasher = Hasher::new(algorithm);
    for done in (0..length).step_by(PIECE_BYTES as usize) {
        hasher.update(&file.read(first + done, PIECE_BYTES.min(length - done) as usize)?);
    }
    Ok(hasher.finish())
}

fn without_checksum(label: Label) -> Label {
    let mut metadata = Metadata::decode(&label.metadata);
    metadata.pairs.retain(|(name, _)| !name.starts_with("x-amz-checksum-"));
    Label {
        metadata: metadata.encode(),
        ..label
    }
}
