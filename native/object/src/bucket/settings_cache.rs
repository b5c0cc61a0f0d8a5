//! Each core's cache of bucket settings. Every write of a setting gives the bucket a new revision, so an entry read under the current
//! revision is still valid (protocol.md, "Bucket settings").

use crate::bucket::buckets::Buckets;
use crate::bucket::settings;
use crate::error::StoreError;
use std::rc::Rc;

impl Buckets {
    /// The setting as of the revision that this node knows.
    pub async fn cached_setting(self: &Rc<Self>, bucket: &str, name: &'static str) -> Result<Option<Rc<str>>, StoreError> {
        // Found before the setting is read: one that is written meanwhile comes with a later revision.
        let view = self.find(bucket).await?;
        if let Some((known, text)) = self.settings_cache.borrow().get(name).and_then(|texts| texts.get(bucket))
            && *known == view
        {
            return Ok(text.clone());
        }
        let found = Box::pin(settings::read(self, bucket, name)).await?;
        let text: Option<Rc<str>> = found.map(|settings| settings.text.into());
        let mut texts = self.settings_cache.borrow_mut();
        texts.entry(name).or_default().insert(bucket.to_owned(), (view, text.clone()));
        Ok(text)
    }
}
