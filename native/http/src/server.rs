//! The S3 server of one core. All cores listen on the same address, and the Linux kernel distributes connections among them.

mod abort;
pub(crate) mod accept;
pub(crate) mod access_log;
pub(crate) mod connection;
pub(crate) mod dispatch;
mod exchange;
mod handover;
pub(crate) mod log_delivery;
pub(crate) mod plain;
pub(crate) mod probe;
pub(crate) mod request_log;
mod shard_exchange;

use crate::body::offload::DigestCores;
use crate::load::ledger::LoadLedger;
use crate::logs::collector::LogCollector;
use crate::metrics::counters::ServerCounters;
use crate::objects::Objects;
use crate::server::log_delivery::{deliver_rest, keep_delivering};
use crate::state::ServerState;
use crate::state::transfer_cores::TransferCores;
use crate::{Control, SlowRequest, Tables};
use futures_util::FutureExt;
use futures_util::future::{AbortHandle, LocalBoxFuture};
use openlake_fabric::Regions;
use openlake_io::{Instant, Listener, Runtime};
use openlake_object::{AddressCredits, LinkedStore, Stalls};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How often a drain checks for remaining connections.
const DRAIN_PERIOD: Duration = Duration::from_millis(10);

/// How often the limits that delay a transfer are checked for a change.
const LIMITS_PERIOD: Duration = Duration::from_secs(1);

/// The address and settings of a server.
#[derive(Clone)]
pub struct ServerOptions {
    pub listen: SocketAddr,
    pub tables: Arc<Tables>,
    /// The same for all cores of a node.
    pub logs: Arc<LogCollector>,
    /// The same for all cores of a node.
    pub load: Arc<LoadLedger>,
}

/// [`ServerState`] without its type parameter, so that [`Server`] needs none.
trait Port {
    fn open(&self);
    fn set_tables(&self, tables: Arc<Tables>);
    fn set_regions(&self, regions: Rc<dyn Regions>);
    fn set_address_credits(&self, credits: Arc<AddressCredits>);
    fn set_stalls(&self, stalls: Arc<Stalls>);
    fn set_cores(&self, cores: (DigestCores, TransferCores), own: usize);
    fn counters(&self) -> ServerCounters;
    /// Accepts connections from one more listener.
    fn accept_from(self: Rc<Self>, listener: Listener) -> AbortHandle;
    /// From here on every reply ends its connection.
    fn leave(&self);
    fn log_admin_request(&self, request: &SlowRequest, about: &str);
    /// Delivers all lines of logs that wait.
    fn deliver_logs(&self) -> LocalBoxFuture<'_, ()>;
    /// Closes what is not in use; true when nothing is left.
    fn advance_drain(&self, began: Instant, grace_period: Duration) -> bool;
}

impl<O: Objects> Port for ServerState<O> {
    fn open(&self) {
        self.open.set(true);
    }
    fn set_tables(&self, tables: Arc<Tables>) {
        ServerState::set_tables(self, tables);
    }
    fn set_regions(&self, regions: Rc<dyn Regions>) {
        *self.regions.borrow_mut() = self.counters.rdma.watch(regions);
    }
    fn set_address_credits(&self, credits: Arc<AddressCredits>) {
        *self.address_credits.borrow_mut() = credits;
    }
    fn set_stalls(&self, stalls: Arc<Stalls>) {
        *self.stalls.borrow_mut() = stalls;
    }
    fn set_cores(&self, (digests, transfers): (DigestCores, TransferCores), own: usize) {
        self.digester.join(&self.runtime, digests, own);
        transfers.join(&self.runtime, own);
        self.transfer_cores.get_or_init(|| (transfers, own));
    }
    fn counters(&self) -> ServerCounters {
        self.counters.snapshot()
    }
    fn accept_from(self: Rc<Self>, listener: Listener) -> AbortHandle {
        accept::open(&self, listener)
    }
    fn leave(&self) {
        self.drain.leaving.set(true);
    }
    fn log_admin_request(&self, request: &SlowRequest, about: &str) {
        access_log::write_of_admin(self, request, about);
    }
    fn deliver_logs(&self) -> LocalBoxFuture<'_, ()> {
        deliver_rest(self).boxed_local()
    }
    fn advance_drain(&self, began: Instant, grace_period: Duration) -> bool {
        let connections = (self.counters.connections.get(), &self.timers);
        self.drain.advance(self.runtime.now(), began, grace_period, connections)
    }
}

async fn keep_refreshing_limits<O: Objects>(state: Rc<ServerState<O>>) {
    while state.is_in_use() {
        state.runtime.sleep(LIMITS_PERIOD).await;
        state.subjects.refresh(&state.objects, &state.signers).await;
    }
}

/// A running S3 port. Clones are handles to the same one.
#[derive(Clone)]
pub struct Server {
    port: Rc<dyn Port>,
    runtime: Runtime,
    local_address: SocketAddr,
}

impl Server {
    /// Binds and serves until shut down. `GET /-/live` is answered at once; everything else 503 until `open`.
    pub fn start(runtime: &Runtime, store: &LinkedStore, control: Rc<dyn Control>, options: ServerOptions) -> std::io::Result<Server> {
        Server::start_over(runtime, store.clone(), control, options)
    }
    /// As `start`, over any implementation of [`Objects`].
    pub fn start_over<O: Objects>(
        runtime: &Runtime,
        objects: O,
        control: Rc<dyn Control>,
        options: ServerOptions,
    ) -> std::io::Result<Server> {
        let listener = runtime.listen(options.listen, true)?;
        let local_address = listener.local_address()?;
        let limits = &options.tables.limits;
        // An eighth of the shortest limit: timeouts are at most 12 % late.
        let period = u64::from(limits.head_timeout_ms.min(limits.idle_timeout_ms) / 8).clamp(5, 250);
        let state = Rc::new(ServerState::new(
            runtime,
            objects,
            control,
            options.tables,
            options.logs,
            options.load,
        ));
        accept::open(&state, listener);
        accept::adopt_handovers(&state);
        let watched = state.clone();
        runtime.spawn(async move {
            let period = Duration::from_millis(period);
            watched.timers.sweep(&watched.runtime, period, || watched.is_in_use()).await;
        });
        runtime.spawn(keep_delivering(state.clone()));
        runtime.spawn(keep_refreshing_limits(state.clone()));
        Ok(Server {
            port: state,
            runtime: runtime.clone(),
            local_address,
        })
    }
    /// Serves at one more address, until the result is aborted.
    pub fn listen_also(&self, address: SocketAddr) -> std::io::Result<AbortHandle> {
        Ok(self.port.clone().accept_from(self.runtime.listen(address, true)?))
    }
    /// The bound address; the first, if there are several.
    pub fn local_address(&self) -> SocketAddr {
        self.local_address
    }
    /// Begins to serve S3 requests.
    pub fn open(&self) {
        self.port.open();
    }
    /// Replaces the tables. Requests in flight keep the old ones.
    pub fn set_tables(&self, tables: Arc<Tables>) {
        self.port.set_tables(tables);
    }
    /// Enables RDMA to the memory regions of clients.
    pub fn set_regions(&self, regions: Rc<dyn Regions>) {
        self.port.set_regions(regions);
    }
    /// Shares the credits of RDMA clients with the other cores.
    pub fn set_address_credits(&self, credits: Arc<AddressCredits>) {
        self.port.set_address_credits(credits);
    }
    /// After these stalls, writes are dropped if their clients have gone.
    pub fn set_stalls(&self, stalls: Arc<Stalls>) {
        self.port.set_stalls(stalls);
    }
    /// Lets the cores of a node share the hashing of large bodies, and direct transfers. This server runs on core `own`.
    pub fn set_cores(&self, cores: (DigestCores, TransferCores), own: usize) {
        self.port.set_cores(cores, own);
    }
    /// Marks the node as not ready. It continues to serve, but every reply has `Connection: close`.
    pub fn leave(&self) {
        self.port.leave();
    }
    /// Writes an IAM operation from the admin port to the access log. `about` has one line with name and value for each of its subjects.
    pub fn log_admin_request(&self, request: &SlowRequest, about: &str) {
        self.port.log_admin_request(request, about);
    }
    /// Drains the server: returns when all connections and listeners are closed and the logs are delivered. Clients have `grace_period` to
    /// close their connections.
    pub async fn drain(&self, grace_period: Duration) {
        let began = self.runtime.now();
        while !self.port.advance_drain(began, grace_period) {
            self.runtime.sleep(DRAIN_PERIOD).await;
        }
        self.port.deliver_logs().await;
    }
    /// Counters so far.
    pub fn counters(&self) -> ServerCounters {
        self.port.counters()
    }
}
