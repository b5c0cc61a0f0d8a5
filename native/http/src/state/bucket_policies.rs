//! The policies of buckets. Each core decodes them once for each revision of the bucket.

use crate::objects::Objects;
use foldhash::HashMap;
use openlake_object::{ACCESS_SETTINGS, Access, BucketView, StoreError};
use openlake_policy::ResourcePolicies;
use std::cell::RefCell;
use std::rc::Rc;

/// The size of the cache.
const MAX_BUCKETS: usize = 4096;

/// A bucket's policy, ACL and public access block.
#[derive(Debug)]
pub(crate) struct BucketPolicies {
    /// The stored form, for the control plane.
    pub encoded: [Rc<str>; 3],
    pub decoded: ResourcePolicies,
}

/// The cache of one core.
#[derive(Default)]
pub(crate) struct KnownPolicies(RefCell<HashMap<String, (BucketView, Rc<BucketPolicies>)>>);

impl KnownPolicies {
    /// The policies of a bucket, and the view under which they were read. `None`: it never had any.
    pub(crate) async fn of<O: Objects>(&self, objects: &O, bucket: &str) -> Result<(BucketView, Option<Rc<BucketPolicies>>), StoreError> {
        // Found before the settings are read: what is written meanwhile comes with a later revision.
        let view = objects.bucket(bucket).await?;
        if matches!(view.access, Access::Owner | Access::Marked(0)) {
            return Ok((view, None));
        }
        if let Some((known, policies)) = self.0.borrow().get(bucket)
            && *known == view
        {
            return Ok((view, Some(policies.clone())));
        }
        let [policy, acl, block] = ACCESS_SETTINGS.map(|name| objects.bucket_setting(bucket, name, false));
        let (policy, acl, block) = futures_util::join!(policy, acl, block);
        let encoded = [policy?, acl?, block?].map(Option::unwrap_or_default);
        let decoded = ResourcePolicies::decode(encoded.each_ref().map(|text| &**text)).unwrap_or_else(|_| ResourcePolicies::deny_all());
        let policies = Rc::new(BucketPolicies { encoded, decoded });
        let mut known = self.0.borrow_mut();
        if known.len() >= MAX_BUCKETS {
            known.clear();
        }
        known.insert(bucket.to_owned(), (view, policies.clone()));
        Ok((view, Some(policies)))
    }
    /// The same without the view. A missing bucket has none; the operation reports that it is missing.
    pub(crate) async fn if_any<O: Objects>(&self, objects: &O, bucket: &str) -> Result<Option<Rc<BucketPolicies>>, StoreError> {
        match self.of(objects, bucket).await {
            Ok((_, policies)) => Ok(policies),
            Err(StoreError::NoSuchBucket) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
