//! Lets the cores of a node share their endpoints: each transfer runs on the core that owns the connection to its remote endpoint.

use crate::error::FabricError;
use crate::owners::{Owner, Owners, Routes};
use crate::region::{Opening, Region, Regions, RemoteRegion};
use bytes::Bytes;
use futures_channel::{mpsc, oneshot};
use futures_util::future::LocalBoxFuture;
use futures_util::{FutureExt, StreamExt};
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

/// How long a core remembers the routes to hosts. Addresses and routes can change.
const ROUTES_FOR: Duration = Duration::from_secs(60);

/// The endpoints of one core.
pub trait CoreEndpoints {
    /// The NICs that reach the host of a region.
    fn routes<'a>(&'a self, region: &'a RemoteRegion) -> LocalBoxFuture<'a, Result<Routes, FabricError>>;
    /// As [`Regions::open`], trying `nic` first. With `since`, transfers count as called at that time.
    fn open_from<'a>(&'a self, region: &'a RemoteRegion, nic: Option<IpAddr>, since: Option<Instant>) -> Opening<'a>;
    /// As [`Regions::is_off`].
    fn is_off(&self) -> bool {
        false
    }
}

enum Work {
    Open,
    Write(u64, Bytes),
    Read(u64, usize),
}

struct Job {
    region: Arc<RemoteRegion>,
    nic: Option<IpAddr>,
    /// The caller's lease counts from this time, however late the owner gets to the job.
    called: Instant,
    work: Work,
    done: oneshot::Sender<Result<Bytes, FabricError>>,
}

/// The job queues of a node's cores.
pub struct SharedEndpoints {
    senders: Vec<mpsc::UnboundedSender<Job>>,
    /// Each core takes its own.
    receivers: Mutex<Vec<Option<mpsc::UnboundedReceiver<Job>>>>,
    /// The NUMA node of each core.
    numa_nodes: OnceLock<Vec<Option<u32>>>,
}

impl SharedEndpoints {
    pub fn new(cores: usize) -> Arc<SharedEndpoints> {
        let queues = (0..cores).map(|_| mpsc::unbounded());
        let (senders, receivers) = queues.map(|(sender, receiver)| (sender, Some(receiver))).unzip();
        let receivers = Mutex::new(receivers);
        let numa_nodes = OnceLock::new();
        Arc::new(SharedEndpoints {
            senders,
            receivers,
            numa_nodes,
        })
    }

    /// Sets the NUMA node of each core. Only a call before the first transfer has an effect.
    pub fn place_cores(&self, numa_nodes: &[Option<u32>]) {
        self.numa_nodes
            .get_or_init(|| (0..self.senders.len()).map(|core| *numa_nodes.get(core)?).collect());
    }

    /// Serves the other cores from `own`, and returns this core's access to remote regions. Each core calls it once.
    pub fn join(self: &Arc<Self>, core: usize, runtime: &Runtime, own: Rc<dyn CoreEndpoints>) -> Rc<SharedRegions> {
        let jobs = self.receivers.lock().unwrap_or_else(PoisonError::into_inner)[core].take();
        runtime.spawn(serve(runtime.clone(), own.clone(), jobs.expect("a core joins once")));
        Rc::new(SharedRegions {
            runtime: runtime.clone(),
            node: self.clone(),
            core,
            own,
            routes: RefCell::default(),
            routes_expire: Cell::default(),
        })
    }
}

async fn serve(runtime: Runtime, own: Rc<dyn CoreEndpoints>, mut jobs: mpsc::UnboundedReceiver<Job>) {
    while let Some(job) = jobs.next().await {
        let own = own.clone();
        runtime.spawn(async move {
            let outcome = match own.open_from(&job.region, job.nic, Some(job.called)).await {
                // Like a transfer of the caller's own core, it does not start after its future was dropped.
                Ok(_) if job.done.is_canceled() => return,
                Ok(region) => match job.work {
                    Work::Open => Ok(Bytes::new()),
                    Work::Write(offset, bytes) => region.write(offset, bytes).await.map(|()| Bytes::new()),
                    Work::Read(offset, length) => region.read(offset, length).await,
                },
                Err(error) => Err(error),
            };
            // The caller may have stopped waiting.
            let _ = job.done.send(outcome);
        });
    }
}

/// One core's access to remote regions through the endpoints of all cores.
pub struct SharedRegions {
    runtime: Runtime,
    node: Arc<SharedEndpoints>,
    core: usize,
    own: Rc<dyn CoreEndpoints>,
    routes: RefCell<BTreeMap<Option<IpAddr>, Owners>>,
    routes_expire: Cell<Instant>,
}

impl SharedRegions {
    async fn owner(&self, region: &RemoteRegion) -> Result<Owner, FabricError> {
        let (host, now) = (region.host(), self.runtime.now());
        if now >= self.routes_expire.get() {
            self.routes.borrow_mut().clear();
            self.routes_expire.set(now.after(ROUTES_FOR));
        }
        if let Some(owners) = self.routes.borrow().get(&host) {
            return Ok(owners.of(&region.endpoint));
        }
        let cores = self.node.numa_nodes.get_or_init(|| vec![None; self.node.senders.len()]);
        let owners = self.own.routes(region).await?.owners(cores);
        let owner = owners.of(&region.endpoint);
        self.routes.borrow_mut().insert(host, owners);
        Ok(owner)
    }
}

impl Regions for SharedRegions {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(async move {
            let Owner { core, nic } = self.owner(region).await?;
            if core == self.core {
                return self.own.open_from(region, nic, None).await;
            }
            let forwarded = ForwardedRegion {
                runtime: self.runtime.clone(),
                owner: self.node.senders[core].clone(),
                region: Arc::new(region.clone()),
                nic,
            };
            forwarded.forward(Work::Open).await?;
            Ok(Rc::new(forwarded) as Rc<dyn Region>)
        })
    }

    fn is_off(&self) -> bool {
        self.own.is_off()
    }
}

/// A region whose connection belongs to another core.
struct ForwardedRegion {
    runtime: Runtime,
    owner: mpsc::UnboundedSender<Job>,
    region: Arc<RemoteRegion>,
    nic: Option<IpAddr>,
}

impl ForwardedRegion {
    fn forward(&self, work: Work) -> impl Future<Output = Result<Bytes, FabricError>> + use<> {
        let (done, outcome) = oneshot::channel();
        // If the owner has stopped, dropping the job cancels `outcome`.
        let _ = self.owner.unbounded_send(Job {
            region: self.region.clone(),
            nic: self.nic,
            called: self.runtime.now(),
            work,
            done,
        });
        let stopped = |_| Err(FabricError("the core that owns the connection has stopped".to_owned()));
        outcome.map(move |outcome| outcome.unwrap_or_else(stopped))
    }
}

impl Region for ForwardedRegion {
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        self.forward(Work::Write(offset, bytes)).map(|done| done.map(drop)).boxed_local()
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        self.forward(Work::Read(offset, length)).boxed_local()
    }
}
