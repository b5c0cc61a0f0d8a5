//! Chooses the encryption of a new object: from its request, or else from the bucket's default.
//!
//! A cluster without master keys encrypts nothing, not even with SSE-C.

use crate::body::encryption::{AskedEncryption, CustomerKey, NewEncryption, new_data_key, place_of};
use crate::body::wrapping_keys::{KeyService, ServiceKey, WantedKey};
use crate::error::{BodyError, Pending, StoreError};
use crate::metadata::Metadata;
use crate::metadata::encryption::{CUSTOMER_ALGORITHM, ENCRYPTION, ENVELOPE, SERVICE_KEY};
use crate::set::bucket_view::BucketView;
use crate::store::Store;
use bytes::Bytes;
use openlake_encryption::{Envelope, Wrapping};
use openlake_io::line_format;
use std::rc::Rc;

/// The setting of a bucket that encrypts its new objects. Its first line is `AES256` or `aws:kms`. With that, another one may name the key.
const SETTING: &str = "encryption";
const AES256: &str = "AES256";
const KMS: &str = "aws:kms";
const KEY_LINE: &str = "key";

impl Store {
    /// Sets the client of the key management service. Without it, objects with SSE-KMS can be neither stored nor read.
    pub fn set_key_service(&self, service: Rc<dyn KeyService>) {
        self.coordinator.keys.set_service(service);
    }
    /// The key and metadata of an object that is about to be stored, or of an upload that begins. `None`: it is not encrypted.
    pub fn encryption_of_new<'a>(
        &'a self,
        (name, bucket): (&'a str, BucketView),
        key: &'a Bytes,
        asked: AskedEncryption,
    ) -> Pending<'a, Option<NewEncryption>> {
        Box::pin(async move {
            let asked = match asked {
                AskedEncryption::ByBucket => match self.buckets.cached_setting(name, SETTING).await?.as_deref() {
                    None => return Ok(None),
                    Some(text) => read_setting(text)?,
                },
                asked => asked,
            };
            if asked.has_customer_key() && bucket.link.is_some() {
                return Err(refusal(
                    "A linked bucket does not support SSE-C, because the cluster cannot read such objects.",
                ));
            }
            let none = || refusal("The cluster has no master key yet, so it can't encrypt objects.");
            let master = self.coordinator.keys.newest().ok_or_else(none)?;
            let place = place_of(bucket.id, key);
            let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
            let (wrapping, secret, mut pairs) = match asked {
                AskedEncryption::Customer(CustomerKey(secret)) => (Wrapping::Customer, secret, vec![pair(CUSTOMER_ALGORITHM, AES256)]),
                AskedEncryption::ByBucket | AskedEncryption::Cluster => {
                    (Wrapping::Master(master.id), master.secret, vec![pair(ENCRYPTION, AES256)])
                }
                AskedEncryption::Service(name) => {
                    let ServiceKey { name, ciphertext, secret } =
                        Box::pin(self.coordinator.keys.of_service(WantedKey::New { name })).await?;
                    let pairs = vec![pair(ENCRYPTION, KMS), pair(SERVICE_KEY, &name)];
                    (Wrapping::Service { name, ciphertext }, secret, pairs)
                }
            };
            let (data_key, envelope) = new_data_key(&self.coordinator.runtime, wrapping, &secret, &place);
            pairs.push((ENVELOPE.to_owned(), envelope));
            Ok(Some(NewEncryption { key: data_key, pairs }))
        })
    }
}

/// What a bucket has for all objects.
fn read_setting(text: &str) -> Result<AskedEncryption, StoreError> {
    match text.lines().next() {
        Some(AES256) => Ok(AskedEncryption::Cluster),
        Some(KMS) => {
            let name = line_format::get(text, KEY_LINE);
            Ok(AskedEncryption::Service(name.unwrap_or_default().to_owned()))
        }
        // Otherwise the object would be stored in plaintext.
        other => Err(StoreError::Unavailable(format!(
            "the encryption of the bucket cannot be read: {other:?}"
        ))),
    }
}

fn refusal(message: &str) -> StoreError {
    StoreError::Body(BodyError::new("InvalidRequest", message))
}

/// Whether this customer's key opens an object, by the object's metadata. One that needs none is opened by none.
pub fn opens(customer: &CustomerKey, (bucket, key): (BucketView, &[u8]), metadata: &Metadata) -> bool {
    let envelope = metadata.get(ENVELOPE).and_then(Envelope::parse);
    let is_customers = |envelope: &Envelope| envelope.wrapping == Wrapping::Customer;
    let opened = envelope
        .filter(is_customers)
        .map(|envelope| envelope.open(&customer.0, &place_of(bucket.id, key)));
    matches!(opened, Some(Ok(_)))
}
