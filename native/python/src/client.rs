//! The class `openlake._native.Client`.

use crate::files;
use crate::gpu::open_gpu;
use crate::memory::{Memory, disjoint_groups};
use crate::new_bytes::{BytesAllocator, NewBytes};
use crate::operation::{call_back, exception, raise, run};
use crate::ranges;
use crate::stats::describe;
use crate::tuples::{Pairs, Version, info_of, version_of};
use openlake_client::{
    Buffer, CaBundle, Call, Cluster, ClusterIdentity, Config, Credentials, Custom, Endpoint, Existing, Listing, ObjectInfo, Transport,
};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The attributes of `openlake._settings.Settings`.
#[derive(FromPyObject)]
pub(crate) struct Settings {
    transport: String,
    rdma_devices: Vec<String>,
    endpoint_url: String,
    region: String,
    ca_pem: Option<String>,
    virtual_host: Option<bool>,
    upload_checksums: bool,
    concurrency: usize,
    timeout_ms: u64,
    max_attempts: u32,
    wait_for_rate_limits: bool,
}

/// Objects with their URLs, times and storage classes, the URLs of folders, and the continuation token.
type Listed = (Vec<(String, Version, Option<u64>, Option<String>)>, Vec<String>, Option<String>);
/// Size, ETag and CRC.
type Part = (u64, String, Option<u64>);
/// The names and URLs of the nodes, the cluster's ID, and whether every node reports it.
type KnownNodes = (Vec<(String, String)>, Option<String>);

fn existing(is_exclusive: bool) -> Existing {
    if is_exclusive { Existing::Keep } else { Existing::Replace }
}

#[pyclass(frozen, module = "openlake._native")]
pub(crate) struct Client {
    client: openlake_client::Client,
    transport: Transport,
}

/// Whether the process has logged why it leaves its NIC idle. A forked child inherits this, so the workers of a loader stay silent.
static HAS_EXPLAINED: AtomicBool = AtomicBool::new(false);

impl Client {
    /// As [`run`], for an operation that may use RDMA. It logs on this thread, because a handler may itself be using the client.
    fn transfer<T: Send>(
        &self,
        py: Python<'_>,
        watch: &Py<PyAny>,
        total_bytes: usize,
        operation: impl FnOnce(&Call<'_>) -> openlake_client::Result<T> + Send,
    ) -> PyResult<T> {
        let value = run(py, watch, total_bytes, operation)?;
        if !HAS_EXPLAINED.load(Ordering::Relaxed)
            && let Some(message) = self.client.missing_trust()
            && !HAS_EXPLAINED.swap(true, Ordering::Relaxed)
        {
            py.import("openlake._transports")?.call_method1("explain_idle_nic", (message,))?;
        }
        Ok(value)
    }
}

#[pymethods]
impl Client {
    #[new]
    fn new(py: Python<'_>, settings: Settings) -> PyResult<Client> {
        let ca_bundle = settings.ca_pem.as_deref().map(CaBundle::new).transpose();
        let transport = Transport::parse(&settings.transport).map_err(|error| raise(py, &error))?;
        let config = Config {
            transport,
            rdma_devices: settings.rdma_devices,
            endpoint: Endpoint::parse(&settings.endpoint_url).map_err(|error| raise(py, &error))?,
            region: settings.region,
            ca_bundle: ca_bundle.map_err(|reason| PyValueError::new_err(format!("ca_bundle: {reason}")))?,
            virtual_host: settings.virtual_host,
            upload_checksums: settings.upload_checksums,
            concurrency: settings.concurrency,
            max_connections: None,
            timeout: Duration::from_millis(settings.timeout_ms),
            max_attempts: settings.max_attempts,
            waits_for_rate_limits: settings.wait_for_rate_limits,
        };
        let client = openlake_client::Client::new(config).map_err(|error| raise(py, &error))?;
        Ok(Client { client, transport })
    }

    fn set_credentials(&self, py: Python<'_>, access_key: String, secret_key: String, session_token: Option<String>) -> PyResult<()> {
        let credentials = Credentials {
            access_key,
            secret_key,
            session_token,
        };
        self.client.set_credentials(credentials).map_err(|error| raise(py, &error))
    }

    fn before_loading_libfabric(&self, prepare: Py<PyAny>) {
        let prepare = move || {
            let call = |py: Python<'_>| prepare.call0(py).and_then(|refusal| refusal.extract::<Option<String>>(py));
            let refusal = Python::try_attach(|py| call(py).unwrap_or_else(|error| Some(error.to_string())));
            refusal.unwrap_or_else(|| Some("Python is exiting".to_owned())).map_or(Ok(()), Err)
        };
        self.client.before_loading_libfabric(prepare);
    }

    fn known_nodes(&self) -> KnownNodes {
        let Cluster { identity, nodes, .. } = self.client.known_nodes();
        let nodes = nodes.into_iter().map(|(name, address)| (name, address.url()));
        (nodes.collect(), identity.id)
    }

    fn inherit_nodes(&self, py: Python<'_>, nodes: Vec<(String, String)>, id: Option<String>) -> PyResult<()> {
        let parsed = nodes
            .into_iter()
            .map(|(name, url)| Endpoint::parse(&url).map(|address| (name, address)));
        let nodes = parsed.collect::<Result<_, _>>().map_err(|error| raise(py, &error))?;
        let identity = ClusterIdentity { id };
        self.client.inherit_nodes(Cluster::new(identity, nodes));
        Ok(())
    }

    fn get(&self, py: Python<'_>, watch: Py<PyAny>, url: &str) -> PyResult<Py<PyAny>> {
        self.transfer(py, &watch, 0, |call| self.client.get(call, url, &BytesAllocator))
            .map(NewBytes::into_object)
    }

    fn get_into(&self, py: Python<'_>, watch: Py<PyAny>, url: &str, offset: u64, buffer: Bound<'_, PyAny>) -> PyResult<u64> {
        let mut memory = Memory::borrow(buffer, true)?;
        // SAFETY: it was borrowed for writing, and this is its only slice.
        let target = unsafe { memory.as_target() };
        self.transfer(py, &watch, 0, |call| self.client.get_into(call, url, offset, target))
    }

    fn get_ranges_into(
        &self,
        py: Python<'_>,
        watch: Py<PyAny>,
        url: &str,
        version: Option<Version>,
        ranges: Vec<(u64, Bound<'_, PyAny>)>,
    ) -> PyResult<Option<Version>> {
        let mut targets = Vec::with_capacity(ranges.len());
        for (offset, buffer) in ranges {
            targets.push((offset, Memory::borrow(buffer, true)?));
        }
        let mut version = version.map(info_of);
        for mut group in disjoint_groups(targets) {
            let mut slices = Vec::with_capacity(group.len());
            for (offset, memory) in &mut group {
                // SAFETY: it was borrowed for writing, the members of a group do not overlap, and groups are read one after another.
                let target = unsafe { memory.as_target() };
                slices.push((*offset, target));
            }
            let total_bytes = slices.iter().map(|(_, target)| target.len()).sum();
            let read = self.transfer(py, &watch, total_bytes, |call| {
                self.client.get_ranges(call, url, version.as_ref(), &mut slices)
            })?;
            version = Some(read);
        }
        Ok(version.map(version_of))
    }

    fn gather(&self, watch: Bound<'_, PyAny>, objects: Vec<ranges::Object<'_>>) -> PyResult<Vec<bool>> {
        ranges::gather(&self.client, watch, objects)
    }

    /// Also returns whether the bucket is a cache. `_put_mode.py` describes the modes.
    fn put_from(
        &self,
        py: Python<'_>,
        watch: Py<PyAny>,
        url: &str,
        buffers: Vec<Bound<'_, PyAny>>,
        mode: &str,
        headers: Pairs,
    ) -> PyResult<(Version, bool)> {
        let existing = match mode {
            "once" => Existing::ReplaceOnce,
            _ => existing(mode == "exclusive"),
        };
        let sources = buffers.into_iter().map(|buffer| Memory::borrow(buffer, false));
        let sources = sources.collect::<PyResult<Vec<_>>>()?;
        let slices: Vec<Buffer<'_>> = sources.iter().map(Memory::as_source).collect();
        let total_bytes = slices.iter().map(|slice| slice.len()).sum();
        let info = self.transfer(py, &watch, total_bytes, |call| {
            call.set_waits_for_sets(mode != "movable");
            self.client.put(call, url, &slices, existing, &headers)
        })?;
        let in_cache = info.in_cache;
        Ok((version_of(info), in_cache))
    }

    fn put_many(&self, watch: Bound<'_, PyAny>, objects: Vec<files::Object<'_>>) -> PyResult<Vec<Option<Py<PyAny>>>> {
        files::put_many(&self.client, watch, &objects)
    }

    fn read_through(
        &self,
        watch: Py<PyAny>,
        object: (String, Version),
        range: (u64, u64),
        window: Bound<'_, PyAny>,
        flush: Py<PyAny>,
    ) -> PyResult<u64> {
        files::read_through(&self.client, &watch, object, range.0..range.1, window, &flush)
    }

    fn create_upload(&self, py: Python<'_>, watch: Py<PyAny>, url: &str, headers: Pairs) -> PyResult<String> {
        run(py, &watch, 0, |call| self.client.create_upload(call, url, &headers))
    }

    fn upload_part(
        &self,
        py: Python<'_>,
        watch: Py<PyAny>,
        upload: (String, String),
        number: u32,
        buffer: Bound<'_, PyAny>,
    ) -> PyResult<Part> {
        let source = Memory::borrow(buffer, false)?;
        let slices = [source.as_source()];
        let part = self.transfer(py, &watch, slices[0].len(), |call| {
            self.client.upload_part(call, (&upload.0, &upload.1), number, &slices)
        })?;
        Ok((part.size, part.etag, part.crc64))
    }

    fn complete_upload(
        &self,
        py: Python<'_>,
        watch: Py<PyAny>,
        upload: (String, String),
        parts: Vec<Part>,
        is_exclusive: bool,
        conditions: Vec<(String, String)>,
    ) -> PyResult<(Version, bool)> {
        let part_of = |(size, etag, crc64)| ObjectInfo {
            size,
            etag,
            crc64,
            ..ObjectInfo::default()
        };
        let parts: Vec<ObjectInfo> = parts.into_iter().map(part_of).collect();
        let info = run(py, &watch, 0, |call| {
            self.client
                .complete_upload(call, (&upload.0, &upload.1), &parts, existing(is_exclusive), &conditions)
        })?;
        let in_cache = info.in_cache;
        Ok((version_of(info), in_cache))
    }

    fn abort_upload(&self, py: Python<'_>, upload: (String, String)) -> PyResult<()> {
        py.detach(|| self.client.abort_upload((&upload.0, &upload.1)))
            .map_err(|error| raise(py, &error))
    }

    fn stat_with_checksum(&self, py: Python<'_>, watch: Py<PyAny>, url: &str) -> PyResult<(Version, Option<u64>)> {
        let info = run(py, &watch, 0, |call| self.client.stat_with_checksum(call, url))?;
        let crc64 = info.crc64;
        Ok((version_of(info), crc64))
    }

    fn head(&self, py: Python<'_>, watch: Py<PyAny>, url: &str) -> PyResult<Option<files::Head>> {
        files::head(py, &self.client, &watch, url)
    }

    fn get_many(&self, py: Python<'_>, watch: Py<PyAny>, urls: Vec<String>, return_exceptions: bool) -> PyResult<Vec<Py<PyAny>>> {
        let results = run(py, &watch, 0, |call| {
            self.client.get_many(call, &urls, &BytesAllocator, return_exceptions)
        })?;
        let objects = results.into_iter().map(|result| match result {
            Ok(bytes) => Ok(bytes.into_object()),
            Err(error) => exception(py, &error).map(Bound::unbind),
        });
        objects.collect()
    }

    fn exists(&self, py: Python<'_>, watch: Py<PyAny>, urls: Vec<String>) -> PyResult<Vec<Option<bool>>> {
        run(py, &watch, 0, |call| self.client.exists(call, &urls))
    }

    fn stat(&self, py: Python<'_>, watch: Py<PyAny>, url: &str) -> PyResult<Version> {
        run(py, &watch, 0, |call| self.client.stat(call, url)).map(version_of)
    }

    fn is_cache(&self, py: Python<'_>, watch: Py<PyAny>, url: &str) -> PyResult<Option<bool>> {
        run(py, &watch, 0, |call| self.client.is_cache(call, url))
    }

    fn list_page(
        &self,
        py: Python<'_>,
        watch: Py<PyAny>,
        url_prefix: &str,
        token: Option<String>,
        has_folders: bool,
        max_keys: Option<u32>,
    ) -> PyResult<Listed> {
        let listing = Listing {
            token: token.as_deref(),
            has_folders,
            max_keys,
        };
        let page = run(py, &watch, 0, |call| self.client.list_page(call, url_prefix, listing))?;
        let objects = page.objects.into_iter().map(|(url, mut info)| {
            let (modified_ms, storage_class) = (info.modified_ms, info.storage_class.take());
            (url, version_of(info), modified_ms, storage_class)
        });
        Ok((objects.collect(), page.folders, page.next))
    }

    fn delete(&self, py: Python<'_>, watch: Py<PyAny>, url: &str) -> PyResult<()> {
        run(py, &watch, 0, |call| self.client.delete(call, url))
    }

    fn request<'py>(
        &self,
        py: Python<'py>,
        watch: Py<PyAny>,
        url: &str,
        request: (String, Pairs, Pairs, String),
        allowance_ms: u64,
        max_attempts: Option<u32>,
    ) -> PyResult<(Pairs, Bound<'py, PyBytes>)> {
        let (method, query, headers, document) = request;
        let request = Custom {
            method: &method,
            query: &query,
            headers: &headers,
            document: &document,
            allowance: Duration::from_millis(allowance_ms),
            max_attempts,
        };
        let reply = run(py, &watch, 0, |call| self.client.request(call, url, &request))?;
        Ok((reply.headers, PyBytes::new(py, &reply.document)))
    }

    fn read_whole(&self, py: Python<'_>, watch: Py<PyAny>, url: &str, etag: &str, write: Py<PyAny>) -> PyResult<()> {
        let mut raised = None;
        let result = run(py, &watch, 0, |call| {
            self.client.read_whole(call, url, etag, &mut |chunk| {
                call_back(&mut raised, |py| write.call1(py, (PyBytes::new(py, chunk),)))
            })
        });
        raised.map_or(result, Err)
    }

    fn probe(&self, py: Python<'_>, ordinal: Option<u32>) -> PyResult<()> {
        let gpu = ordinal.map(|ordinal| open_gpu(py, ordinal)).transpose()?;
        py.detach(|| self.client.probe(gpu)).map_err(|error| raise(py, &error))
    }

    fn close(&self, py: Python<'_>) {
        py.detach(|| self.client.close());
    }

    fn stats<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let stats = py.detach(|| self.client.stats());
        describe(py, stats, self.transport)
    }
}
