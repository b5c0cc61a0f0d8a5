//! ETags that reveal nothing of the plaintext. Lists show ETags to users who lack an object's key, and an MD5 would confirm a guess. So
//! with SSE-C and SSE-KMS, as in S3, the ETag is not the MD5: here it is an HMAC of the MD5 under the object's data key.

use crate::body::encryption::{CUSTOMER_ALGORITHM, SERVICE_KEY};
use crate::metadata::Metadata;

/// Older nodes take the ETag of a copy's source for its MD5.
const OPAQUE_ETAGS_SINCE: u8 = 3;

impl Metadata {
    /// Whether the ETag may be something else than the MD5. Objects of earlier releases have the MD5 all the same.
    pub fn has_opaque_etag(&self) -> bool {
        self.get(CUSTOMER_ALGORITHM).is_some() || self.get(SERVICE_KEY).is_some()
    }
    /// Whether a new object with this metadata, or a part of such an upload, gets an opaque ETag.
    pub(crate) fn gets_opaque_etag(&self, cluster_version: u8) -> bool {
        self.has_opaque_etag() && cluster_version >= OPAQUE_ETAGS_SINCE
    }
}
