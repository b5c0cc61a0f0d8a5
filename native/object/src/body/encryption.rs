//! The encryption of a stored version, and the encryption that a client requests for a new one.
//!
//! The metadata of an encrypted version has the pair `openlake-sealed`: its data key, wrapped (`native/encryption/src/envelope.rs`). Drives
//! and healing treat the payload as opaque. Only the payload is encrypted; size, ETag and metadata are not.

use crate::body::wrapping_keys::{WantedKey, WrappingKeys};
use crate::error::{BodyError, StoreError};
use crate::metadata::encryption::ENVELOPE;
use crate::metadata::value_of;
use openlake_drive::{Key, WriteId};
use openlake_encryption::{DataKey, Envelope, SALT_BYTES, Wrapping};
use openlake_io::Runtime;
use std::cell::OnceCell;
use std::fmt;
use std::rc::Rc;

/// A key that a client sends with each request, and that is never stored.
#[derive(Clone, PartialEq, Eq)]
pub struct CustomerKey(pub [u8; 32]);

impl fmt::Debug for CustomerKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("CustomerKey")
    }
}

/// The encryption that a request specifies for a new object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum AskedEncryption {
    /// Nothing: the bucket decides.
    #[default]
    ByBucket,
    /// By a master key of the cluster.
    Cluster,
    /// By the key that comes with it.
    Customer(CustomerKey),
    /// By a key of a key management service. An empty name: the one that the cluster is configured with.
    Service(String),
}

impl AskedEncryption {
    /// Whether it is SSE-C.
    pub fn has_customer_key(&self) -> bool {
        matches!(self, AskedEncryption::Customer(_))
    }
    /// The encryption of an object in a store that has none. Refuses to drop what was asked for.
    pub fn where_there_is_none(self) -> Result<Option<NewEncryption>, StoreError> {
        match self {
            AskedEncryption::ByBucket => Ok(None),
            AskedEncryption::Cluster | AskedEncryption::Customer(_) | AskedEncryption::Service(_) => Err(StoreError::Body(BodyError::new(
                "NotImplemented",
                "Objects can't be encrypted here.",
            ))),
        }
    }
}

/// How a new object is encrypted.
#[derive(Clone, Debug)]
pub struct NewEncryption {
    /// Encrypts its bytes.
    pub key: DataKey,
    /// The metadata pairs that record it.
    pub pairs: Vec<(String, String)>,
}

/// What wraps the data key of an object also covers this.
pub(crate) fn place_of(bucket: u64, object: &[u8]) -> Vec<u8> {
    [&bucket.to_le_bytes(), object].concat()
}

/// A new data key, and the text that opens it: wrapped by a key, for this place.
pub(crate) fn new_data_key(runtime: &Runtime, wrapping: Wrapping, secret: &[u8; 32], place: &[u8]) -> (DataKey, String) {
    let mut random = [0; 32 + SALT_BYTES + 12];
    runtime.fill_random(&mut random);
    let (mut bytes, mut salt, mut nonce) = ([0; 32], [0; SALT_BYTES], [0; 12]);
    bytes.copy_from_slice(&random[..32]);
    salt.copy_from_slice(&random[32..32 + SALT_BYTES]);
    nonce.copy_from_slice(&random[32 + SALT_BYTES..]);
    let data_key = DataKey::new(bytes);
    let envelope = Envelope::encrypt(wrapping, (secret, Some(salt), nonce), place, &data_key);
    (data_key, envelope.to_text())
}

/// The data key of a stored version, for all who read its payload. That of a customer's object comes later, with [`Opening::unlock`].
#[derive(Debug)]
pub(crate) struct Opening {
    key: OnceCell<DataKey>,
    envelope: Envelope,
    place: Vec<u8>,
}

/// Whether a record's encoded metadata names a data key.
pub(crate) fn is_encrypted(metadata: &[u8]) -> bool {
    value_of(metadata, ENVELOPE).is_some()
}

impl Opening {
    /// For the record under `key`, or a part or version of that object, from its encoded metadata. `None`: it is not encrypted.
    pub async fn of(keys: &WrappingKeys, key: &Key, metadata: &[u8]) -> Result<Option<Rc<Opening>>, StoreError> {
        match value_of(metadata, ENVELOPE) {
            Some(text) => Box::pin(Opening::read(keys, place_of(key.bucket, key.placement_name()), text))
                .await
                .map(Some),
            None => Ok(None),
        }
    }
    /// By the text of the pair.
    pub async fn read(keys: &WrappingKeys, place: Vec<u8>, text: &str) -> Result<Rc<Opening>, StoreError> {
        let unreadable =
            || StoreError::Unavailable("the object's data key cannot be read: it was modified, or written by a newer release".to_owned());
        let envelope = Envelope::parse(text).ok_or_else(unreadable)?;
        let opening = Opening {
            key: OnceCell::new(),
            envelope,
            place,
        };
        if let Wrapping::Master(id) = &opening.envelope.wrapping {
            let missing = || {
                StoreError::Unavailable(format!(
                    "the object is encrypted under the master key {id:?}, which this node does not have"
                ))
            };
            let master = keys.find(id).ok_or_else(missing)?;
            if !opening.open_with(&master.secret) {
                let text = format!("the object is encrypted under the master key {id:?}, and this node has a different key with that name");
                return Err(StoreError::Unavailable(text));
            }
        }
        if let Wrapping::Service { name, ciphertext } = opening.envelope.wrapping.clone() {
            let key = keys.of_service(WantedKey::Wrapped { name, ciphertext }).await?;
            if !opening.open_with(&key.secret) {
                return Err(unreadable());
            }
        }
        Ok(Rc::new(opening))
    }
    /// Whether the payload can be read only with a customer's key.
    pub fn needs_customer(&self) -> bool {
        self.envelope.wrapping == Wrapping::Customer
    }
    /// False: it is another customer's key.
    pub fn unlock(&self, key: &CustomerKey) -> bool {
        self.needs_customer() && self.open_with(&key.0)
    }
    fn open_with(&self, key: &[u8; 32]) -> bool {
        let Ok(opened) = self.envelope.open(key, &self.place) else {
            return false;
        };
        // A second unlock yields the same key.
        let _ = self.key.set(opened);
        true
    }
    /// The key of the payload, or of one part of it. `None`: the customer's key did not come yet.
    pub fn key(&self, part: Option<WriteId>) -> Option<DataKey> {
        let key = self.key.get()?;
        Some(match part {
            Some(part) => key.derive(&part.0),
            None => key.clone(),
        })
    }
}

/// The data key of a part, which has to come with the customer's key if its upload was begun with one, and without if not.
pub(crate) fn key_of_part(
    opening: Option<Rc<Opening>>,
    part: WriteId,
    customer: Option<&CustomerKey>,
) -> Result<Option<DataKey>, StoreError> {
    let refuse = |message: &str| Err(StoreError::Body(BodyError::new("InvalidRequest", message)));
    let needs_customer = opening.as_ref().is_some_and(|opening| opening.needs_customer());
    match (&opening, customer) {
        (_, Some(_)) if !needs_customer => refuse(
            "The multipart upload initiate did not request encryption. Subsequent part requests must not include encryption parameters.",
        ),
        (_, None) if needs_customer => refuse(
            "The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate encryption parameters.",
        ),
        (Some(opening), Some(customer)) if !opening.unlock(customer) => {
            refuse("The provided encryption parameters did not match the ones used originally.")
        }
        _ => Ok(opening.and_then(|opening| opening.key(Some(part)))),
    }
}
