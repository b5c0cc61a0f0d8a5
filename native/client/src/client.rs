//! The operations of the client. Each validates its URLs, and names the URL in its errors.

use crate::call::{Call, lock};
use crate::cause::describe_bucket;
use crate::cluster::Cluster;
use crate::config::{Config, Credentials};
use crate::custom::{self, Custom, Reply};
use crate::discovery;
use crate::download::Sink;
use crate::error::{Error, Result};
use crate::gather::{self, ObjectRanges};
use crate::list::{Listing, Page, list_page};
use crate::object::{Allocator, Described, Location, ObjectInfo, Pairs};
use crate::request::Request;
use crate::session::Session;
use crate::stats::{Stats, reason::NETWORK_NOT_TRUSTED};
use crate::transports::unavailable;
use crate::write::{Existing, NewObject};
use crate::{many, rdma, read, write};
use openlake_arena::{Buffer, BufferMut, Fence, Gpu};
use std::ops::Range;
use std::sync::Arc;

/// Threads may share a client. A forked child must create its own, and may drop the inherited one.
pub struct Client {
    session: Arc<Session>,
}

fn check_offset(offset: u64) -> Result<()> {
    if offset > i64::MAX as u64 {
        return Err(Error::invalid(format!("offset is {offset}, expected less than 2^63")));
    }
    Ok(())
}

/// A line break would end the header that carries the value.
fn check_header(name: &str, value: &str) -> Result<()> {
    if value.contains(char::is_control) {
        return Err(Error::invalid(format!(
            "{name} contains a control character, expected printable text"
        )));
    }
    Ok(())
}

fn check_headers(headers: &Pairs) -> Result<()> {
    let is_in_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"!#$%&'*+-.^_`|~".contains(&byte);
    headers
        .iter()
        .try_for_each(|(name, value)| match !name.is_empty() && name.bytes().all(is_in_name) {
            true => check_header(name, value),
            false => Err(Error::invalid(format!(
                "the header name is {name:?}, expected lower-case ASCII letters, digits and punctuation such as '-'"
            ))),
        })
}

/// The buffers of one call may be on the host and on one GPU. Waits until the work that precedes the call has ended.
fn await_gpu<'a>(call: &Call<'_>, buffers: impl Iterator<Item = Buffer<'a>>) -> Result<()> {
    let fences: Vec<&Fence> = buffers.filter_map(|buffer| buffer.fence()).collect();
    let mut ordinals = fences.iter().map(|fence| fence.gpu().ordinal);
    if let Some(first) = ordinals.next()
        && let Some(other) = ordinals.find(|ordinal| *ordinal != first)
    {
        return Err(Error::invalid(format!(
            "the buffers are on CUDA devices {first} and {other}, expected one device for each call"
        )));
    }
    fences.iter().try_for_each(|fence| fence.wait(&|| call.check()))
}

fn locations(urls: &[String]) -> Result<Vec<Location<'_>>> {
    urls.iter().map(|url| Location::of_object(url)).collect()
}

impl Client {
    /// Requests are anonymous until credentials are set.
    pub fn new(config: Config) -> Result<Client> {
        check_header("region", &config.region)?;
        if config.endpoint.is_secure && config.ca_bundle.is_none() {
            return Err(Error::invalid("ca_bundle is missing, expected one for an HTTPS endpoint"));
        }
        if config.concurrency == 0 {
            return Err(Error::invalid("concurrency is 0, expected at least 1"));
        }
        let session = Arc::new_cyclic(|session| Session::new(config, discovery::prober(session.clone())));
        Ok(Client { session })
    }

    /// Also applies to the remaining requests of running operations.
    pub fn set_credentials(&self, credentials: Credentials) -> Result<()> {
        check_header("the access key ID", &credentials.access_key)?;
        check_header("the session token", credentials.session_token.as_deref().unwrap_or_default())?;
        self.session.set_credentials(credentials);
        Ok(())
    }

    /// The cluster's identity and nodes. A forked child may call this on the inherited client.
    pub fn known_nodes(&self) -> Cluster {
        self.session.nodes.listed()
    }

    /// Gives a new client the nodes that another has found, so that it can start while the endpoint is down.
    pub fn inherit_nodes(&self, cluster: Cluster) {
        self.session.nodes.update(cluster);
    }

    fn run<T>(&self, call: &Call<'_>, location: Location<'_>, operation: impl FnOnce(&Arc<Session>) -> Result<T>) -> Result<T> {
        let result = discovery::features(&self.session, call).and_then(|_| operation(&self.session));
        result.map_err(|error| error.about(location.url))
    }

    pub fn get<A: Allocator>(&self, call: &Call<'_>, url: &str, allocator: &A) -> Result<A::Buffer> {
        let location = Location::of_object(url)?;
        self.run(call, location, |session| read::get(session, call, location, allocator))
    }

    /// Fills as much of `memory` as the object has from `offset` on, and returns the count.
    pub fn get_into(&self, call: &Call<'_>, url: &str, offset: u64, memory: BufferMut<'_>) -> Result<u64> {
        let location = Location::of_object(url)?;
        check_offset(offset)?;
        await_gpu(call, std::iter::once(memory.shared()))?;
        self.run(call, location, |session| read::get_into(session, call, location, offset, memory))
    }

    /// Fills each `(offset, memory)` completely, from `version` or else the current one. Returns the version that it read.
    pub fn get_ranges(
        &self,
        call: &Call<'_>,
        url: &str,
        version: Option<&ObjectInfo>,
        ranges: &mut [(u64, BufferMut<'_>)],
    ) -> Result<ObjectInfo> {
        let location = Location::of_object(url)?;
        check_header("etag", version.map_or("", |version| version.etag.as_str()))?;
        ranges.iter().try_for_each(|(offset, _)| check_offset(*offset))?;
        await_gpu(call, ranges.iter().map(|(_, memory)| memory.shared()))?;
        self.run(call, location, |session| read::get_ranges(session, call, location, version, ranges))
    }

    /// Reads in batches what it can, and returns for each object whether all of its ranges were filled, from one version. Otherwise
    /// `get_ranges` must read them, or report why it cannot.
    pub fn gather(&self, call: &Call<'_>, objects: &mut [ObjectRanges<'_>]) -> Result<Vec<bool>> {
        let ranges = || objects.iter().flat_map(|object| &object.ranges);
        ranges().try_for_each(|(offset, _)| check_offset(*offset))?;
        await_gpu(call, ranges().map(|(_, memory)| memory.shared()))?;
        discovery::features(&self.session, call)?;
        gather::read_objects(&self.session, call, objects)
    }

    /// Passes a range of `version` through `window` to `sink`, and returns its CRC. It uses one thread, and no RDMA.
    pub fn read_through(
        &self,
        call: &Call<'_>,
        (url, version): (&str, &ObjectInfo),
        range: Range<u64>,
        window: &mut [u8],
        sink: Sink<'_>,
    ) -> Result<u64> {
        let location = Location::of_object(url)?;
        check_header("etag", &version.etag)?;
        if window.is_empty() || range.is_empty() || range.end > version.size {
            let (window_bytes, size) = (window.len(), version.size);
            return Err(Error::invalid(format!(
                "the range is {range:?} and the window has {window_bytes} bytes, expected a range within {size} bytes, and neither empty"
            )));
        }
        self.run(call, location, |session| {
            read::read_through(session, call, (location, version), range, window, sink)
        })
    }

    /// Stores small objects in parallel. `None`: it was not sent, because another one had failed.
    pub fn put_many(&self, call: &Call<'_>, objects: &[NewObject<'_>]) -> Result<Vec<Option<Result<ObjectInfo>>>> {
        discovery::features(&self.session, call)?;
        write::put_many(&self.session, call, objects, |call, object| {
            self.put(call, object.url, &[Buffer::Host(object.bytes)], Existing::Replace, object.headers)
        })
    }

    /// Stores the concatenation of `slices`. `headers` describe the object, as `content-type` does.
    pub fn put(&self, call: &Call<'_>, url: &str, slices: &[Buffer<'_>], existing: Existing, headers: &Pairs) -> Result<ObjectInfo> {
        let location = Location::of_object(url)?;
        check_headers(headers)?;
        await_gpu(call, slices.iter().copied())?;
        self.run(call, location, |session| {
            write::put(session, call, location, slices, existing, headers)
        })
    }

    /// Begins a multipart upload whose length is not known yet, and returns its ID.
    pub fn create_upload(&self, call: &Call<'_>, url: &str, headers: &Pairs) -> Result<String> {
        let location = Location::of_object(url)?;
        check_headers(headers)?;
        self.run(call, location, |session| write::create(session, call, location, headers))
    }

    pub fn upload_part(&self, call: &Call<'_>, (url, id): (&str, &str), number: u32, slices: &[Buffer<'_>]) -> Result<ObjectInfo> {
        let location = Location::of_object(url)?;
        await_gpu(call, slices.iter().copied())?;
        self.run(call, location, |session| {
            write::upload_part(session, call, (location, id), number, slices)
        })
    }

    /// `parts` are the results of `upload_part`, from number 1 on. `conditions` are headers such as If-Match.
    pub fn complete_upload(
        &self,
        call: &Call<'_>,
        (url, id): (&str, &str),
        parts: &[ObjectInfo],
        existing: Existing,
        conditions: &[(String, String)],
    ) -> Result<ObjectInfo> {
        let location = Location::of_object(url)?;
        self.run(call, location, |session| {
            write::complete(session, call, (location, id), parts, existing, conditions)
        })
    }

    pub fn abort_upload(&self, (url, id): (&str, &str)) -> Result<()> {
        write::abort(&self.session, Location::of_object(url)?, id).map_err(|error| error.about(url))
    }

    /// As `stat`, with the object's CRC if it has one. With SSE-KMS that needs the permission to decrypt.
    pub fn stat_with_checksum(&self, call: &Call<'_>, url: &str) -> Result<ObjectInfo> {
        let location = Location::of_object(url)?;
        self.run(call, location, |session| read::current_version(session, call, location))
    }

    /// As `stat_with_checksum`, with all headers. `None`: the key or its bucket is missing.
    pub fn head(&self, call: &Call<'_>, url: &str) -> Result<Option<Described>> {
        let location = Location::of_object(url)?;
        self.run(call, location, |session| read::head(session, call, location))
    }

    pub fn stat(&self, call: &Call<'_>, url: &str) -> Result<ObjectInfo> {
        let location = Location::of_object(url)?;
        self.run(call, location, |session| {
            read::stat(session, call, location, &Request::for_object("HEAD", location))
        })
    }

    /// Whether the bucket of `url` is a cache bucket. `None`: the caller may not ask.
    pub fn is_cache(&self, call: &Call<'_>, url: &str) -> Result<Option<bool>> {
        let location = Location::of_prefix(url)?;
        self.run(call, location, |session| match describe_bucket(session, call, location.bucket) {
            Ok(head) => Ok(Some(head.get(openlake_codec::CACHE_SIZE_HEADER).is_some())),
            Err(error) if error.code == "AccessDenied" => Ok(None),
            Err(error) => Err(error),
        })
    }

    pub fn delete(&self, call: &Call<'_>, url: &str) -> Result<()> {
        let location = Location::of_object(url)?;
        let request = Request::for_object("DELETE", location).committing();
        self.run(call, location, |session| session.send(call, &request, &mut |_| Ok(())))
    }

    pub fn list_page(&self, call: &Call<'_>, url_prefix: &str, listing: Listing<'_>) -> Result<Page> {
        let prefix = Location::of_prefix(url_prefix)?;
        self.run(call, prefix, |session| list_page(session, call, prefix, listing))
    }

    /// To an object, a bucket, or with `s3://` the service. A status of 300 or more is an error.
    pub fn request(&self, call: &Call<'_>, url: &str, request: &Custom<'_>) -> Result<Reply> {
        let (bucket, key) = ("", "");
        let location = if url == "s3://" {
            Location { url, bucket, key }
        } else {
            Location::of_prefix(url)?
        };
        check_header("method", request.method)?;
        check_headers(request.headers)?;
        self.run(call, location, |session| custom::send(session, call, location, request))
    }

    /// Passes the object with this ETag to `write`, from one response. It makes one attempt.
    pub fn read_whole(&self, call: &Call<'_>, url: &str, etag: &str, write: &mut dyn FnMut(&[u8]) -> Result<()>) -> Result<()> {
        let location = Location::of_object(url)?;
        check_header("etag", etag)?;
        self.run(call, location, |session| custom::read_whole(session, call, (location, etag), write))
    }

    /// With `keep_errors`, an object that cannot be read fails only its own result.
    pub fn get_many<A: Allocator>(
        &self,
        call: &Call<'_>,
        urls: &[String],
        allocator: &A,
        keep_errors: bool,
    ) -> Result<Vec<Result<A::Buffer>>> {
        let locations = locations(urls)?;
        let features = discovery::features(&self.session, call)?;
        many::get_many(&self.session, call, features, &locations, allocator, keep_errors)
    }

    /// `None`: the key is missing from a cache bucket, whose drive for it is unreachable.
    pub fn exists(&self, call: &Call<'_>, urls: &[String]) -> Result<Vec<Option<bool>>> {
        let locations = locations(urls)?;
        let features = discovery::features(&self.session, call)?;
        many::exists(&self.session, call, features, &locations)
    }

    /// Moves and compares bytes within this host, over the RDMA path that a read into `gpu` or into host memory would take.
    pub fn probe(&self, gpu: Option<&'static Gpu>) -> Result<()> {
        let probed = rdma::select_rail(&self.session, gpu).map_err(|obstacle| obstacle.message);
        let probed = probed.and_then(|rail| rail.probe(gpu).map_err(|error| error.0));
        probed.map_err(|reason| unavailable(self.session.config.transport, &reason))
    }

    /// Has `prepare` run before libfabric is loaded, on a thread of its own. Its error rules out RDMA. Only the first call counts.
    pub fn before_loading_libfabric(&self, prepare: impl Fn() -> std::result::Result<(), String> + Send + Sync + 'static) {
        let _ = self.session.transports.prepare.set(Arc::new(prepare));
    }

    /// Why the last large transfer did not use RDMA, if only the declaration of a trusted network was missing.
    pub fn missing_trust(&self) -> Option<String> {
        let unavailable = lock(&self.session.transports.unavailable);
        let obstacle = unavailable.as_ref().filter(|obstacle| obstacle.reason == NETWORK_NOT_TRUSTED)?;
        Some(obstacle.message.clone())
    }

    /// Closes the idle connections and RDMA endpoints, and frees their memory. Later operations open new ones.
    pub fn close(&self) {
        self.session.nodes.close_connections();
        self.session.transports.close();
    }

    pub fn stats(&self) -> Stats {
        let counters = &self.session.counters;
        let is_openlake = lock(&self.session.features).map(|(features, _)| features.is_openlake);
        let (transports, config) = (&self.session.transports, &self.session.config);
        let obstacle = transports.distrust(config).or_else(|| lock(&transports.unavailable).clone());
        Stats {
            is_openlake,
            http_received_bytes: counters.http_received_bytes.get(),
            http_sent_bytes: counters.http_sent_bytes.get(),
            direct_received_bytes: counters.direct_received_bytes.get(),
            direct_sent_bytes: counters.direct_sent_bytes.get(),
            direct_unavailable: lock(&self.session.nodes.holders.unavailable).clone(),
            rdma_received_bytes: counters.rdma_received_bytes.get(),
            rdma_sent_bytes: counters.rdma_sent_bytes.get(),
            gpu_direct_bytes: counters.gpu_direct_bytes.get(),
            rdma_unavailable: obstacle.map(|obstacle| obstacle.message),
            fallbacks: counters.fallbacks(),
            rails: self.session.transports.stats(),
            unverified_bytes: counters.unverified_bytes.get(),
            requests: counters.requests.get(),
            retries: counters.retries.get(),
            refusals: counters.refusals.get(),
            throttled: counters.throttled(),
            connections: counters.connections.get(),
            nodes: self.session.nodes.stats(),
        }
    }
}
