//! The endpoints at which one core receives from its peers. It opens and closes them as `choice.rs` decides.

mod choice;

use crate::local_region::{LocalRegions, PeerEndpoints};
use choice::Choice;
use futures_util::future::LocalBoxFuture;
use openlake_io::{Instant, Runtime};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// The time in which a closed endpoint releases its pinned memory, which its successor may need.
const CLOSING: Duration = Duration::from_millis(50);

type Opener = dyn Fn(usize) -> LocalBoxFuture<'static, Option<Rc<dyn LocalRegions>>>;

/// Gives each peer an endpoint on the first NIC that it reaches.
pub struct Failover {
    runtime: Runtime,
    open: Box<Opener>,
    choice: RefCell<Choice>,
    /// By NIC. `None` while it is being opened.
    endpoints: RefCell<BTreeMap<usize, Option<Rc<dyn LocalRegions>>>>,
}

impl Failover {
    /// Starts to open the first endpoint. `open` gets the position of a NIC in the core's order of preference.
    pub fn start(
        runtime: &Runtime,
        nics: usize,
        max_endpoints: usize,
        open: impl Fn(usize) -> LocalBoxFuture<'static, Option<Rc<dyn LocalRegions>>> + 'static,
    ) -> Rc<Failover> {
        let failover = Rc::new(Failover {
            runtime: runtime.clone(),
            open: Box::new(open),
            choice: RefCell::new(Choice::new(nics, max_endpoints)),
            endpoints: RefCell::default(),
        });
        failover.decide(Choice::open_any);
        failover
    }

    /// Updates the choice, and then the endpoints. They open in the background, and messages use TCP meanwhile.
    fn decide<T>(self: &Rc<Self>, update: impl FnOnce(&mut Choice, Instant) -> T) -> T {
        let (mut choice, mut endpoints) = (self.choice.borrow_mut(), self.endpoints.borrow_mut());
        let result = update(&mut choice, self.runtime.now());
        let has_closed = endpoints.extract_if(.., |nic, _| !choice.open().contains(nic)).count() > 0;
        for &nic in choice.open() {
            endpoints.entry(nic).or_insert_with(|| {
                self.runtime.spawn(self.clone().open_endpoint(nic, has_closed));
                None
            });
        }
        result
    }

    async fn open_endpoint(self: Rc<Self>, nic: usize, replaces_another: bool) {
        if replaces_another {
            self.runtime.sleep(CLOSING).await;
        }
        let opened = (self.open)(nic).await;
        if !matches!(self.endpoints.borrow().get(&nic), Some(None)) {
            return;
        }
        if opened.is_some() {
            self.endpoints.borrow_mut().insert(nic, opened);
        } else {
            self.endpoints.borrow_mut().remove(&nic);
            self.decide(|choice, now| choice.note_refused(nic, now));
        }
    }

    fn nic_of(&self, endpoint: &Rc<dyn LocalRegions>) -> Option<usize> {
        let is_it = |open: &Rc<dyn LocalRegions>| Rc::ptr_eq(open, endpoint);
        let endpoints = self.endpoints.borrow();
        endpoints
            .iter()
            .find_map(|(nic, open)| open.as_ref().is_some_and(is_it).then_some(*nic))
    }
}

impl PeerEndpoints for Failover {
    fn endpoint_for(self: Rc<Self>, peer: u32) -> Option<Rc<dyn LocalRegions>> {
        let nic = self.decide(|choice, now| choice.choose(peer, now))?;
        self.endpoints.borrow().get(&nic)?.clone()
    }

    fn heard(self: Rc<Self>, peer: u32, endpoint: &Rc<dyn LocalRegions>, has_reached: bool) {
        let Some(nic) = self.nic_of(endpoint) else { return };
        let note = if has_reached { Choice::note_reached } else { Choice::note_failure };
        self.decide(|choice, now| note(choice, peer, nic, now));
    }

    fn now(&self) -> Instant {
        self.runtime.now()
    }
}
