//! Encryption at rest for the settings of hidden buckets, which hold users' secret keys. Settings written while the cluster has no master
//! key are stored in plaintext.

use crate::body::encryption::{new_data_key, place_of};
use crate::bucket::record::HIDDEN;
use crate::error::StoreError;
use crate::metadata::encryption::ENVELOPE;
use crate::set::coordinator::Coordinator;
use bytes::Bytes;
use openlake_encryption::{Envelope, Wrapping};

/// A text as it is stored, and the pair of its record's metadata that opens it.
pub(crate) struct EncryptedText {
    pub bytes: Bytes,
    pub pair: Option<(String, String)>,
}

/// For the setting `name` of a bucket, by the bucket's name and id.
pub(crate) fn encrypt(coordinator: &Coordinator, bucket: &str, id: u64, name: &str, text: &Bytes) -> EncryptedText {
    let master = coordinator.keys.newest().filter(|_| bucket.starts_with(HIDDEN) && !text.is_empty());
    let Some(master) = master else {
        return EncryptedText {
            bytes: text.clone(),
            pair: None,
        };
    };
    let place = place_of(id, name.as_bytes());
    let (data_key, envelope) = new_data_key(&coordinator.runtime, Wrapping::Master(master.id), &master.secret, &place);
    let mut bytes = text.to_vec();
    data_key.encrypt(0, true, &mut bytes);
    EncryptedText {
        bytes: bytes.into(),
        pair: Some((ENVELOPE.to_owned(), envelope)),
    }
}

/// The text again. `envelope`: the pair's value.
pub(crate) fn open(coordinator: &Coordinator, id: u64, name: &str, bytes: &Bytes, envelope: &str) -> Result<Bytes, StoreError> {
    let refuse = |why: String| StoreError::Unavailable(format!("it is encrypted {why}"));
    let envelope = Envelope::parse(envelope).ok_or_else(|| refuse("in a format that this node does not support".to_owned()))?;
    let Wrapping::Master(key) = &envelope.wrapping else {
        return Err(refuse("under a key that this node does not have".to_owned()));
    };
    let missing = || refuse(format!("under the master key {key:?}, which this node does not have"));
    let master = coordinator.keys.find(key).ok_or_else(missing)?;
    let data_key = envelope.open(&master.secret, &place_of(id, name.as_bytes()));
    let mut text = bytes.to_vec();
    let opened = data_key.and_then(|data_key| data_key.open(0, true, &mut text, 0));
    let length = opened.map_err(|_| {
        refuse(format!(
            "under the master key {key:?}, and was modified or belongs to a different key"
        ))
    })?;
    text.truncate(length);
    Ok(text.into())
}
