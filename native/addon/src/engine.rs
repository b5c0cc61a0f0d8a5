//! The engine that JavaScript starts, and its calls.

mod creations;
mod links;
mod load;
mod requesters;
mod revocations;
mod storage_network;

use crate::admin_request::{AdminRequest, admin_request};
use crate::cache::RawCache;
use crate::certificates::read_tables;
use crate::config::folder::{FolderConfig, plan_folder};
use crate::config::live::{LiveConfig, plan_live};
use crate::config::{EngineConfig, node_settings, plan_engine};
use crate::convert::{RawBatch, RawCondition, RawPart, RawQuery};
use crate::places::{object_place, read_version, upload_place};
use crate::primitives::Outcome;
use crate::queue::{Completion, Payload};
use crate::start::{Checked, Running, start};
use crate::versions::RawLockChange;
use crate::{allocator, convert, primitives, status, versions};
use napi::bindgen_prelude::{Buffer, Function};
use napi::{Error, Result};
use napi_derive::napi;
use openlake_io::Instant;
use openlake_node::{Node, Serving};
use openlake_object::on_behalf_of;
use std::cell::Cell;
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

/// A running engine. After `release` every call is refused.
#[napi]
pub struct NativeEngine {
    running: Option<Running>,
    /// The last call that was announced as a client's, and when its request began.
    client_call: Cell<Option<(u32, Instant)>>,
}

/// Starts all cores; the call completes when all of them serve. `settings` is JSON, for `Tables` and `NodeSettings`.
#[napi]
pub fn start_engine(call: u32, mut config: EngineConfig, settings: String, wake: Function<'_, (), ()>) -> Result<NativeEngine> {
    let tables = read_tables(&settings, config.s3_tls.take());
    allocator::set_budget(config.memory_bytes as u64);
    let plan = node_settings(&settings).and_then(|settings| plan_engine(config, settings));
    let running = Some(start(call, plan, tables, wake)?);
    let client_call = Cell::default();
    Ok(NativeEngine { running, client_call })
}

/// Like `startEngine`, but serves a local directory instead of drives.
#[napi]
pub fn serve_folder(call: u32, config: FolderConfig, settings: String, wake: Function<'_, (), ()>) -> Result<NativeEngine> {
    let plan = node_settings(&settings).and_then(|settings| plan_folder(config, settings));
    let running = Some(start(call, plan, read_tables(&settings, None), wake)?);
    let client_call = Cell::default();
    Ok(NativeEngine { running, client_call })
}

#[napi]
impl NativeEngine {
    /// All events since the last call.
    #[napi]
    pub fn take(&self) -> Result<RawBatch> {
        Ok(convert::batch_object(self.running()?.queue.take()))
    }
    /// Signals that the control plane is responsive.
    #[napi]
    pub fn heartbeat(&self) -> Result<()> {
        self.node()?.heartbeat();
        Ok(())
    }
    /// Lets the allocator return free memory.
    #[napi]
    pub fn trim_memory(&self) {
        allocator::trim();
    }
    /// Measures the memory of the process. Linux only.
    #[napi]
    pub fn memory(&self) -> Option<allocator::NativeMemory> {
        allocator::measure()
    }
    /// Answers a request for the control plane. `operation`: its name.
    #[napi]
    pub fn reply(&self, id: f64, status: u32, headers: Vec<String>, body: Buffer, operation: String) -> Result<()> {
        self.node()?
            .reply(id as u64, convert::control_reply(status, headers, body.into(), operation));
        Ok(())
    }
    /// Writes an IAM operation of the admin port to the access log.
    #[napi]
    pub fn log_admin_request(&self, entry: AdminRequest) -> Result<()> {
        let (request, about) = admin_request(entry);
        self.node()?
            .run_on_any(move |serving| async move { serving.server.log_admin_request(&request, &about) });
        Ok(())
    }
    /// Replaces settings, secrets, certificates and addresses. If one of them is invalid, nothing changes.
    #[napi(catch_unwind)]
    pub fn reload(&self, settings: String, config: LiveConfig) -> Result<()> {
        plan_live(&settings, config).map_err(Error::from_reason)?.apply(self.node()?);
        Ok(())
    }
    /// Begins to serve S3.
    #[napi]
    pub fn open(&self) -> Result<()> {
        self.node()?.open();
        Ok(())
    }
    /// Registers the drives in the cluster and loads the bucket table.
    #[napi]
    pub fn join(&self, call: u32) -> Result<()> {
        let plan = &self.node()?.plan;
        let (cluster, bootstrap) = (plan.cluster, plan.bootstrap);
        self.run(call, move |serving| primitives::join(serving, cluster, bootstrap))
    }
    /// After `join`: ends when this node's drives serve, or have taken too long.
    #[napi]
    pub fn wait_for_drives(&self, call: u32) -> Result<()> {
        openlake_node::wait_for_drives(self.node()?, self.completion(call)?.into_done());
        Ok(())
    }
    /// The progress of `join`, and what it waits for.
    #[napi]
    pub fn join_status(&self) -> Result<String> {
        Ok(self.node()?.join_status())
    }
    /// Marks the node not ready. It continues to serve S3, but closes each connection after its response.
    #[napi]
    pub fn leave(&self) -> Result<()> {
        self.node()?.leave();
        Ok(())
    }
    /// Lets the drives that are rolled back serve what they have.
    #[napi]
    pub fn accept_rollbacks(&self) -> Result<()> {
        self.node()?.accept_rollbacks();
        Ok(())
    }
    /// Closes the S3 port; ends after the last connection. Clients have up to `grace_ms` to close theirs.
    #[napi]
    pub fn drain(&self, call: u32, grace_ms: u32) -> Result<()> {
        let grace = Duration::from_millis(grace_ms.into());
        openlake_node::drain(self.node()?, grace, self.completion(call)?.into_done());
        Ok(())
    }
    /// Closes links and drives and ends all cores.
    #[napi]
    pub fn stop(&self, call: u32) -> Result<()> {
        openlake_node::stop(self.node()?, self.completion(call)?.into_done());
        Ok(())
    }
    /// Releases the engine, which should be stopped by then. All further calls are refused.
    #[napi]
    pub fn release(&mut self) {
        self.running = None;
    }
    /// State and counters.
    #[napi]
    pub fn status(&self, call: u32) -> Result<()> {
        let completion = self.completion(call)?;
        let report = move |status| completion.finish(Ok(Payload::Status(Box::new(status::status_object(status)))));
        openlake_node::gather_status(self.node()?, Box::new(report));
        Ok(())
    }
    /// The layout record of an open drive.
    #[napi]
    pub fn read_layout(&self, call: u32, drive: u32) -> Result<()> {
        openlake_node::read_layout(self.node()?, drive, self.completion(call)?.into_layout_read());
        Ok(())
    }
    /// Replaces the layout record of an open drive.
    #[napi]
    pub fn write_layout(&self, call: u32, drive: u32, record: Buffer) -> Result<()> {
        openlake_node::write_layout(self.node()?, drive, record.into(), self.completion(call)?.into_done());
        Ok(())
    }
    /// A page of keys.
    #[napi]
    pub fn list_objects(&self, call: u32, query: RawQuery) -> Result<()> {
        let query = convert::list_query(query);
        self.run(call, move |serving| primitives::list_objects(serving, query))
    }
    /// A page of incomplete multipart uploads.
    #[napi]
    pub fn list_uploads(&self, call: u32, query: RawQuery) -> Result<()> {
        let query = convert::list_query(query);
        self.run(call, move |serving| primitives::list_uploads(serving, query))
    }
    /// A page of versions. `version`: the last listed version of the key `after`; absent if all were listed.
    #[napi]
    pub fn list_versions(&self, call: u32, query: RawQuery, version: Option<String>) -> Result<()> {
        let (query, version) = (convert::list_query(query), version.as_deref().map(read_version).transpose()?);
        self.run(call, move |serving| versions::list_versions(serving, query, version))
    }
    /// A page of what the remaining drives of a set know of, in the format of versions. `kind`: `current`, `noncurrent` or `uploads`.
    #[napi]
    pub fn list_remains(&self, call: u32, query: RawQuery, set: u32, kind: String) -> Result<()> {
        let query = convert::list_query(query);
        self.run(call, move |serving| versions::list_remains(serving, query, set, kind))
    }
    /// An object's metadata. Without `version`: of the current version.
    #[napi]
    pub fn head_object(&self, call: u32, bucket: String, key: String, version: Option<String>) -> Result<()> {
        let place = object_place(bucket, key, version)?;
        self.run(call, move |serving| primitives::head_object(serving, place))
    }
    /// An object's metadata and parts.
    #[napi]
    pub fn object_parts(&self, call: u32, bucket: String, key: String, version: Option<String>, after: u16, limit: u16) -> Result<()> {
        let place = object_place(bucket, key, version)?;
        let range = convert::part_range(after, limit);
        self.run(call, move |serving| primitives::object_parts(serving, place, range))
    }
    /// Replaces the tags of an object.
    #[napi]
    pub fn replace_tags(
        &self,
        call: u32,
        bucket: String,
        key: String,
        version: Option<String>,
        change: primitives::RawTagChange,
    ) -> Result<()> {
        let place = object_place(bucket, key, version)?;
        self.run(call, move |serving| primitives::replace_tags(serving, place, change))
    }
    /// Deletes an object.
    #[napi]
    pub fn delete_object(&self, call: u32, bucket: String, key: String, condition: RawCondition) -> Result<()> {
        let condition = convert::condition(&condition);
        self.run(call, move |serving| {
            primitives::delete_object(serving, bucket, key.into(), condition)
        })
    }
    /// Removes one version of an object permanently.
    #[napi]
    pub fn delete_version(&self, call: u32, bucket: String, key: String, version: String, bypasses_governance: bool) -> Result<()> {
        let place = object_place(bucket, key, Some(version))?;
        self.run(call, move |serving| versions::delete_version(serving, place, bypasses_governance))
    }
    /// The versioning state of a bucket; absent if versioning was never enabled.
    #[napi]
    pub fn read_versioning(&self, call: u32, bucket: String) -> Result<()> {
        self.run(call, move |serving| versions::read_versioning(serving, bucket))
    }
    /// Enables or suspends versioning.
    #[napi]
    pub fn write_versioning(&self, call: u32, bucket: String, is_enabled: bool) -> Result<()> {
        self.run(call, move |serving| versions::write_versioning(serving, bucket, is_enabled))
    }
    /// Enables Object Lock, which is irreversible.
    #[napi]
    pub fn write_object_lock(&self, call: u32, bucket: String, text: String) -> Result<()> {
        self.run(call, move |serving| versions::write_object_lock(serving, bucket, text))
    }
    /// Changes a version's retention or legal hold.
    #[napi]
    pub fn change_lock(&self, call: u32, bucket: String, key: String, version: Option<String>, change: RawLockChange) -> Result<()> {
        let place = object_place(bucket, key, version)?;
        self.run(call, move |serving| versions::change_lock(serving, place, change))
    }
    /// The newest protocol version that every node understands.
    #[napi]
    pub fn cluster_version(&self, call: u32) -> Result<()> {
        self.run(call, async |serving| Ok(Payload::ClusterVersion(serving.storage.cluster_version())))
    }
    /// Whether a bucket exists.
    #[napi]
    pub fn head_bucket(&self, call: u32, bucket: String) -> Result<()> {
        self.run(call, move |serving| primitives::head_bucket(serving, bucket))
    }
    /// Creates a bucket.
    #[napi]
    pub fn create_bucket(&self, call: u32, bucket: String) -> Result<()> {
        self.run(call, move |serving| primitives::create_bucket(serving, bucket))
    }
    /// Creates a cache bucket.
    #[napi]
    pub fn create_cache_bucket(&self, call: u32, bucket: String, cache: RawCache) -> Result<()> {
        self.run(call, move |serving| primitives::create_cache_bucket(serving, bucket, cache))
    }
    /// Replaces the limits of a cache bucket.
    #[napi]
    pub fn resize_cache(&self, call: u32, bucket: String, cache: RawCache) -> Result<()> {
        self.run(call, move |serving| primitives::resize_cache(serving, bucket, cache))
    }
    /// Deletes a bucket.
    #[napi]
    pub fn delete_bucket(&self, call: u32, bucket: String) -> Result<()> {
        self.run(call, move |serving| primitives::delete_bucket(serving, bucket))
    }
    /// A page of buckets.
    #[napi]
    pub fn list_buckets(&self, call: u32, prefix: String, after: String, limit: u32, is_hidden: bool) -> Result<()> {
        let query = convert::bucket_query(prefix, after, limit, is_hidden);
        self.run(call, move |serving| primitives::list_buckets(serving, query))
    }
    /// The usage of one bucket, or of all.
    #[napi]
    pub fn usage(&self, call: u32, bucket: Option<String>) -> Result<()> {
        self.run(call, move |serving| primitives::usage(serving, bucket))
    }
    /// A setting of a bucket by its name.
    #[napi]
    pub fn read_bucket_settings(&self, call: u32, bucket: String, name: String, is_applied: bool) -> Result<()> {
        self.run(call, move |serving| {
            primitives::read_bucket_settings(serving, bucket, name, is_applied)
        })
    }
    /// Replaces a setting of a bucket, or removes it if there is no text.
    #[napi]
    pub fn write_bucket_settings(
        &self,
        call: u32,
        bucket: String,
        name: String,
        text: Option<String>,
        condition: RawCondition,
    ) -> Result<()> {
        let condition = convert::condition(&condition);
        self.run(call, move |serving| {
            primitives::write_bucket_settings(serving, bucket, name, text, condition)
        })
    }
    /// Creates a multipart upload. `headers`: those of the request; `checksum`: algorithm and type of the checksum that it asks for, as
    /// headers.
    #[napi]
    pub fn create_upload(&self, call: u32, bucket: String, key: String, headers: Vec<String>, checksum: Vec<String>) -> Result<()> {
        let (headers, checksum) = (convert::pairs(headers), convert::pairs(checksum));
        self.run(call, move |serving| {
            primitives::create_upload(serving, bucket, key.into(), headers, checksum)
        })
    }
    /// Parts of an upload.
    #[napi]
    pub fn list_parts(&self, call: u32, bucket: String, key: String, upload: String, after: u16, limit: u16) -> Result<()> {
        let place = upload_place(bucket, key, &upload)?;
        let range = convert::part_range(after, limit);
        self.run(call, move |serving| primitives::list_parts(serving, place, range))
    }
    /// Completes a multipart upload.
    #[napi]
    pub fn complete_upload(
        &self,
        call: u32,
        bucket: String,
        key: String,
        upload: String,
        parts: Vec<RawPart>,
        condition: RawCondition,
    ) -> Result<()> {
        let place = upload_place(bucket, key, &upload)?;
        let parts: Checked<Vec<_>> = parts.iter().map(convert::complete_part).collect();
        let (parts, terms) = (parts.map_err(Error::from_reason)?, convert::complete_terms(condition));
        self.run(call, move |serving| primitives::complete_upload(serving, place, parts, terms))
    }
    /// Aborts an upload.
    #[napi]
    pub fn abort_upload(&self, call: u32, bucket: String, key: String, upload: String) -> Result<()> {
        let place = upload_place(bucket, key, &upload)?;
        self.run(call, move |serving| primitives::abort_upload(serving, place))
    }

    fn running(&self) -> Result<&Running> {
        self.running.as_ref().ok_or_else(|| Error::from_reason("the engine was released"))
    }
    fn node(&self) -> Result<&Arc<Node>> {
        Ok(&self.running()?.node)
    }
    fn completion(&self, call: u32) -> Result<Completion> {
        Ok(Completion::new(call, &self.running()?.queue))
    }
    /// Runs a call on one of the cores, and ends it with the outcome.
    fn run<Work, Task>(&self, call: u32, work: Work) -> Result<()>
    where
        Work: FnOnce(Serving) -> Task + Send + 'static,
        Task: Future<Output = Outcome> + 'static,
    {
        let completion = self.completion(call)?;
        let client_call = self.client_call.take().filter(|(announced, _)| *announced == call);
        self.node()?.run_on_any(move |serving| async move {
            let requester = client_call.map(|(_, began)| serving.requester_of_call(call, began));
            completion.finish(on_behalf_of(requester, pin!(work(serving))).await);
        });
        Ok(())
    }
}
