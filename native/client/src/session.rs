//! Sends a request until it succeeds: selects a node, signs, reuses connections, follows a bucket's region, and backs off.

use crate::call::{Call, lock};
use crate::cluster::{Cluster, ClusterIdentity, description_request, read_description};
use crate::config::{Config, Credentials, Endpoint};
use crate::connection::{Connection, Excuse, Wait};
use crate::descriptors::{Descriptors, Purpose, allowance};
use crate::error::{Error, Kind, Result};
use crate::exchange::exchange;
use crate::nodes::{Nodes, Target};
use crate::pool::Reuse;
use crate::rate_limit::{self, Pacing};
use crate::request::{REQUEST_ID_HEADER, Request};
use crate::response::Response;
use crate::stagger::Stagger;
use crate::stats::Counters;
use crate::transports::Transports;
use openlake_codec::Head;
use openlake_codec::sign::Signer;
use openlake_direct::{LATE_HEADER, SLOW_NODES_HEADER};
use openlake_io::{Instant, blocking};
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

const FIRST_BACKOFF: Duration = Duration::from_millis(50);
const MAX_BACKOFF: Duration = Duration::from_secs(4);
/// After this time without progress on the storage network, a probe finds out whether the node or the network is the cause.
const STALL: Duration = Duration::from_secs(2);

/// What a server offers beyond S3.
#[derive(Clone, Copy, Default)]
pub(crate) struct Features {
    pub(crate) is_openlake: bool,
    /// The server was overloaded or failing, and counts as another store until it is asked again.
    pub(crate) is_guess: bool,
    pub(crate) batch: bool,
    pub(crate) exists: bool,
    pub(crate) direct: bool,
    /// An upload can choose a CRC64 ETag.
    pub(crate) etag: bool,
}

struct Identity {
    credentials: Credentials,
    by_region: HashMap<String, Signer>,
}

/// Reads a successful response. It runs again for each retry.
pub(crate) type Reader<'a, T> = &'a mut dyn FnMut(&mut Response<'_>) -> Result<T>;

/// Starts the probes that are due, on threads of their own.
pub(crate) type Prober = Box<dyn Fn() + Send + Sync>;

/// The state that all operations of a client share.
pub(crate) struct Session {
    pub(crate) config: Config,
    pub(crate) nodes: Nodes,
    pub(crate) transports: Transports,
    pub(crate) counters: Counters,
    /// With the time at which they were last requested.
    pub(crate) features: Mutex<Option<(Features, Instant)>>,
    pub(crate) descriptors: Descriptors,
    pub(crate) stagger: Stagger,
    /// The last `get` has abandoned the body of a large object.
    pub(crate) expects_large: AtomicBool,
    prober: Prober,
    has_seen_request_id: AtomicBool,
    has_seen_rate_limit: AtomicBool,
    identity: Mutex<Option<Identity>>,
    /// Buckets outside the configured region.
    regions: Mutex<HashMap<String, String>>,
}

fn back_off(call: &Call<'_>, longest: Duration) -> Result<()> {
    call.sleep(longest.mul_f64(0.5 + (blocking::random_u64() % 512) as f64 / 1024.0))
}

impl Session {
    pub(crate) fn new(config: Config, prober: Prober) -> Session {
        // Until the server has described itself, it may be a cluster.
        let descriptors = Descriptors::new(allowance(&config, (!config.endpoint.is_amazon_s3()).then_some(0)));
        Session {
            config,
            nodes: Nodes::default(),
            transports: Transports::new(),
            counters: Counters::default(),
            features: Mutex::default(),
            descriptors,
            stagger: Stagger::default(),
            expects_large: AtomicBool::new(false),
            prober,
            has_seen_request_id: AtomicBool::new(false),
            has_seen_rate_limit: AtomicBool::new(false),
            identity: Mutex::default(),
            regions: Mutex::default(),
        }
    }

    pub(crate) fn set_credentials(&self, credentials: Credentials) {
        let by_region = HashMap::new();
        *lock(&self.identity) = Some(Identity { credentials, by_region });
        // A cluster that refused the previous credentials looked like another store.
        lock(&self.features).take_if(|(features, _)| !features.is_openlake);
    }

    /// Sends a request with retries. A status of 300 or more is an error.
    pub(crate) fn send<T>(&self, call: &Call<'_>, request: &Request<'_>, read: Reader<'_, T>) -> Result<T> {
        self.retry(call, request, &mut |wait, target| self.send_once(wait, target, request, &mut *read))
    }

    /// Repeats `attempt`, which sends `request` or a variant of it to the given node.
    pub(crate) fn retry<T>(
        &self,
        call: &Call<'_>,
        request: &Request<'_>,
        attempt: &mut dyn FnMut(Wait<'_>, &Target) -> Result<T>,
    ) -> Result<T> {
        self.retry_avoiding(call, request, &|_| false, attempt)
    }

    /// As `retry`, on a node that `is_last_resort` only if no other is healthy.
    pub(crate) fn retry_avoiding<T>(
        &self,
        call: &Call<'_>,
        request: &Request<'_>,
        is_last_resort: &dyn Fn(&Target) -> bool,
        attempt: &mut dyn FnMut(Wait<'_>, &Target) -> Result<T>,
    ) -> Result<T> {
        let max_attempts = request.max_attempts.unwrap_or(self.config.max_attempts);
        let (mut attempts, mut refusals, mut is_redirected) = (0, 0, false);
        let (mut previous, mut unavailable_set) = (None, None);
        loop {
            let target = self.nodes.select(previous.as_ref(), is_last_resort);
            let timeout = self.timeout(&target, request, attempts);
            let watch = &|silence| self.check_route(&target, silence);
            let wait = Wait::new(call, timeout);
            let mut error = match attempt(Wait { watch, ..wait }, &target) {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            // The request had no effect, so even one that must not be retried is sent again.
            if error.is_rate_limited {
                if !self.config.waits_for_rate_limits {
                    return Err(error);
                }
                self.counters.refusals.add(1);
                back_off(call, rate_limit::backoff(refusals))?;
                refusals = refusals.saturating_add(1);
                continue;
            }
            if let Some(region) = error.region.take().filter(|_| !is_redirected) {
                lock(&self.regions).insert(request.bucket.to_owned(), region);
                is_redirected = true;
                continue;
            }
            // No response to a HEAD has a document that would tell a proxy's from a node's.
            if error.is_node_failure() || error.is_gateway_failure() && target.address.is_some() && request.method != "HEAD" {
                target.record_failure(&error);
            }
            // Nothing was sent, and this node is not selected again.
            if error.is_wrong_cluster() {
                continue;
            }
            let is_retryable = match error.kind {
                // Only another node can have another certificate.
                Kind::Tls => target.address.is_some(),
                kind => kind == Kind::Transient || error.is_node_failure(),
            };
            attempts += 1;
            // One node alone may be cut off from the set.
            let is_set_down = error.unavailable_set.is_some() && error.unavailable_set == unavailable_set;
            if error.is_node_failure() || error.is_gateway_failure() {
                error.unavailable_set = unavailable_set;
            }
            unavailable_set = error.unavailable_set;
            if !is_retryable || attempts >= max_attempts || is_set_down && !call.waits_for_sets() {
                return Err(error);
            }
            self.counters.retries.add(1);
            back_off(call, MAX_BACKOFF.min(FIRST_BACKOFF * (1 << (attempts - 1).min(10))))?;
            previous = Some(target);
        }
    }

    /// Fails a request that has stalled on the storage network, once a probe has failed there although the node answers at its own address.
    /// That also ends a request that commits: its node is not paused, and learns that the connection has ended.
    pub(crate) fn check_route(&self, target: &Target, silence: Duration) -> Result<()> {
        if !target.is_storage || silence < STALL {
            return Ok(());
        }
        if target.doubt_unless_answered_within(silence) {
            (self.prober)();
        }
        if target.is_lost() { Err(Error::route_lost()) } else { Ok(()) }
    }

    /// If another node can take over, the first attempt gets a sixth of the timeout, and each retry twice as much as the one before.
    fn timeout(&self, target: &Arc<Target>, request: &Request<'_>, attempts: u32) -> Duration {
        let timeout = self.config.timeout;
        if request.commits || target.address.is_none() {
            return timeout;
        }
        timeout.min(timeout / 6 * (1 << attempts.min(3)))
    }

    /// One attempt on one node.
    pub(crate) fn send_once<T>(&self, wait: Wait<'_>, target: &Target, request: &Request<'_>, read: Reader<'_, T>) -> Result<T> {
        let _permit = self.descriptors.permit(wait.call, Purpose::Request, 1)?;
        self.send_permitted(wait, target, request, read)
    }

    /// As `send_once`, for a caller that has the permit for a connection.
    pub(crate) fn send_permitted<T>(&self, wait: Wait<'_>, target: &Target, request: &Request<'_>, read: Reader<'_, T>) -> Result<T> {
        let inquire = |wait: Wait<'_>, inquiry: &Request<'_>| self.inquire(wait, target, inquiry);
        let pacing = Pacing::new(request, &inquire, self.config.waits_for_rate_limits.then_some(self.config.timeout));
        let (began, mut limit) = (blocking::now(), None);
        let note = &mut |response: &Response<'_>| {
            limit = response.rate_limit().map(str::to_owned);
            pacing.note_response(limit.is_some());
        };
        let excuse: Excuse<'_> = &|wait| pacing.excuses_silence(wait);
        // A client that does not wait gives up either way, so it adds no request to an outage unless a limit is likely.
        let excuse = (self.config.waits_for_rate_limits || self.has_seen_rate_limit.load(Ordering::Relaxed)).then_some(excuse);
        let result = self.send_noting(Wait { excuse, ..wait }, target, request, note, read);
        if let Some(throttling) = limit.and_then(|limit| rate_limit::throttling(limit, blocking::now().since(began), result.as_ref().err()))
        {
            self.counters.add_throttled(&throttling.limit);
            wait.call.note_throttling(throttling);
        }
        result
    }

    /// A [`rate_limit::Inquire`]. It takes no permit, because stalled requests may hold all of them.
    fn inquire(&self, wait: Wait<'_>, target: &Target, request: &Request<'_>) -> Option<bool> {
        lock(&self.features).filter(|(features, _)| features.is_openlake)?;
        let mut names_limit = None;
        let note = &mut |response: &Response<'_>| names_limit = Some(response.rate_limit().is_some());
        match self.send_noting(wait, target, request, note, &mut |_| Ok(())) {
            // It may be the check of the new connection that was refused.
            Err(error) if error.is_rate_limited => Some(true),
            _ => names_limit,
        }
    }

    /// `note` sees the head of every response, also of an error.
    fn send_noting<T>(
        &self,
        wait: Wait<'_>,
        target: &Target,
        request: &Request<'_>,
        note: &mut dyn FnMut(&Response<'_>),
        read: Reader<'_, T>,
    ) -> Result<T> {
        let region = self.region_of(request.bucket);
        let (server, is_virtual) = self.config.server_of(request.bucket, &region);
        let reporting = self.nodes.holders.take_late().map(|late| request.clone().header(LATE_HEADER, late));
        let head = self.encode(reporting.as_ref().unwrap_or(request), &server.host(), is_virtual, region);
        self.counters.requests.add(1);
        target.requests.add(1);
        target.in_flight.fetch_add(1, Ordering::Relaxed);
        let started = self.start(wait, target, &server, request, &head);
        let result = started.and_then(|(mut connection, head, is_sent)| {
            let mut response = Response::new(head, &mut connection, wait);
            note(&response);
            if response.rate_limit().is_some() {
                self.has_seen_rate_limit.store(true, Ordering::Relaxed);
            }
            let result = self.check_status(request, &mut response).and_then(|()| read(&mut response));
            let is_intact = is_sent && !result.as_ref().is_err_and(|error| error.status == 0);
            if is_intact && response.finish() {
                target.pool.keep(&server.name, self.descriptors.park(connection));
            } else {
                connection.abort();
            }
            result
        });
        target.in_flight.fetch_sub(1, Ordering::Relaxed);
        result.map_err(|error| {
            if error.is_node_failure() {
                error.about(&target.address.as_ref().unwrap_or(&server).host())
            } else {
                error
            }
        })
    }

    fn check_status(&self, request: &Request<'_>, response: &mut Response<'_>) -> Result<()> {
        if response.head.status >= 300 {
            return Err(response.error(request.method));
        }
        self.nodes.set_slow(response.head.get(SLOW_NODES_HEADER).unwrap_or_default());
        let expects_id = self.has_seen_request_id.load(Ordering::Relaxed);
        if !expects_id && response.head.get(REQUEST_ID_HEADER).is_some() {
            self.has_seen_request_id.store(true, Ordering::Relaxed);
        }
        // `read_description` tells an OpenLake cluster from anything else.
        if !request.bucket.is_empty() && request.is_foreign(&response.head, expects_id) {
            return Err(Error::not_from_s3(response.head.status));
        }
        Ok(())
    }

    fn encode(&self, request: &Request<'_>, host: &str, is_virtual: bool, region: String) -> String {
        let mut identity = lock(&self.identity);
        let Some(Identity { credentials, by_region }) = &mut *identity else {
            return request.encode(host, is_virtual, None);
        };
        let signer = by_region
            .entry(region)
            .or_insert_with_key(|region| Signer::new(&credentials.access_key, &credentials.secret_key, region));
        request.encode(host, is_virtual, Some((&*credentials, signer)))
    }

    /// Returns the connection, the head of the response, and whether the whole request was sent.
    fn start(
        &self,
        wait: Wait<'_>,
        target: &Target,
        server: &Endpoint,
        request: &Request<'_>,
        head: &str,
    ) -> Result<(Connection, Head, bool)> {
        if let Some(connection) = target.pool.take(&server.name, Reuse::Newest) {
            match exchange(wait, connection, request, head) {
                // A server may close an idle connection at any time, which is not a failure.
                Err(error) if error.kind == Kind::Disconnected && !request.has_token => target.pool.close(),
                result => return result,
            }
        }
        let opening = Wait { excuse: None, ..wait };
        let connection = self.connect(opening, target.address.as_ref().unwrap_or(server), server)?;
        target.is_reached.store(true, Ordering::Relaxed);
        let connection = match &target.address {
            Some(address) => self.identify(opening, (address, &target.cluster), connection)?,
            None => connection,
        };
        exchange(wait, connection, request, head)
    }

    /// A new connection to a node of `cluster`.
    pub(crate) fn connect_to_node(&self, wait: Wait<'_>, address: &Endpoint, cluster: &ClusterIdentity) -> Result<Connection> {
        self.identify(wait, (address, cluster), self.connect(wait, address, &self.config.endpoint)?)
    }

    /// A new connection to whatever server is at `address`.
    pub(crate) fn connect(&self, wait: Wait<'_>, address: &Endpoint, server: &Endpoint) -> Result<Connection> {
        let ca_bundle = self.config.ca_bundle.as_ref().filter(|_| server.is_secure);
        Connection::open(wait, &self.descriptors, address, &server.name, ca_bundle).inspect(|_| self.counters.connections.add(1))
    }

    /// Checks that a new connection to a node leads to the endpoint's cluster. An address can pass to another server at any time.
    fn identify(&self, wait: Wait<'_>, (address, cluster): (&Endpoint, &ClusterIdentity), connection: Connection) -> Result<Connection> {
        let request = description_request();
        let head = self.encode(&request, &self.config.endpoint.host(), false, self.region_of(request.bucket));
        let (mut connection, head, _) = exchange(wait, connection, &request, &head)?;
        let mut response = Response::new(head, &mut connection, wait);
        let described = self
            .check_status(&request, &mut response)
            .and_then(|()| read_description(&mut response));
        match described {
            Ok(description) => Cluster::of(&description).check(cluster)?,
            Err(error) if error.is_node_failure() || matches!(error.kind, Kind::Transient | Kind::Cancelled) => return Err(error),
            // If the credentials are at fault, the endpoint will say so.
            Err(error) => return Err(Error::wrong_cluster(&error.to_string())),
        }
        if response.finish() && connection.is_reusable() {
            return Ok(connection);
        }
        // A proxy closes each connection after one response, so the check of the one just before must do.
        drop(connection);
        self.connect(wait, address, &self.config.endpoint)
    }

    fn region_of(&self, bucket: &str) -> String {
        lock(&self.regions).get(bucket).unwrap_or(&self.config.region).clone()
    }
}
