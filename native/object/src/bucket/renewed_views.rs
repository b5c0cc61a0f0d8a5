//! Reads the record of a bucket or a signer again, for a request that met a newer revision (protocol.md, "Authorization").

use crate::bucket::buckets::Buckets;
use crate::bucket::lookup::live_record;
use crate::bucket::settings::SIGNER;
use crate::error::StoreError;
use crate::set::bucket_view::{BucketView, SignerView};
use crate::set::coordinator::BucketRevisions;
use futures_util::future::LocalBoxFuture;
use std::rc::Rc;

impl BucketRevisions for Buckets {
    fn renew(self: Rc<Self>, bucket: u64) -> LocalBoxFuture<'static, Result<BucketView, StoreError>> {
        Box::pin(async move { Ok(live_record(&self, &name_of(&self, bucket)?).await?.view) })
    }
    fn renew_signer(self: Rc<Self>, known: SignerView) -> LocalBoxFuture<'static, Result<SignerView, StoreError>> {
        Box::pin(async move {
            let fence = known.fence();
            let name = name_of(&self, fence.id)?;
            let record = live_record(&self, &name).await?.view;
            if record.id != fence.id {
                return Err(StoreError::NoSuchBucket);
            }
            if record.revision == fence.revision {
                return Ok(known);
            }
            // Read after the record: a text that is written meanwhile comes with a later revision.
            let text = self.cached_setting(&name, SIGNER).await?;
            Ok(SignerView::new(record, text.as_deref().unwrap_or_default()))
        })
    }
}

fn name_of(buckets: &Buckets, bucket: u64) -> Result<String, StoreError> {
    let unknown = || StoreError::Unavailable(format!("the name of bucket {bucket:016x} is unknown to this node"));
    buckets.table.name_of(bucket).ok_or_else(unknown)
}
