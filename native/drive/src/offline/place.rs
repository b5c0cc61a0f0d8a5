//! Identifies, repairs and wipes a directory or device that may hold a drive.

use crate::device::location::Location;
use crate::device::opening::{Contents, opening};
use crate::device::remains::Remains;
use crate::format::{Identity, Superblock};
use crate::health::state::OpenError;
use openlake_checksum::hex;
use openlake_io::Runtime;
use std::path::Path;

/// The confirmation for [`wipe`] if no id can be read.
pub const UNKNOWN_DRIVE: &str = "unknown";

/// What was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identified {
    /// A drive. `damage`: a text about what is missing or overwritten; `repair` brings it back.
    Drive { identity: Identity, damage: Option<String> },
    /// It may be a drive whose superblocks are all lost.
    LostDrive,
    /// Something else; the text names it.
    Other(String),
    /// Nothing of value.
    Blank,
}

/// Identifies the contents of a directory or device, even while it is in use. Changes nothing.
pub async fn identify(runtime: &Runtime, path: &Path) -> Result<Identified, OpenError> {
    let location = Location::look(runtime, path).await?;
    evaluate(&location).await
}

/// Brings back what was overwritten at either end of a drive that no process has open; returns a text about what that was. `None`: nothing
/// was.
pub async fn repair(runtime: &Runtime, path: &Path) -> Result<Option<String>, OpenError> {
    let location = Location::hold(runtime, path).await?;
    let damaged = |text: String| OpenError::Damaged(format!("{}: {text}", path.display()));
    let damage = match evaluate(&location).await? {
        Identified::Drive { damage: None, .. } => return Ok(None),
        Identified::Drive { damage: Some(damage), .. } => damage,
        Identified::LostDrive => return Err(damaged(LOST.to_owned())),
        Identified::Other(found) => return Err(damaged(format!("this is not an OpenLake drive: found {found}"))),
        Identified::Blank => return Err(damaged("this is blank, not a drive".to_owned())),
    };
    let found = location.superblock().await.map_err(damaged)?;
    let in_words = |error: std::io::Error| opening(path, &error);
    location.restore(&found).await.map_err(in_words)?;
    let written = Superblock {
        sequence: found.superblock.sequence + 1,
        ..found.superblock
    };
    location.write_superblock(&written).await.map_err(in_words)?;
    Ok(Some(damage))
}

/// Makes a place blank that no process uses. What is or may be a drive only where `confirmed` names its id, or [`UNKNOWN_DRIVE`] where that
/// is lost. Returns what was there.
pub async fn wipe(runtime: &Runtime, path: &Path, confirmed: Option<&str>) -> Result<Identified, OpenError> {
    let location = Location::hold(runtime, path).await?;
    let found = evaluate(&location).await?;
    let id = match &found {
        Identified::Drive { identity, .. } => Some(hex(&identity.drive)),
        Identified::LostDrive => Some(UNKNOWN_DRIVE.to_owned()),
        Identified::Other(_) | Identified::Blank => None,
    };
    if let Some(id) = id.filter(|id| confirmed.is_none_or(|confirmed| !confirmed.eq_ignore_ascii_case(id))) {
        let whose = match &found {
            Identified::Drive { identity, .. } => format!(
                "it contains drive {id} of cluster {}, set {} slot {}",
                hex(&identity.cluster),
                identity.set,
                identity.slot
            ),
            _ => "it may be a drive whose first sectors were overwritten".to_owned(),
        };
        let text = format!(
            "{}: {whose}; to erase its data, confirm with its id: --confirm {id}",
            path.display()
        );
        return Err(OpenError::Foreign(text));
    }
    location.wipe().await.map_err(|error| opening(path, &error))?;
    Ok(found)
}

const LOST: &str = "it contains data of a drive, but neither a superblock nor a spare superblock is left: it cannot be repaired";

async fn evaluate(location: &Location) -> Result<Identified, OpenError> {
    let damage = match location {
        Location::Directory(directory) => match directory.contents().await {
            Ok(Contents::Blank) => return Ok(Identified::Blank),
            Ok(Contents::Drive) => None,
            Err(OpenError::Damaged(_)) => return Ok(Identified::LostDrive),
            Err(error) => return Err(error),
        },
        Location::BlockDevice(device) => match device.remains().await? {
            Remains::Blank => return Ok(Identified::Blank),
            Remains::Log => return Ok(Identified::LostDrive),
            Remains::Other(found) => return Ok(Identified::Other(found)),
            Remains::Drive => None,
            Remains::Overwritten { found, .. } => Some(format!("its first sectors were overwritten: found {found}")),
        },
    };
    let found = location.superblock().await;
    let found = found.map_err(|text| OpenError::Damaged(format!("{}: {text}", location.path().display())))?;
    let partly = (!found.is_everywhere).then(|| "some copies of its superblock are missing".to_owned());
    Ok(Identified::Drive {
        identity: found.superblock.identity,
        damage: damage.or(partly),
    })
}
