//! One core's connections to remote endpoints. It keeps idle ones while it has room for them, and remembers those that failed for a while.

use crate::endpoints::Endpoints;
use crate::error::FabricError;
use crate::library::Library;
use crate::open_region::OpenRegion;
use crate::owners::Routes;
use crate::peer::Peer;
use crate::provider::{OwnHost, routes};
use crate::region::{Opening, Region, Regions, RemoteRegion};
use crate::shared::CoreEndpoints;
use crate::wire::Wire;
use futures_util::future::{LocalBoxFuture, ready};
use openlake_io::{Instant, Runtime, blocking};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of remote endpoints that a core knows at a time.
const PEERS: usize = 8192;

/// A peer that is not kept is disconnected after this time without use.
const IDLE: Duration = Duration::from_secs(45);

pub(crate) const SWEEP: Duration = Duration::from_secs(1);

/// A peer, and when it was last in use.
type Entry = (Rc<Peer>, Instant);

/// Accesses remote memory regions through libfabric, for one core.
pub struct Fabric(Rc<State>);

struct State {
    endpoints: Rc<Endpoints>,
    peers: RefCell<HashMap<(Wire, Vec<u8>), Entry>>,
    kept_peers: usize,
    is_sweeping: Cell<bool>,
}

impl Fabric {
    pub fn new(runtime: &Runtime, library: Arc<Library>) -> Fabric {
        Fabric::keeping(runtime, library, 0)
    }

    /// It stays connected to the `kept_peers` that were used last, so that a job does not connect again after each pause.
    pub fn keeping(runtime: &Runtime, library: Arc<Library>, kept_peers: usize) -> Fabric {
        Fabric(Rc::new(State {
            endpoints: Rc::new(Endpoints::new(runtime, library)),
            peers: RefCell::default(),
            kept_peers,
            is_sweeping: Cell::new(false),
        }))
    }

    fn peer(&self, region: &RemoteRegion, nic: Option<IpAddr>) -> Result<Rc<Peer>, FabricError> {
        let runtime = &self.0.endpoints.runtime;
        let (key, now) = ((region.wire, region.endpoint.clone()), runtime.now());
        let mut peers = self.0.peers.borrow_mut();
        if let Some((peer, used)) = peers.get_mut(&key)
            && peer.failure().is_none_or(|failure| now < failure.retry_at)
        {
            *used = now;
            return Ok(peer.clone());
        }
        if peers.len() >= PEERS {
            return Err(FabricError(format!(
                "the node has reached its limit of {PEERS} RDMA clients for each core"
            )));
        }
        let peer = Peer::start(&self.0.endpoints, region, nic)?;
        peers.insert(key, (peer.clone(), now));
        if !self.0.is_sweeping.replace(true) {
            runtime.spawn(sweep(runtime.clone(), Rc::downgrade(&self.0)));
        }
        Ok(peer)
    }
}

impl State {
    fn release_peers(&self, now: Instant) {
        let mut peers = self.peers.borrow_mut();
        for (_, used) in peers.values_mut().filter(|(peer, _)| Rc::strong_count(peer) > 1) {
            *used = now;
        }
        let idle_before = idle_before(peers.values().map(|(_, used)| *used), self.kept_peers, now);
        peers.retain(|(wire, _), (peer, used)| match peer.failure() {
            Some(failure) => now < failure.retry_at,
            None if *wire == Wire::Rxm => *used >= idle_before,
            // The other providers cannot close a single connection, so they are cleaned up only by closing their idle endpoint.
            None => now < used.after(IDLE),
        });
    }
}

/// Given when each peer was last used: those that were last used before the result are disconnected.
pub(crate) fn idle_before(used: impl ExactSizeIterator<Item = Instant>, kept_peers: usize, now: Instant) -> Instant {
    let Some(surplus @ 1..) = used.len().checked_sub(kept_peers) else {
        return Instant::default();
    };
    let mut used: Vec<Instant> = used.chain([now]).collect();
    now.before(IDLE).min(*used.select_nth_unstable(surplus).1)
}

/// Releases idle peers and endpoints until none is left.
async fn sweep(runtime: Runtime, state: Weak<State>) {
    loop {
        runtime.sleep(SWEEP).await;
        let Some(state) = state.upgrade() else { return };
        let now = runtime.now();
        state.release_peers(now);
        if !state.endpoints.sweep(now) && state.peers.borrow().is_empty() {
            return state.is_sweeping.set(false);
        }
    }
}

impl Regions for Fabric {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        self.open_from(region, None, None)
    }
}

impl CoreEndpoints for Fabric {
    fn routes<'a>(&'a self, region: &'a RemoteRegion) -> LocalBoxFuture<'a, Result<Routes, FabricError>> {
        let library = &self.0.endpoints.library;
        // Connecting a UDP socket to a numeric address sends nothing and does not block. The port does not matter.
        let route = |host: IpAddr| blocking::source_address(&host.to_string(), 1).ok();
        let of = |target| routes(OwnHost::new(&library.nics(), &library.last_scan().addresses), target, route);
        let target = region.address_of_endpoint().ok().and_then(|(_, target)| target);
        Box::pin(ready(Ok(target.map(of).unwrap_or_default())))
    }

    fn open_from<'a>(&'a self, region: &'a RemoteRegion, nic: Option<IpAddr>, since: Option<Instant>) -> Opening<'a> {
        Box::pin(async move {
            let peer = self.peer(region, nic)?;
            peer.ready().await?;
            let (address, key) = (region.address, region.key);
            Ok(Rc::new(OpenRegion { peer, address, key, since }) as Rc<dyn Region>)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_idle_peers_beyond_the_kept_number_are_disconnected_and_the_oldest_first() {
        let at = |seconds: u64| Instant(0).after(Duration::from_secs(seconds));
        let left = |kept_peers: usize| {
            let used = [300, 100, 990, 200, 980];
            let before = idle_before(used.map(at).into_iter(), kept_peers, at(1000));
            used.into_iter().filter(|used| at(*used) >= before).collect::<Vec<_>>()
        };
        assert_eq!(left(5).len(), 5);
        assert_eq!(left(3), [300, 990, 980]);
        assert_eq!([left(1), left(0)], [[990, 980]; 2]);
    }
}
