//! The state that all connections of one core share. `settings` is replaced as a unit when the control plane sends new tables.

pub(crate) mod bucket_policies;
pub(crate) mod drain;
pub(crate) mod parsed_settings;
pub(crate) mod settings;
pub(crate) mod signers;
pub(crate) mod subjects;
pub(crate) mod transfer_cores;

use crate::Control;
use crate::Tables;
use crate::body::offload::Digester;
use crate::load::ledger::LoadLedger;
use crate::logs::collector::LogCollector;
use crate::logs::known_logs::KnownLogs;
use crate::metrics::counters::Counters;
use crate::state::bucket_policies::KnownPolicies;
use crate::state::drain::Drain;
use crate::state::parsed_settings::ParsedSettings;
use crate::state::settings::Settings;
use crate::state::signers::KnownSigners;
use crate::state::subjects::Subjects;
use crate::state::transfer_cores::TransferCores;
use crate::transport::timer::{Timer, Timers};
use openlake_fabric::{Regions, Unreachable};
use openlake_io::Runtime;
use openlake_io::http_date::http_date;
use openlake_object::{AddressCredits, LifecycleRules, Stalls};
use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Lifecycle rules only add headers to replies, so a request waits at most this long for them.
const LIFECYCLE_TIMEOUT: Duration = Duration::from_secs(2);

/// The value of `x-amz-request-id`.
pub(crate) struct RequestId([u8; 16]);

impl RequestId {
    pub(crate) fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

/// The state of one core's S3 port.
pub(crate) struct ServerState<O> {
    pub runtime: Runtime,
    pub objects: O,
    pub control: Rc<dyn Control>,
    pub counters: Counters,
    pub timers: Timers,
    /// The timers of connections beyond the limit, oldest first.
    pub excess: Timers,
    /// Hashes large bodies side by side, or on an idle core.
    pub digester: Digester,
    /// With the index of this core.
    pub transfer_cores: OnceCell<(TransferCores, usize)>,
    /// Whether S3 requests are served.
    pub open: Cell<bool>,
    pub drain: Drain,
    /// Reaches memory that clients registered.
    pub regions: RefCell<Rc<dyn Regions>>,
    /// Paces the RDMA clients that state no credit; the same for all cores.
    pub address_credits: RefCell<Arc<AddressCredits>>,
    /// The same for all cores.
    pub stalls: RefCell<Arc<Stalls>>,
    /// The cache of bucket policies.
    pub policies: KnownPolicies,
    /// `None`: the bucket has no rules.
    pub lifecycle_rules: ParsedSettings<Option<Rc<LifecycleRules>>>,
    pub subjects: Subjects,
    /// Users and roles, by their access keys.
    pub signers: KnownSigners,
    /// Which buckets have a log.
    pub logs: Rc<KnownLogs>,
    /// Lines that wait for their delivery into buckets; the same for all cores.
    pub collector: Arc<LogCollector>,
    settings: RefCell<Rc<Settings>>,
    next_id: Cell<u64>,
    /// The second since 1970 that the lines `date` and `server` were made for, and the lines.
    date: RefCell<(u64, Rc<[u8]>)>,
}

impl<O> ServerState<O> {
    pub(crate) fn new(
        runtime: &Runtime,
        objects: O,
        control: Rc<dyn Control>,
        tables: Arc<Tables>,
        collector: Arc<LogCollector>,
        load: Arc<LoadLedger>,
    ) -> ServerState<O> {
        ServerState {
            runtime: runtime.clone(),
            objects,
            control,
            counters: Counters::default(),
            timers: Timers::default(),
            excess: Timers::default(),
            digester: Digester::default(),
            transfer_cores: OnceCell::new(),
            open: Cell::new(false),
            drain: Drain::default(),
            regions: RefCell::new(Rc::new(no_rdma())),
            address_credits: RefCell::default(),
            stalls: RefCell::default(),
            policies: KnownPolicies::default(),
            lifecycle_rules: ParsedSettings::new("lifecycle", LIFECYCLE_TIMEOUT),
            subjects: Subjects::new(runtime, load),
            signers: KnownSigners::default(),
            logs: Rc::default(),
            collector,
            settings: RefCell::new(Rc::new(Settings::new(tables))),
            next_id: Cell::new(runtime.random_u64()),
            date: RefCell::new((u64::MAX, Rc::from([]))),
        }
    }
    /// The current tables; a request keeps those it started with.
    pub(crate) fn settings(&self) -> Rc<Settings> {
        self.settings.borrow().clone()
    }
    /// Swaps the tables.
    pub(crate) fn set_tables(&self, tables: Arc<Tables>) {
        *self.settings.borrow_mut() = Rc::new(Settings::new(tables));
    }
    /// Whether connections are open, or may come.
    pub(crate) fn is_in_use(&self) -> bool {
        self.drain.listeners.get() > 0 || self.counters.connections.get() > 0
    }
    /// Admits a connection within the limit, evicting an idle one if necessary.
    pub(crate) fn give_place(&self, timer: &Timer) -> bool {
        let limit = u64::from(self.settings.borrow().tables.limits.connections);
        self.timers.give_place(timer, limit, self.runtime.now())
    }
    /// Notes whose request a connection serves. Returns whether it is still beyond the limit, if it was.
    pub(crate) fn is_excess_for(&self, timer: &Timer, owner: u64, excess: bool) -> bool {
        timer.owner.set(owner);
        excess
            && !self
                .timers
                .give_reserved_place(timer, self.settings.borrow().tables.limits.connections.into())
    }
    /// Sixteen hex digits, different for every request of a core: a counter with an odd step takes every value before it repeats one.
    pub(crate) fn new_request_id(&self) -> RequestId {
        let id = self.next_id.get();
        self.next_id.set(id.wrapping_add(0x9e37_79b9_7f4a_7c15));
        const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
        RequestId(std::array::from_fn(|place| DIGITS[(id >> (60 - 4 * place) & 15) as usize]))
    }
    /// The lines that every reply has.
    pub(crate) fn common_lines(&self) -> Rc<[u8]> {
        let seconds = self.runtime.wall_ms() / 1000;
        let mut date = self.date.borrow_mut();
        if date.0 != seconds {
            *date = (
                seconds,
                Rc::from(format!("server: OpenLake\r\ndate: {}\r\n", http_date(seconds)).into_bytes()),
            );
        }
        date.1.clone()
    }
}

fn no_rdma() -> Unreachable {
    Unreachable("RDMA is not available on this server".to_owned())
}
