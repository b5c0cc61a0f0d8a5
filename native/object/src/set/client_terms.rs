//! The terms of a client's operation, which are renewed when a node knows a newer revision of its bucket or its signer (protocol.md,
//! "Buckets").

use crate::error::StoreError;
use crate::set::bucket_view::{BucketView, LinkView, RESERVED_BUCKET, Terms, Versioning};
use crate::set::coordinator::Coordinator;
use crate::set::destination::Destination;
use openlake_peer::Fence;
use std::cell::Cell;
use std::time::Duration;

/// Pause before a request is sent again, if the other node has not loaded its buckets yet.
const FENCE_PAUSE: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(crate) struct ClientTerms {
    /// `None`: no client has requested the operation.
    terms: Cell<Option<Terms>>,
    /// Only a client's write of an object depends on it.
    versioning: Cell<Option<Versioning>>,
    /// Only a write on behalf of a link depends on it.
    link: Cell<Option<LinkView>>,
    gone: Cell<bool>,
    expired: Cell<bool>,
}

impl ClientTerms {
    pub(super) fn new(terms: Option<Terms>) -> ClientTerms {
        ClientTerms {
            terms: Cell::new(terms.filter(|terms| terms.fence.bucket != RESERVED_BUCKET)),
            ..ClientTerms::default()
        }
    }
    pub(super) fn current(&self) -> Option<Terms> {
        self.terms.get()
    }
    /// The terms expire if the bucket turns out to have another versioning state.
    pub fn require_versioning(&self, versioning: Versioning) {
        self.versioning.set(Some(versioning));
    }
    /// The terms expire if the bucket turns out to have another link, or none.
    pub fn require_link(&self, link: LinkView) {
        self.link.set(Some(link));
    }
    /// Whether a write would have been made differently, or not at all, under a newer view.
    fn is_outdated_by(&self, view: BucketView) -> bool {
        let as_client = |known| known != view.versioning || view.is_read_only();
        self.versioning.get().is_some_and(as_client) || self.link.get().is_some_and(|known| Some(known) != view.link)
    }
    /// What a write does with the version that it replaces.
    pub fn versioning(&self) -> Versioning {
        self.versioning.get().unwrap_or_default()
    }
    /// Whether the bucket turned out to be deleted.
    pub fn is_bucket_gone(&self) -> bool {
        self.gone.get()
    }
    /// Whether the client's request may no longer be allowed. A node that only responds `Behind` may not have loaded its tables yet.
    pub fn have_expired(&self) -> bool {
        self.expired.get()
    }
    /// Reads the records of the bucket and the signer again. Returns whether a request for a key of `bucket` that was sent under `old` may be sent again.
    pub(super) async fn renew(&self, coordinator: &Coordinator, destination: &Destination, bucket: u64, old: Fence) -> bool {
        if let Some(terms) = self.terms.get().filter(|terms| terms.fence == old) {
            let mut signer = old.signer;
            if let Some(known) = terms.signer() {
                match coordinator.renewed_signer(known).await {
                    Ok(newer) if known.has_access_of(newer) => signer = Some(newer.fence()),
                    Err(error) if error.is_outage() => return false,
                    // The client may have lost the permission, or its access key.
                    _ => return self.expire(destination),
                }
            }
            match coordinator.renewed_view(old.bucket).await {
                // Its client may send it again.
                Ok(view) if view.id == old.bucket && view.revision != old.revision && self.is_outdated_by(view) => {
                    return self.expire(destination);
                }
                // The request may no longer be authorized.
                Ok(view) if view.id == old.bucket && terms.are_out_of_date(view) => return self.expire(destination),
                Ok(view) if view.id == old.bucket && (view.revision != old.revision || signer != old.signer) => {
                    let fence = Fence {
                        signer,
                        ..view.terms().fence
                    };
                    self.terms.set(Some(Terms { fence, ..terms }));
                    // A request that began before a resize must not undo it.
                    destination.set_limits(coordinator, bucket, view.cache);
                }
                // The other node has not loaded its buckets, or heard of the change first.
                Ok(view) if view.id == old.bucket => coordinator.runtime.sleep(FENCE_PAUSE).await,
                Ok(_) | Err(StoreError::NoSuchBucket) => {
                    self.gone.set(true);
                    return self.expire(destination);
                }
                Err(_) => return false,
            }
        }
        true
    }
    /// Returns false: the request is not sent again.
    fn expire(&self, destination: &Destination) -> bool {
        self.expired.set(true);
        destination.target.note_terms_expired();
        false
    }
}
