//! Parses the object, version or multipart upload that a call refers to.

use crate::hex::hex16;
use crate::primitives::{ObjectPlace, UploadPlace};
use napi::{Error, Result};
use openlake_object::VersionId;

/// The control plane has checked the id.
pub fn read_version(text: &str) -> Result<VersionId> {
    openlake_http::read_version(text).map_err(|(_, message)| Error::from_reason(format!("version {text:?}: {message}")))
}

pub fn object_place(bucket: String, key: String, version: Option<String>) -> Result<ObjectPlace> {
    let version = version.as_deref().map(read_version).transpose()?;
    Ok(ObjectPlace {
        bucket,
        key: key.into(),
        version,
    })
}

pub fn upload_place(bucket: String, key: String, upload: &str) -> Result<UploadPlace> {
    let upload = hex16("upload", upload).map_err(Error::from_reason)?;
    Ok(UploadPlace {
        bucket,
        key: key.into(),
        upload,
    })
}
