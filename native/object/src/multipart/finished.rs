//! The metadata of the object that an upload becomes, and the check of its checksum.

use crate::error::{BodyError, StoreError};
use crate::metadata::Metadata;
use crate::multipart::manifest::{Manifest, ManifestPart};
use crate::multipart::part::PartInfo;
use crate::multipart::part_checksum;
use openlake_checksum::Algorithm;
use openlake_drive::{FETCHED, Head, WriteId};
use std::collections::HashMap;

/// Metadata of the finished object: that of the upload, and a checksum over the parts if every part has one.
pub(super) fn finished_metadata(upload: &Metadata, manifest: &Manifest, stored: &[(PartInfo, Head)]) -> Metadata {
    if upload.get(FETCHED).is_some() {
        return upload.clone();
    }
    let checksums: HashMap<WriteId, _> = stored.iter().map(|(info, head)| (head.write_id, &info.checksum)).collect();
    let checksum = |part: &ManifestPart| (*checksums.get(&part.write_id)?).clone();
    let parts: Vec<_> = manifest.parts.iter().map(|part| (part.size, checksum(part))).collect();
    part_checksum::finished(upload, &parts)
}

/// The checksum that a client expects of a completed object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpectedChecksum<'a> {
    /// The header, such as `x-amz-checksum-crc32`.
    pub name: &'a str,
    /// In base64.
    pub value: &'a str,
}

/// Refuses if the object's checksum is not the expected one, or cannot be compared with it.
pub fn must_have(metadata: &Metadata, expected: Option<ExpectedChecksum<'_>>) -> Result<(), StoreError> {
    let Some(ExpectedChecksum { name, value }) = expected else {
        return Ok(());
    };
    let refuse = |detail: String| {
        let algorithm = Algorithm::from_header(name).map_or(name, |algorithm| algorithm.name());
        let message = format!("The {algorithm} you specified did not match the calculated checksum.");
        Err(StoreError::Body(BodyError {
            elements: vec![("Detail", detail)],
            ..BodyError::new("BadDigest", message)
        }))
    };
    match metadata.get(name) {
        // Clients may send a composite value without its number of parts.
        Some(found) if value != found && found.split_once('-').map(|(digest, _)| digest) != Some(value) => refuse(format!(
            "The {name} you specified for the object is {value}; the value calculated from its parts is {found}."
        )),
        Some(_) => Ok(()),
        None => refuse(format!(
            "The {name} you specified for the object cannot be compared: its parts use a different checksum algorithm."
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_objects_checksum_must_be_the_expected_one() {
        let name = "x-amz-checksum-crc32";
        let metadata = |value: &str| Metadata {
            pairs: vec![(name.to_owned(), value.to_owned())],
        };
        let evaluated =
            |found: &str, (name, value): (&str, &str)| must_have(&metadata(found), Some(ExpectedChecksum { name, value })).is_ok();
        assert!(must_have(&metadata("AAAAAA=="), None).is_ok());
        assert!(evaluated("AAAAAA==", (name, "AAAAAA==")) && evaluated("AAAAAA==-3", (name, "AAAAAA==")));
        assert!(!evaluated("AAAAAA==", (name, "BBBBBB==")) && !evaluated("AAAAAA==-3", (name, "BBBBBB==-3")));
        assert!(
            !evaluated("AAAAAA==", ("x-amz-checksum-sha1", "AAAA")),
            "what cannot be compared is no match"
        );
    }
}
