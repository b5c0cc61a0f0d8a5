//! An upload: begun, found again, aborted.

use crate::fault::{fault, is_absent};
use crate::name::Place;
use crate::shared::Shared;
use crate::write::staged::{stage, staging};
use bytes::Bytes;
use openlake_checksum::{from_hex, hex};
use openlake_io::Entry;
use openlake_object::{Metadata, StoreError};
use std::sync::atomic::Ordering;

const FOLDER_PREFIX: &[u8] = b"upload-";
const ABOUT: &[u8] = b"about";
/// More than keys and metadata can have.
const ABOUT_BYTES: usize = 64 << 10;

/// An upload in progress.
pub(crate) struct Upload {
    pub folder: Entry,
    pub key: Bytes,
    pub metadata: Metadata,
    pub begun_ms: u64,
}

/// Begins an upload, and returns its id.
pub(crate) fn create_upload(shared: &Shared, key: &[u8], metadata: &Metadata) -> Result<[u8; 16], StoreError> {
    Place::of_new(key)?;
    let about = [&(key.len() as u16).to_le_bytes()[..], key, &metadata.encode()].concat();
    let mut staged = stage(shared)?;
    staged.file.append(&[about.into()]).map_err(fault)?;
    staged.file.touch().map_err(fault)?;
    staged.file.sync().map_err(fault)?;
    // The time comes first, as lists have the uploads of a key in the order in which they began.
    let time = staged.file.status().map_err(fault)?.modified_ns as u64;
    let number = shared.next_name.fetch_add(1, Ordering::Relaxed);
    let upload = ((u128::from(time) << 64) | u128::from(number)).to_be_bytes();
    let name = folder_name(upload);
    staged.folder.create_folder(&name).map_err(fault)?;
    let folder = staged.folder.folder(&name).map_err(fault)?;
    staged.folder.rename(staged.name.as_bytes(), &folder, ABOUT).map_err(fault)?;
    staged.is_kept = true;
    folder.sync().map_err(fault)?;
    staged.folder.sync().map_err(fault)?;
    Ok(upload)
}

/// An upload of this key.
pub(crate) fn find_upload(shared: &Shared, key: &[u8], upload: [u8; 16]) -> Result<Upload, StoreError> {
    let staging = staging(shared)?.ok_or(StoreError::NoSuchUpload)?;
    match open(&staging, &folder_name(upload))? {
        Some(found) if found.key == key => Ok(found),
        _ => Err(StoreError::NoSuchUpload),
    }
}

/// All uploads, with their ids.
pub(crate) fn uploads(shared: &Shared) -> Result<Vec<([u8; 16], Upload)>, StoreError> {
    let Some(staging) = staging(shared)? else { return Ok(Vec::new()) };
    let mut ids = Vec::new();
    staging.each_name(|name, _| ids.extend(id_of(name))).map_err(fault)?;
    let opened = ids
        .into_iter()
        .map(|id| Ok(open(&staging, &folder_name(id))?.map(|upload| (id, upload))));
    opened.filter_map(Result::transpose).collect()
}

/// Removes an upload with its parts. The caller has locked it.
pub(crate) fn remove_upload(shared: &Shared, key: &[u8], upload: [u8; 16]) -> Result<(), StoreError> {
    shared.must_be_writable()?;
    let found = find_upload(shared, key, upload)?;
    // Without this file the upload no longer exists, even if removing the others fails.
    found.folder.remove_file(ABOUT).map_err(fault)?;
    let mut names = Vec::new();
    found.folder.each_name(|name, _| names.push(name.to_vec())).map_err(fault)?;
    names.iter().try_for_each(|name| found.folder.remove_file(name)).map_err(fault)?;
    let staging = staging(shared)?.ok_or(StoreError::NoSuchUpload)?;
    staging.remove_folder(&folder_name(upload)).map_err(fault)
}

/// `None`: it ended meanwhile.
fn open(staging: &Entry, name: &[u8]) -> Result<Option<Upload>, StoreError> {
    let read = || {
        let folder = staging.folder(name)?;
        let about = folder.file(ABOUT)?;
        let begun_ms = u64::try_from(about.status()?.modified_ns / 1_000_000).unwrap_or(0);
        Ok((folder, about.read(0, ABOUT_BYTES)?, begun_ms))
    };
    let (folder, about, begun_ms) = match read() {
        Err(error) if is_absent(&error) => return Ok(None),
        read => read.map_err(fault)?,
    };
    let Some((length, rest)) = about.split_first_chunk::<2>() else {
        return Ok(None);
    };
    let Some((key, metadata)) = rest.split_at_checked(u16::from_le_bytes(*length).into()) else {
        return Ok(None);
    };
    Ok(Some(Upload {
        folder,
        key: Bytes::copy_from_slice(key),
        metadata: Metadata::decode(metadata),
        begun_ms,
    }))
}

fn folder_name(upload: [u8; 16]) -> Vec<u8> {
    [FOLDER_PREFIX, hex(&upload).as_bytes()].concat()
}

fn id_of(folder_name: &[u8]) -> Option<[u8; 16]> {
    from_hex(str::from_utf8(folder_name.strip_prefix(FOLDER_PREFIX)?).ok()?)
}
