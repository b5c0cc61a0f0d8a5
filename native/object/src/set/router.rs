//! How an operation reacts to seals, redirects and the cursors of pages (rebalancing.md, "Routing").

use crate::set::coordinator::Coordinator;
use crate::set::deadline::Deadline;
use crate::set::destination::Destination;
use openlake_drive::{Answer, Cursors, Request, Route};
use openlake_peer::ClusterLayout;
use std::cell::Cell;
use std::time::Duration;

/// The pause before a request that met a seal is sent again doubles from the first to the second.
const SHORTEST_SEAL_PAUSE: Duration = Duration::from_millis(1);
const LONGEST_SEAL_PAUSE: Duration = Duration::from_millis(20);

/// An operation's destination, and what the answers of its drives showed about moves.
pub(crate) struct Router {
    pub(super) destination: Destination,
    moved: Cell<bool>,
    page_cursors: Cell<Option<Box<Cursors>>>,
}

impl Router {
    pub(super) fn new(destination: Destination) -> Router {
        Router {
            destination,
            moved: Cell::new(false),
            page_cursors: Cell::new(None),
        }
    }
    fn layout(&self) -> &ClusterLayout {
        &self.destination.layout
    }
    pub(super) fn set_seal(&self, sequence: u64) {
        let route = &self.destination.route;
        route.set(Route {
            seal: sequence,
            ..route.get()
        });
    }
    /// Whether a drive's response showed that its family has another home.
    pub fn has_moved(&self) -> bool {
        self.moved.get()
    }
    /// Whether the family for which its set was chosen has another home by now, according to the coordinator's cursors.
    pub fn has_other_home(&self, coordinator: &Coordinator) -> bool {
        let (routing, layout) = (coordinator.routing.borrow(), coordinator.slots.layout());
        let family = self.destination.family.as_ref();
        family.is_some_and(|family| routing.home(&layout, family) != Some(self.destination.set().id))
    }
    /// The cursors of the pages received since the last call, if any: those with the highest sequence.
    pub fn take_cursors(&self) -> Option<Cursors> {
        self.page_cursors.take().map(|cursors| *cursors)
    }

    /// The route that a request carries. A walk keeps the epoch of its layout, or it would miss rows that moved to sets unknown to it.
    pub(super) fn route(&self, request: &Request) -> Route {
        let route = self.destination.route.get();
        if self.is_walk(request) {
            let epoch = self.layout().placements.epoch;
            return Route { epoch, ..route };
        }
        route
    }
    pub(super) fn is_walk(&self, request: &Request) -> bool {
        self.destination.family.is_none() && matches!(request, Request::Scan { .. } | Request::List { .. })
    }

    /// Learns the cursors of an answer, and unwraps a page. A page that omits the operation's family becomes a redirect.
    pub(super) fn learn_cursors(&self, coordinator: &Coordinator, answer: Answer) -> Answer {
        match answer {
            Answer::Redirect(cursors) => {
                self.learn(coordinator, &cursors);
                Answer::Redirect(cursors)
            }
            Answer::RoutedPage { cursors, page } => {
                self.learn(coordinator, &cursors);
                if self.destination.family.is_some() && self.has_moved() {
                    return Answer::Redirect(cursors);
                }
                let known = self.page_cursors.take().filter(|known| known.sequence > cursors.sequence);
                self.page_cursors.set(known.or(Some(cursors)));
                *page
            }
            other => other,
        }
    }
    fn learn(&self, coordinator: &Coordinator, cursors: &Cursors) {
        let (mut routing, set) = (coordinator.routing.borrow_mut(), self.destination.set().id);
        routing.learn(set, cursors);
        if let Some(family) = &self.destination.family
            && routing.home_given(&coordinator.slots.layout(), family, set, cursors) != Some(set)
        {
            self.moved.set(true);
        }
    }

    /// Whether to send a request again that was redirected under the route `sent`. It then carries the node's placement epoch.
    pub(super) fn follows_epoch(&self, coordinator: &Coordinator, request: &Request, sent: Route, cursors: &Cursors) -> bool {
        if sent.seal != 0 || self.has_moved() || self.is_walk(request) {
            return false;
        }
        let is_bound = self.destination.family.is_some();
        if cursors.epoch <= sent.epoch {
            // A drive of an earlier epoch may not know yet that the key is assigned to its set.
            self.moved.set(!is_bound && cursors.epoch == sent.epoch);
            return false;
        }
        let layout = coordinator.slots.layout();
        let (own, current) = (&self.layout().placements, &layout.placements);
        // In a later series the set may be a target, and no longer refuse a family that has left it. `learn` has checked a bound family.
        let is_target = (0..current.moves.len()).any(|index| current.is_target(index, self.destination.set().id));
        let still_refuses = own.series() == current.series() || (own.moves.is_empty() && !is_target);
        let follows = cursors.epoch <= current.epoch && (is_bound || still_refuses);
        if follows {
            let epoch = current.epoch;
            self.destination.route.set(Route { epoch, ..sent });
        }
        follows
    }

    /// Pauses after a slot responded `Sealed`, as it did `times` times before. Returns whether to send the request again.
    pub(super) async fn waits_for_seal(&self, coordinator: &Coordinator, deadline: &Deadline, times: u32) -> bool {
        // `Sealed` proves that a write had no effect, but only if the writer receives it before its deadline.
        if self.destination.route.get().seal != 0 || self.has_moved() || deadline.remaining() <= coordinator.deadline / 8 {
            return false;
        }
        let pause = (SHORTEST_SEAL_PAUSE * (1 << times.min(5))).min(LONGEST_SEAL_PAUSE);
        coordinator.runtime.sleep(pause).await;
        !self.has_moved()
    }
}
