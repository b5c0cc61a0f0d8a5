//! The calls of the control plane for creations of buckets that take several writes. A served folder stores no tokens.

use crate::cache::{RawCache, read_limits};
use crate::engine::NativeEngine;
use crate::queue::Payload;
use napi::Result;
use napi_derive::napi;
use openlake_node::Storage;
use openlake_object::Condition;

#[napi]
impl NativeEngine {
    /// Creates a bucket whose record has a token until `endCreation`. With `cache`, it is a cache bucket.
    #[napi]
    pub fn begin_creation(&self, call: u32, bucket: String, cache: Option<RawCache>, token: String) -> Result<()> {
        self.run(call, async move |serving| {
            let limits = cache.as_ref().map(read_limits).transpose()?;
            match (&serving.storage, limits) {
                (Storage::Drives(store), _) => store.catalog.begin_creation(&bucket, limits, &token).await?,
                (folder, Some(limits)) => folder.create_cache_bucket(&bucket, limits).await?,
                (folder, None) => folder.create_bucket(&bucket).await?,
            };
            Ok(Payload::Nothing)
        })
    }
    /// Whether a bucket has this token.
    #[napi]
    pub fn has_creation_token(&self, call: u32, bucket: String, token: String) -> Result<()> {
        self.run(call, async move |serving| match &serving.storage {
            Storage::Drives(store) => Ok(Payload::Flag(store.catalog.has_creation_token(&bucket, &token).await?)),
            Storage::Folder(_) => Ok(Payload::Flag(false)),
        })
    }
    /// Gives a bucket a setting, unless it has that already. The flag is false if it does not have this token.
    #[napi]
    pub fn add_creation_setting(&self, call: u32, bucket: String, token: String, name: String, text: String) -> Result<()> {
        self.run(call, async move |serving| match &serving.storage {
            Storage::Drives(store) => Ok(Payload::Flag(
                store.catalog.add_creation_setting(&bucket, &token, &name, text.into()).await?,
            )),
            folder => {
                folder
                    .write_bucket_settings(&bucket, &name, Some(text.into()), Condition::None)
                    .await?;
                Ok(Payload::Flag(true))
            }
        })
    }
    /// Removes this token of a bucket, or any if none is given.
    #[napi]
    pub fn end_creation(&self, call: u32, bucket: String, token: Option<String>) -> Result<()> {
        self.run(call, async move |serving| {
            if let Storage::Drives(store) = &serving.storage {
                store.catalog.end_creation(&bucket, token.as_deref()).await?;
            }
            Ok(Payload::Nothing)
        })
    }
}
