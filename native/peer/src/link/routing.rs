//! Chooses the addresses of a connection: those on the storage network if both nodes have one, otherwise the members' own.
//!
//! The member's address remains its identity, for which its certificate is verified. A link first connects there, and then moves to the
//! storage network as it does after a rotation, without losing a request, once a probe with large frames has passed. It
//! moves back if that network stops carrying its requests or its probes.

use super::{Line, PeerConnection};
use crate::PeerEvent;
use crate::link::route::{Avoidance, Route};
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

/// A network that fails again and again stalls a link each time, so the pauses double up to this.
const MAX_PAUSE: Duration = Duration::from_secs(64);

/// After it has lost the storage network, a link is connected at the member's address within this time, unless the peer is down.
const REROUTE_TIME: Duration = Duration::from_millis(600);
const REROUTE_POLL: Duration = Duration::from_millis(20);

impl PeerConnection {
    /// After a call has failed, waits while the link may be leaving the storage network. Returns whether it has just done so.
    pub async fn await_reroute(&self) -> bool {
        let runtime = &self.shared.runtime;
        let until = runtime.now().after(REROUTE_TIME * 2);
        loop {
            let lost_for = self.storage_lost_at.get().map_or(Duration::MAX, |at| runtime.now().since(at));
            if self.is_up() && lost_for < REROUTE_TIME * 2 {
                return true;
            }
            let awaits_pong = |line: &Rc<Line>| line.route != self.member_route() && line.pinged.get().is_some();
            let is_in_doubt = self.is_up() && self.line.borrow().as_ref().is_some_and(awaits_pong);
            if !(is_in_doubt || lost_for < REROUTE_TIME) || runtime.now() >= until {
                return false;
            }
            runtime.sleep(REROUTE_POLL).await;
        }
    }

    pub(super) fn member_route(&self) -> Route {
        Route {
            source: self.shared.source,
            address: self.address,
        }
    }

    pub(super) fn storage_route(&self) -> Option<Route> {
        let addresses = self.shared.storage_addresses.borrow();
        Some(Route {
            source: Some(*addresses.get(&self.shared.node)?),
            address: SocketAddr::new(*addresses.get(&self.node)?, self.address.port()),
        })
    }

    /// The route that the link should use now.
    pub(super) fn wanted_route(&self) -> Route {
        let avoidance = self.avoidance.borrow();
        let is_avoided = |route: &Route| {
            avoidance
                .as_ref()
                .is_some_and(|last| last.route == *route && self.shared.runtime.now() < last.until)
        };
        self.storage_route()
            .filter(|route| !is_avoided(route))
            .unwrap_or(self.member_route())
    }

    pub(super) fn is_misrouted(&self) -> bool {
        self.line.borrow().as_ref().is_some_and(|line| line.route != self.wanted_route())
    }

    /// Keeps the link away from `route` for a while, unless that is the member's own.
    pub(super) fn avoid(&self, route: Route, reason: &str) {
        if route == self.member_route() {
            return;
        }
        let now = self.shared.runtime.now();
        let last = self.avoidance.take();
        let last = last.filter(|last| last.route == route && now < last.until.after(MAX_PAUSE));
        let pause = last.as_ref().map_or(Duration::from_secs(1), |last| MAX_PAUSE.min(last.pause * 2));
        self.avoidance.replace(Some(Avoidance {
            route,
            reason: reason.to_owned(),
            pause,
            until: now.after(pause),
        }));
        if last.is_none() {
            let (node, reason) = (
                self.node,
                format!("using {} instead of the storage network: {reason}", self.address),
            );
            self.shared.emit(&PeerEvent::Rerouted { node, reason });
        }
    }

    /// Why `line` is not on the storage network although both nodes have an address there. Empty before the first attempt.
    pub(super) fn storage_failure(&self, line: &Line) -> String {
        let (missed, avoidance) = (self.storage_route().filter(|route| *route != line.route), self.avoidance.borrow());
        let failure = avoidance.as_ref().filter(|last| Some(last.route) == missed);
        failure.map(|last| last.reason.clone()).unwrap_or_default()
    }
}
