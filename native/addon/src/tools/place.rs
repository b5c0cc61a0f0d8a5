//! Tools for a path that may hold a drive: identify it, repair its superblocks, wipe it.

use crate::tools::runtime::{Blocking, on_drive};
use napi::bindgen_prelude::AsyncTask;
use napi_derive::napi;
use openlake_checksum::hex;
use openlake_drive::offline::{Identified, identify, repair, wipe};
use std::path::Path;

/// What is at a path.
#[napi(object)]
pub struct DrivePlace {
    /// `lost`: possibly a drive whose superblocks are gone.
    #[napi(ts_type = "'drive' | 'lost' | 'other' | 'blank'")]
    pub kind: String,
    /// What is wrong with the drive, or what else is there.
    pub found: String,
    /// Set for a drive.
    pub identity: Option<PlaceIdentity>,
}

/// The place of a drive in its cluster. Ids have 32 hex digits.
#[napi(object)]
pub struct PlaceIdentity {
    pub cluster: String,
    pub drive: String,
    pub set: u32,
    pub slot: u32,
    /// 0: formatted to replace another drive, and never adopted.
    pub generation: u32,
}

/// Identifies the content of a directory or device, even while it is in use. Read-only.
#[napi(ts_return_type = "Promise<DrivePlace>")]
pub fn identify_place(path: String) -> AsyncTask<Blocking<DrivePlace>> {
    on_drive(async move |runtime| identify(runtime, Path::new(&path)).await.map(place_object))
}

/// Restores overwritten superblocks. Resolves with what was wrong, if anything; rejects if none is left or the drive is in use.
#[napi(ts_return_type = "Promise<string | null>")]
pub fn repair_place(path: String) -> AsyncTask<Blocking<Option<String>>> {
    on_drive(async move |runtime| repair(runtime, Path::new(&path)).await)
}

/// Erases what is at a path; a drive only if `confirmed` is its ID. Resolves with what was there.
#[napi(ts_return_type = "Promise<DrivePlace>")]
pub fn wipe_place(path: String, confirmed: Option<String>) -> AsyncTask<Blocking<DrivePlace>> {
    on_drive(async move |runtime| wipe(runtime, Path::new(&path), confirmed.as_deref()).await.map(place_object))
}

fn place_object(found: Identified) -> DrivePlace {
    let place = |kind: &str, found: String| DrivePlace {
        kind: kind.to_owned(),
        found,
        identity: None,
    };
    match found {
        Identified::Drive { identity, damage } => DrivePlace {
            identity: Some(PlaceIdentity {
                cluster: hex(&identity.cluster),
                drive: hex(&identity.drive),
                set: identity.set,
                slot: identity.slot,
                generation: identity.generation,
            }),
            ..place("drive", damage.unwrap_or_default())
        },
        Identified::LostDrive => place("lost", String::new()),
        Identified::Other(found) => place("other", found),
        Identified::Blank => place("blank", String::new()),
    }
}
