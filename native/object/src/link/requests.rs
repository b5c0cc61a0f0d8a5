//! What the store asks of links for a client's request.

use crate::error::{BodyError, Pending, StoreError};
use crate::link::context::{Context, Link};
use crate::link::node::Count;
use crate::list::page::Listing;
use crate::metadata::version_id::VersionId;
use crate::set::bucket_view::BucketView;
use crate::store::get::{Opened, Purpose, Range};
use crate::store::linked::{LinkedBuckets, Write};
use bytes::Bytes;
use std::rc::Rc;
use std::time::Duration;

const BACKLOG_KNOWN_FOR: Duration = Duration::from_secs(1);

/// Lives as long as the core's tasks.
pub(super) struct Requests(pub Rc<Context>);

impl Drop for Requests {
    fn drop(&mut self) {
        self.0.forget_links(|_| false);
    }
}

impl LinkedBuckets for Requests {
    fn get(
        self: Rc<Self>,
        bucket: BucketView,
        object: (Bytes, Option<VersionId>),
        read: (Option<Range>, Purpose),
    ) -> Pending<'static, Opened> {
        Box::pin(self.0.clone().get(bucket, object, read))
    }
    fn look_up<'a>(&'a self, bucket: BucketView, key: &'a Bytes) -> Pending<'a, ()> {
        Box::pin(self.0.look_up(bucket, key))
    }
    fn admit_write<'a>(&'a self, bucket: BucketView, key: &'a Bytes, write: Write) -> Pending<'a, ()> {
        Box::pin(async move {
            if bucket.is_read_only() {
                let message = "The bucket is linked to a remote in the mode ReadOnly.";
                return Err(StoreError::Body(BodyError::new("AccessDenied", message)));
            }
            if write == Write::Change {
                return Ok(());
            }
            let link = match self.0.link_of(bucket).await {
                // The write is safe without the link's settings, and must not fail because the bucket was just unlinked.
                Err(StoreError::Unavailable(_)) => return Ok(()),
                link => link?,
            };
            link.settings.remote_key(key).map_err(|failure| StoreError::Invalid(failure.text))?;
            link.check_backlog().await
        })
    }
    fn await_import<'a>(&'a self, bucket: BucketView, listing: &'a Listing) -> Pending<'a, ()> {
        Box::pin(async move { Box::pin(self.0.link_of(bucket).await?.await_import(listing)).await })
    }
    fn note_hit(&self, bucket: BucketView, key: &[u8]) {
        self.0.note_read(bucket.id, key, Count::Hits);
    }
}

impl Link {
    /// Refuses new data while too much is pending. One write a second reads the leader's count, and the others use the last one.
    async fn check_backlog(&self) -> Result<(), StoreError> {
        let (most, (mut bytes, known_until)) = (self.settings.max_pending_bytes, self.backlog.get());
        if most == 0 {
            return Ok(());
        }
        if self.coordinator().runtime.now() >= known_until {
            let until = self.coordinator().after(BACKLOG_KNOWN_FOR);
            self.backlog.set((bytes, until));
            bytes = Box::pin(self.state()).await.map_or(bytes, |state| state.backlog.bytes);
            self.backlog.set((bytes, until));
        }
        if bytes < most {
            return Ok(());
        }
        let message = format!("The bucket has {bytes} bytes that have not reached its remote, and its link allows {most}.");
        Err(StoreError::Body(BodyError::new("SlowDown", message)))
    }
}
