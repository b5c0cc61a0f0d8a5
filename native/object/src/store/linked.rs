//! What requests on a linked bucket need beyond its drives. A trait, because links work through the store.

use crate::error::{Pending, StoreError};
use crate::list::page::Listing;
use crate::metadata::version_id::VersionId;
use crate::set::bucket_view::BucketView;
use crate::store::get::{Opened, Purpose, Range};
use bytes::Bytes;
use std::cell::OnceCell;
use std::rc::{Rc, Weak};

/// What a client is about to write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Write {
    /// An object, an upload or a part.
    Data,
    /// Anything else.
    Change,
}

pub(crate) trait LinkedBuckets {
    /// Opens an object, also if only the remote has its data.
    fn get(
        self: Rc<Self>,
        bucket: BucketView,
        object: (Bytes, Option<VersionId>),
        read: (Option<Range>, Purpose),
    ) -> Pending<'static, Opened>;
    /// Gives a key the record that the remote calls for, unless it has a complete one.
    fn look_up<'a>(&'a self, bucket: BucketView, key: &'a Bytes) -> Pending<'a, ()>;
    fn admit_write<'a>(&'a self, bucket: BucketView, key: &'a Bytes, write: Write) -> Pending<'a, ()>;
    /// Returns once the listing cannot miss a key of the remote.
    fn await_import<'a>(&'a self, bucket: BucketView, listing: &'a Listing) -> Pending<'a, ()>;
    fn note_hit(&self, bucket: BucketView, key: &[u8]);
}

/// A store's way to its core's links. Ordinary buckets do not use it.
#[derive(Default)]
pub(crate) struct LinkHooks(OnceCell<Weak<dyn LinkedBuckets>>);

impl LinkHooks {
    pub fn set(&self, links: Weak<dyn LinkedBuckets>) {
        let _ = self.0.set(links);
    }
    pub fn get(&self) -> Result<Rc<dyn LinkedBuckets>, StoreError> {
        let links = self.0.get().and_then(Weak::upgrade);
        links.ok_or_else(|| StoreError::Unavailable("this node does not serve linked buckets yet".to_owned()))
    }
    /// Precedes a client's write. `reads`: it depends on the key's object, which may be known only to the remote.
    pub async fn admit_write(&self, bucket: BucketView, key: &Bytes, write: Write, reads: bool) -> Result<(), StoreError> {
        if bucket.link.is_some() {
            self.get()?.admit_write(bucket, key, write).await?;
        }
        if reads { self.look_up(bucket, key).await } else { Ok(()) }
    }
    pub async fn look_up(&self, bucket: BucketView, key: &Bytes) -> Result<(), StoreError> {
        match bucket.imports() {
            true => self.get()?.look_up(bucket, key).await,
            false => Ok(()),
        }
    }
    pub async fn await_import(&self, bucket: BucketView, listing: &Listing) -> Result<(), StoreError> {
        match bucket.imports() {
            true => self.get()?.await_import(bucket, listing).await,
            false => Ok(()),
        }
    }
}
