//! The metadata pairs that record an object's encryption, and opaque ETags.
//!
//! Lists show ETags to users who lack an object's key, and an MD5 or a CRC would confirm a guess of the plaintext. So with SSE-C and
//! SSE-KMS, as in S3, the ETag is neither: here it is an HMAC of that digest under the object's data key.

use crate::metadata::Metadata;
use openlake_encryption::Envelope;

/// The wrapped data key.
pub(crate) const ENVELOPE: &str = "openlake-sealed";
/// Reports how an object is encrypted.
pub const ENCRYPTION: &str = "x-amz-server-side-encryption";
/// The same for a key of the customer's.
pub const CUSTOMER_ALGORITHM: &str = "x-amz-server-side-encryption-customer-algorithm";
/// Names the key of a key management service that an object is encrypted with.
pub const SERVICE_KEY: &str = "x-amz-server-side-encryption-aws-kms-key-id";
/// Response headers that describe an object's encryption.
pub const ENCRYPTION_REPLY_HEADERS: [&str; 3] = [ENCRYPTION, SERVICE_KEY, CUSTOMER_ALGORITHM];

impl Metadata {
    /// Whether the object can be read only with a customer's key.
    pub fn needs_customer_key(&self) -> bool {
        self.get(ENVELOPE).is_some_and(Envelope::needs_customer)
    }
    /// Whether the ETag may be something else than the MD5. A new object then gets an opaque one; those of 0.1.0 have the MD5.
    pub fn has_opaque_etag(&self) -> bool {
        self.get(CUSTOMER_ALGORITHM).is_some() || self.get(SERVICE_KEY).is_some()
    }
}
