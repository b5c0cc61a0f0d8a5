//! Validates a drive's identity: compares its superblock with what the node's configuration expects at this location.

use crate::device::location::Location;
use crate::device::opening::opening;
use crate::device::options::{Adoption, DriveOptions};
use crate::format::Superblock;
use crate::health::state::OpenError;
use openlake_checksum::hex;

/// Finds and validates the superblock, and repairs copies that differ, together with anything else that was lost there.
pub(crate) async fn own_superblock(location: &Location, options: &DriveOptions) -> Result<Superblock, OpenError> {
    let path = &options.path;
    let found = location.superblock().await;
    let found = found.map_err(|text| OpenError::Damaged(format!("{}: {text}", path.display())))?;
    let mut superblock = found.superblock.clone();
    let identity = &superblock.identity;
    if identity.cluster != options.cluster {
        let (own, wanted) = (hex(&identity.cluster), hex(&options.cluster));
        return Err(OpenError::Foreign(format!(
            "{} belongs to cluster {own}, this is cluster {wanted}",
            path.display()
        )));
    }
    if (identity.set, identity.slot) != (options.set, options.slot) {
        return Err(OpenError::Foreign(format!(
            "{} is set {} slot {}, but is configured as set {} slot {}",
            path.display(),
            identity.set,
            identity.slot,
            options.set,
            options.slot
        )));
    }
    if identity.generation == 0 && options.adoption == Adoption::Refuse {
        return Err(OpenError::Blank(format!(
            "{} was formatted as a replacement but never adopted",
            path.display()
        )));
    }
    let newer_epoch = options.set_epoch > identity.set_epoch;
    location.restore(&found).await.map_err(|error| opening(path, &error))?;
    if newer_epoch || !found.is_everywhere {
        superblock.sequence += 1;
        superblock.identity.set_epoch = superblock.identity.set_epoch.max(options.set_epoch);
        location
            .write_superblock(&superblock)
            .await
            .map_err(|error| opening(path, &error))?;
    }
    Ok(superblock)
}
