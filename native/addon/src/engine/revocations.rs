//! The calls of the control plane for revoking access keys while an erasure set is down.

use crate::engine::NativeEngine;
use crate::queue::{Payload, RawRevocation};
use napi::{Error, Result};
use napi_derive::napi;
use openlake_node::Storage;

#[napi]
impl NativeEngine {
    /// Makes every reachable node refuse the signer whose record is `bucket`. The flag is false if nothing was stored.
    #[napi]
    pub fn revoke_signer(&self, call: u32, bucket: String, is_deletion: bool) -> Result<()> {
        self.run(call, async move |serving| match &serving.storage {
            Storage::Drives(store) => Ok(Payload::Flag(store.catalog.revoke_signer(&bucket, is_deletion).await?)),
            Storage::Folder(_) => Ok(Payload::Flag(false)),
        })
    }
    /// The revocations that are not complete. Without `isForced`, the drives are asked only if this node expects one.
    #[napi]
    pub fn list_revocations(&self, call: u32, is_forced: bool) -> Result<()> {
        self.run(call, async move |serving| {
            let pending = match &serving.storage {
                Storage::Drives(store) => store.catalog.list_revocations(is_forced).await?,
                Storage::Folder(_) => Vec::new(),
            };
            let raw = pending.into_iter().map(|revocation| RawRevocation {
                token: format!("{:016x}", revocation.token),
                is_deletion: revocation.is_deletion,
                bucket: revocation.bucket,
            });
            Ok(Payload::Revocations(raw.collect()))
        })
    }
    /// Ends a revocation whose change of the identities is enforced.
    #[napi]
    pub fn complete_revocation(&self, call: u32, token: String) -> Result<()> {
        let invalid = |_| Error::from_reason(format!("token is {token}, expected 16 hex digits"));
        let token = u64::from_str_radix(&token, 16).map_err(invalid)?;
        self.run(call, async move |serving| {
            if let Storage::Drives(store) = &serving.storage {
                store.catalog.complete_revocation(token).await?;
            }
            Ok(Payload::Nothing)
        })
    }
}
