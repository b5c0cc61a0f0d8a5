//! Reading the manifests of checkpoints.

use crate::format::{Manifest, ManifestPlace};
use crate::log::salvage::KnownSegments;
use crate::parts::Parts;
use crate::space::ExtentRegistry;
use crate::volume::blob::Blob;
use openlake_checksum::crc64;
use std::rc::Rc;

/// Reads and verifies a manifest.
pub(crate) async fn read_manifest(parts: &Rc<Parts>, place: &ManifestPlace) -> Result<(Manifest, Blob), String> {
    read_manifest_in(parts, place, parts.volume.extents()).await
}

/// The segments of the log by the newest manifest that is readable; for a rebuild, which otherwise trusts none.
pub(crate) async fn known_segments(parts: &Rc<Parts>) -> Option<KnownSegments> {
    // Its space is not claimed here.
    let registry = Rc::default();
    for root in parts.checkpoints.roots.read_all().await {
        let Some(place) = &root.manifest else { continue };
        if let Ok((manifest, _)) = read_manifest_in(parts, place, &registry).await {
            // Empty ones may have been given back since.
            let lived_in = manifest.log_segments.iter().filter(|row| row.live_records > 0);
            let segments = lived_in.map(|row| (row.segment, row.generation));
            return Some(KnownSegments {
                generation: manifest.log.generation,
                segments: segments.collect(),
            });
        }
    }
    None
}

async fn read_manifest_in(parts: &Rc<Parts>, place: &ManifestPlace, registry: &Rc<ExtentRegistry>) -> Result<(Manifest, Blob), String> {
    let blob = Blob::new(place.extents.clone(), place.length, registry);
    let length = usize::try_from(place.length).map_err(|_| "the checkpoint manifest has an invalid length".to_owned())?;
    let bytes = blob.read_at(&parts.io, 0, length).await;
    let bytes = bytes.map_err(|error| format!("the manifest is unreadable: {error}"))?;
    let manifest = (crc64(&bytes) == place.crc).then(|| Manifest::decode(&bytes)).flatten();
    Ok((manifest.ok_or_else(|| "the manifest is damaged".to_owned())?, blob))
}
