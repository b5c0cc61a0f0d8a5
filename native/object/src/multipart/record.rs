//! The record of a multipart upload: its state, and the metadata of the finished object.
//!
//! It is stored under the object's key in the space `Upload`. Its metadata has the object's pairs and its own, whose names start with
//! `openlake-upload-`:
//!
//! - `state`: `open`, `completing`, `aborting`, `aborted`, `done` or `shared`
//! - `write-id`: from `completing` on
//! - `since` (a ballot): while `completing` or `aborting`
//! - `versioned`: while `completing`, if versioning was enabled for every Complete; never in records from before cluster version 5
//! - `size`, `etag`, `parts`, `origin`: when `done` or `shared`
//!
//! While `completing` its payload is the chosen manifest; otherwise it has none. Every version has a new random ETag, so that Complete and
//! Abort race by If-Match.
//!
//! `shared` is `done` for an object whose manifest may have been written again under another write id (`store/change_metadata.rs`).

use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::commit::rules::{Bounds, Permit, WriteRules};
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::metadata::version_id::first_proposed;
use crate::multipart::manifest::{Manifest, read_manifest};
use crate::read::locate::{Need, head, locate};
use crate::read::version::ReadError;
use crate::set::operation::Operation;
use crate::write::put::put_payload_under;
use bytes::Bytes;
use openlake_checksum::{from_hex, hex};
use openlake_drive::{Ballot, Head, WriteId};
use std::rc::Rc;

const PREFIX: &str = "openlake-upload-";

/// How far an upload has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum UploadState {
    Open,
    /// A manifest was chosen; the object is being written under this write id.
    Completing {
        write_id: WriteId,
        /// Promised for the object's key before anything was proposed under the write id.
        since: Ballot,
        /// Every attempt proposes a version with an id, which later writes preserve.
        is_versioned: bool,
    },
    /// An Abort came while the object was being written, and finds out whether it exists. No Complete writes it any more.
    Aborting {
        write_id: WriteId,
        since: Ballot,
    },
    Aborted,
    /// The object was written.
    Done {
        write_id: WriteId,
        size: u64,
        etag: [u8; 16],
        parts: u16,
        origin: Ballot,
        /// Versions with other write ids may have the same parts.
        shared: bool,
    },
}

impl UploadState {
    /// When the object was first proposed, once it was written.
    pub fn origin(&self) -> Option<Ballot> {
        match self {
            UploadState::Done { origin, .. } => Some(*origin),
            _ => None,
        }
    }
    /// The write id of the object, once a Complete has chosen one.
    pub fn write_id(&self) -> Option<WriteId> {
        match self {
            UploadState::Open | UploadState::Aborted => None,
            UploadState::Completing { write_id, .. } | UploadState::Aborting { write_id, .. } | UploadState::Done { write_id, .. } => {
                Some(*write_id)
            }
        }
    }
}

/// An upload's record as last read or written.
#[derive(Clone, Debug)]
pub(crate) struct Upload {
    pub state: UploadState,
    /// For the finished object.
    pub metadata: Metadata,
    etag: [u8; 16],
}

impl Upload {
    /// Reads the record that `operation` names.
    pub async fn read(operation: &Rc<Operation>) -> Result<Upload, StoreError> {
        let head = match head(operation).await {
            Err(StoreError::NoSuchKey) => return Err(StoreError::NoSuchUpload),
            result => result?,
        };
        Upload::of_head(&head)
    }
    /// Decodes a record's head.
    pub fn of_head(head: &Head) -> Result<Upload, StoreError> {
        let all = Metadata::decode(&head.metadata);
        let Some(state) = decode_state(&all) else {
            let text = format!("the upload's record cannot be read: {:?}", all.pairs);
            return Err(StoreError::Unavailable(text));
        };
        let pairs = all.pairs.into_iter().filter(|(name, _)| !name.starts_with(PREFIX)).collect();
        Ok(Upload {
            state,
            metadata: Metadata { pairs },
            etag: head.etag,
        })
    }
    /// Writes a new upload.
    pub async fn create(operation: &Rc<Operation>, metadata: Metadata, condition: &Condition) -> Result<(), StoreError> {
        let upload = Upload {
            state: UploadState::Open,
            metadata,
            etag: [0; 16],
        };
        let nothing = Bytes::new();
        upload
            .write(operation, UploadState::Open, &nothing, &WriteRules::new(condition))
            .await
            .map(drop)
    }
    /// Changes the state of this version. `PreconditionFailed`: it was changed before.
    pub async fn change(&self, operation: &Rc<Operation>, state: UploadState) -> Result<Upload, StoreError> {
        self.write(operation, state, &Bytes::new(), &WriteRules::new(&self.unchanged()))
            .await
    }
    /// The same to `aborted`, while `permit` allows it.
    pub async fn abort_if(&self, operation: &Rc<Operation>, permit: Permit) -> Result<Upload, StoreError> {
        let rules = WriteRules::new(&self.unchanged()).with_permit(permit);
        self.write(operation, UploadState::Aborted, &Bytes::new(), &rules).await
    }
    /// The same to `done`: the upload became this object.
    pub async fn finish(mut self, operation: &Rc<Operation>, object: &Head) -> Result<Upload, StoreError> {
        self.metadata = Metadata::decode(&object.metadata);
        let done = UploadState::Done {
            write_id: object.write_id,
            size: object.size,
            etag: object.etag,
            parts: object.etag_parts,
            origin: first_proposed(&object.metadata, object.origin),
            shared: false,
        };
        self.change(operation, done).await
    }
    /// The same to `completing`, with the chosen manifest.
    pub async fn choose(&self, operation: &Rc<Operation>, state: UploadState, manifest: &Manifest) -> Result<Upload, StoreError> {
        self.write(operation, state, &manifest.encode(), &WriteRules::new(&self.unchanged()))
            .await
    }
    /// The chosen manifest of this version. `ConditionalConflict`: it was changed meanwhile.
    pub async fn chosen(&self, operation: &Rc<Operation>) -> Result<Manifest, StoreError> {
        operation.deadline.restart();
        match locate(operation, Need::Data { first: 0, count: 1 }).await? {
            Some(located) if located.head.etag == self.etag => match read_manifest(operation, located).await {
                Ok(manifest) => Ok(manifest),
                Err(ReadError::Vanished) => Err(StoreError::ConditionalConflict),
                Err(ReadError::Failed(error)) => Err(error),
            },
            _ => Err(StoreError::ConditionalConflict),
        }
    }
    /// The condition that the record is still this version.
    pub fn unchanged(&self) -> Condition {
        Condition::Matches { etag: self.etag, parts: 0 }
    }

    async fn write(
        &self,
        operation: &Rc<Operation>,
        state: UploadState,
        payload: &Bytes,
        rules: &WriteRules,
    ) -> Result<Upload, StoreError> {
        let etag = operation.coordinator.new_write_id().0;
        let mut pairs = self.metadata.pairs.clone();
        pairs.extend(
            encode_state(&state)
                .into_iter()
                .map(|(name, value)| (format!("{PREFIX}{name}"), value)),
        );
        let label = Label {
            etag,
            metadata: Metadata { pairs }.encode(),
            ..Label::default()
        };
        operation.deadline.restart();
        put_payload_under(
            operation,
            operation.coordinator.new_write_id(),
            payload,
            &label,
            rules,
            Bounds::default(),
        )
        .await?;
        Ok(Upload {
            state,
            metadata: self.metadata.clone(),
            etag,
        })
    }
}

fn encode_state(state: &UploadState) -> Vec<(&'static str, String)> {
    match state {
        UploadState::Open => vec![("state", "open".to_owned())],
        UploadState::Aborted => vec![("state", "aborted".to_owned())],
        UploadState::Completing { write_id, since, .. } | UploadState::Aborting { write_id, since } => {
            let is_aborting = matches!(state, UploadState::Aborting { .. });
            let mut pairs = vec![
                ("state", if is_aborting { "aborting" } else { "completing" }.to_owned()),
                ("write-id", hex(&write_id.0)),
                ("since", hex(&since.to_bytes())),
            ];
            if matches!(state, UploadState::Completing { is_versioned: true, .. }) {
                pairs.push(("versioned", "true".to_owned()));
            }
            pairs
        }
        UploadState::Done {
            write_id,
            size,
            etag,
            parts,
            origin,
            shared,
        } => vec![
            ("state", if *shared { "shared" } else { "done" }.to_owned()),
            ("write-id", hex(&write_id.0)),
            ("size", size.to_string()),
            ("etag", hex(etag)),
            ("parts", parts.to_string()),
            ("origin", hex(&origin.to_bytes())),
        ],
    }
}

fn decode_state(all: &Metadata) -> Option<UploadState> {
    let value = |name: &str| all.get(&format!("{PREFIX}{name}"));
    let bytes = |name: &str| value(name).and_then(from_hex);
    Some(match value("state")? {
        "open" => UploadState::Open,
        "aborted" => UploadState::Aborted,
        "completing" => UploadState::Completing {
            write_id: WriteId(bytes("write-id")?),
            since: Ballot::from_bytes(bytes("since")?),
            is_versioned: value("versioned").is_some(),
        },
        "aborting" => UploadState::Aborting {
            write_id: WriteId(bytes("write-id")?),
            since: Ballot::from_bytes(bytes("since")?),
        },
        state @ ("done" | "shared") => UploadState::Done {
            write_id: WriteId(bytes("write-id")?),
            size: value("size")?.parse().ok()?,
            etag: bytes("etag")?,
            parts: value("parts")?.parse().ok()?,
            origin: Ballot::from_bytes(bytes("origin")?),
            shared: state == "shared",
        },
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_state_comes_back() {
        let origin = Ballot {
            clock: 5 << 16,
            node: 2,
            boot: 3,
        };
        for state in [
            UploadState::Open,
            UploadState::Aborted,
            UploadState::Completing {
                write_id: WriteId([1; 16]),
                since: origin,
                is_versioned: true,
            },
            UploadState::Aborting {
                write_id: WriteId([4; 16]),
                since: origin,
            },
            UploadState::Done {
                write_id: WriteId([2; 16]),
                size: 1 << 40,
                etag: [3; 16],
                parts: 10_000,
                origin,
                shared: false,
            },
            UploadState::Done {
                write_id: WriteId([2; 16]),
                size: 0,
                etag: [3; 16],
                parts: 1,
                origin,
                shared: true,
            },
        ] {
            let pairs = encode_state(&state)
                .into_iter()
                .map(|(name, value)| (format!("{PREFIX}{name}"), value))
                .collect();
            assert_eq!(decode_state(&Metadata { pairs }), Some(state));
        }
        assert_eq!(decode_state(&Metadata::default()), None);
    }
}
