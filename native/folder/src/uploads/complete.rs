//! An upload becomes an object: a new file with the bytes of all parts.

use crate::attributes::{Label, group_parts};
use crate::fault::{fault, refusal};
use crate::shared::Shared;
use crate::uploads::part::StoredPart;
use crate::uploads::upload::{find_upload, remove_upload};
use crate::write::commit::commit;
use crate::write::staged::stage;
use openlake_object::{
    CompletePart, Condition, ExpectedChecksum, MIN_PART_BYTES, ObjectInfo, StoreError, check_part_order, etag_of_parts, finished_metadata,
    must_have_checksum,
};

/// The arguments of CompleteMultipartUpload.
pub(crate) struct Completion {
    pub upload: [u8; 16],
    pub parts: Vec<CompletePart>,
    pub condition: Condition,
    /// Header and value of the expected checksum of the full object.
    pub checksum: Option<(String, String)>,
}

/// Repeating it gives the same answer as long as the object is the one that it made.
pub(crate) fn complete(shared: &Shared, key: &[u8], completion: &Completion) -> Result<ObjectInfo, StoreError> {
    shared.must_be_writable()?;
    let (etag, etag_parts) = etag_of_parts(&completion.parts);
    let _lock = shared.lock_upload(completion.upload);
    let upload = match find_upload(shared, key, completion.upload) {
        Err(StoreError::NoSuchUpload) => {
            let made = shared.find(key).map(|found| found.info);
            return made
                .ok()
                .filter(|info| (info.etag, info.etag_parts) == (etag, etag_parts))
                .ok_or(StoreError::NoSuchUpload);
        }
        upload => upload?,
    };
    let stored = upload.parts()?;
    let parts = choose(&completion.parts, &stored)?;
    let sums: Vec<_> = parts.iter().map(|part| (part.info.size, part.info.checksum.clone())).collect();
    let metadata = finished_metadata(&upload.metadata, &sums);
    let expected = completion.checksum.as_ref().map(|(name, value)| ExpectedChecksum { name, value });
    must_have_checksum(&metadata, expected)?;
    let label = Label {
        etag,
        etag_parts,
        groups: group_parts(parts.iter().map(|part| part.info.size)),
        metadata: metadata.encode(),
    };
    let staged = stage(shared)?;
    for part in parts {
        let file = upload.folder.file(&part.name).map_err(fault)?;
        if staged.file.append_file(&file).map_err(fault)? != part.info.size {
            return Err(refusal("InternalError", format!("Part {} was modified on disk.", part.info.number)));
        }
    }
    let info = commit(shared, staged, key, &completion.condition, &label)?;
    // What is left of it can be aborted.
    let _ = remove_upload(shared, key, completion.upload);
    Ok(info)
}

/// The parts that the client names, if the list is valid. `stored` is ordered by number, the newest last.
fn choose<'stored>(named: &[CompletePart], stored: &'stored [StoredPart]) -> Result<Vec<&'stored StoredPart>, StoreError> {
    check_part_order(named)?;
    let choose = |(position, part): (usize, &CompletePart)| {
        let newest = stored.iter().rfind(|stored| stored.info.number == part.number);
        let Some(found) = newest.filter(|stored| stored.info.etag == part.etag) else {
            let text = format!("part {}: not uploaded, or its ETag differs", part.number);
            return Err(StoreError::InvalidPart(text));
        };
        if position + 1 < named.len() && found.info.size < MIN_PART_BYTES {
            return Err(StoreError::EntityTooSmall);
        }
        Ok(found)
    };
    named.iter().enumerate().map(choose).collect()
}
