//! Chooses a link's leader, and runs its background work: rounds, imports, verifications and eviction.

use crate::error::StoreError;
use crate::link::coordination::context::{Context, Link, Reports, not_linked};
use crate::link::coordination::lease::Lease;
use crate::link::eviction::room::{RELIEF_TAKES, keep_below_limit};
use crate::link::import::importer::{Imported, Importer, Pass};
use crate::link::record::failure::Failure;
use crate::link::record::health::Health;
use crate::link::record::state::Import;
use crate::link::service::rounds::{Rounds, TICK};
use crate::link::upload::send::abort_uploads;
use crate::link::verification::audit::{follow_endpoint, review, verify_if_due};
use futures_util::FutureExt;
use futures_util::future::select_all;
use openlake_io::Instant;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// Nodes other than the preferred one look at a link's record this often, in case that one cannot lead.
const STANDBY_TICKS: u32 = 20;
const REPORT_EVERY: Duration = Duration::from_secs(3);
const REVIEW_EVERY: Duration = Duration::from_secs(5);
const VERIFY_CHECK_EVERY: Duration = Duration::from_secs(10);
/// The use of a drive, in thousandths, above which eviction begins, and that it aims for.
const HIGH_FILL: u32 = 850;
const LOW_FILL: u32 = 750;

struct Leader {
    lease: Rc<Lease>,
    /// As of the newest revision.
    link: RefCell<Rc<Link>>,
    /// The use of the cluster's fullest drive, in thousandths.
    fill: Cell<u32>,
    /// Why the remote's new endpoint is not in use.
    relocation: RefCell<Option<Failure>>,
    /// The import has failed, which a probe cannot refute.
    has_import_failed: Cell<bool>,
}

/// Leads the link with this id whenever no other node does. Returns when the link has ended.
pub(crate) async fn stand_by(context: Rc<Context>, name: String, id: u64) {
    let coordinator = &context.store.coordinator;
    for tick in 0_u32.. {
        let link = match current(&context, &name, id).await {
            Ok(Some(link)) => Some(link),
            Ok(None) => return,
            Err(_) => None,
        };
        if let Some(link) = link.filter(|_| context.node_for(id) == coordinator.node || tick % STANDBY_TICKS == STANDBY_TICKS - 1)
            && let Ok(Some(lease)) = Lease::acquire(coordinator, link.bucket.id, id).await
        {
            let leader = Leader {
                lease,
                link: RefCell::new(link),
                fill: Cell::new(0),
                relocation: RefCell::default(),
                has_import_failed: Cell::new(false),
            };
            Box::pin(leader.lead()).await;
        }
        coordinator.runtime.sleep(TICK).await;
    }
}

/// `None`: the link has ended.
async fn current(context: &Rc<Context>, name: &str, id: u64) -> Result<Option<Rc<Link>>, StoreError> {
    match context.link(name).await {
        Err(error) if error == StoreError::NoSuchBucket || error == not_linked(name) => Ok(None),
        link => Ok(Some(link?).filter(|link| link.view.id == id)),
    }
}

impl Leader {
    fn link(&self) -> Rc<Link> {
        self.link.borrow().clone()
    }
    async fn sleep(&self, duration: Duration) {
        self.link().coordinator().runtime.sleep(duration).await;
    }

    /// Until the lease is lost or the link has ended.
    async fn lead(&self) {
        let link = self.link();
        link.context.leases.borrow_mut().insert(link.bucket.id, self.lease.clone());
        let rounds = Rounds {
            lease: &self.lease,
            link: &self.link,
            relocation: &self.relocation,
        };
        let work = [
            self.follow().boxed_local(),
            self.lease.keep().boxed_local(),
            rounds.run().boxed_local(),
        ];
        let more = [
            self.counts().boxed_local(),
            self.imports().boxed_local(),
            self.evictions().boxed_local(),
            self.watch().boxed_local(),
            self.reviews().boxed_local(),
            self.verifications().boxed_local(),
            self.endpoints().boxed_local(),
        ];
        let ((), ended, others) = select_all(work.into_iter().chain(more)).await;
        drop(others);
        link.context.leases.borrow_mut().retain(|_, lease| !Rc::ptr_eq(lease, &self.lease));
        if ended == 0 {
            if let Ok(remote) = link.remote().await {
                abort_uploads(&link, &self.lease, &*remote).await;
            }
            let _ = Health::remove(&link).await;
            self.lease.release().await;
        }
    }

    /// Takes up changed options. Returns when the link has ended.
    async fn follow(&self) {
        loop {
            self.sleep(TICK / 4).await;
            let link = self.link();
            match current(&link.context, &link.name, link.view.id).await {
                Ok(Some(link)) => drop(self.link.replace(link)),
                Ok(None) => return,
                Err(_) => {}
            }
        }
    }

    /// Keeps the backlog current during a long round or a long pause.
    async fn counts(&self) {
        let mut pause = TICK;
        loop {
            let round = self.lease.round.get();
            self.sleep(pause).await;
            let link = self.link();
            let began = link.coordinator().runtime.now();
            if round == self.lease.round.get()
                && self.lease.synced_round.get() < round
                && let Ok(Some(backlog)) = link.count_pending(usize::MAX).await
            {
                self.lease.state.borrow_mut().backlog = backlog;
            }
            pause = TICK.max(link.coordinator().runtime.now().since(began) * 20);
        }
    }

    async fn imports(&self) {
        let (mut failures, mut ended_ms, mut pass) = (0, 0, Pass::default());
        pass.tally.is_partial = self.lease.state.borrow().importing.is_some();
        loop {
            let link = self.link();
            let (now_ms, interval_ms) = (link.coordinator().wall_ms(), link.settings.sync_interval_seconds * 1000);
            let import = {
                let state = self.lease.state.borrow();
                let is_due = state
                    .imported
                    .as_ref()
                    .is_none_or(|last| interval_ms > 0 && now_ms >= last.began_ms.max(ended_ms) + interval_ms);
                state.importing.clone().or(is_due.then(|| Import {
                    began_ms: now_ms,
                    ..Import::default()
                }))
            };
            let Some(import) = import.filter(|_| link.view.mode.imports() && !link.view.is_unlinking) else {
                self.has_import_failed.set(false);
                self.sleep(TICK).await;
                continue;
            };
            let importer = Importer {
                link: &link,
                prefix: "",
                is_forced: false,
            };
            pass.import = import;
            let imported = Box::pin(importer.advance(&mut pass)).await;
            self.has_import_failed.set(imported.is_err());
            (failures, ended_ms) = (if imported.is_ok() { 0 } else { failures + 1 }, link.coordinator().wall_ms());
            if let Ok(imported) = &imported {
                let mut state = self.lease.state.borrow_mut();
                state.importing = Some(pass.import.clone());
                if *imported != Imported::Partly {
                    (state.imported, pass) = (state.importing.take(), Pass::default());
                }
            }
            self.note_import_failure(imported.err());
            self.sleep(TICK * failures.min(10)).await;
        }
    }

    fn note_import_failure(&self, failure: Option<Failure>) {
        self.lease.state.borrow_mut().import_failure = failure;
        self.lease.publish();
    }

    /// Collects the nodes' reports. Once a request has failed anywhere, it probes the remote until that answers again.
    async fn watch(&self) {
        let mut known_failures = 0;
        loop {
            self.sleep(REPORT_EVERY).await;
            let link = self.link();
            if !link.view.mode.imports() {
                continue;
            }
            let Reports { counters, fill, .. } = link.reports(false).await;
            self.fill.set(fill);
            let failures = counters.failed_requests + counters.throttled_requests;
            let is_suspect =
                std::mem::replace(&mut known_failures, failures) < failures || self.lease.state.borrow().import_failure.is_some();
            if is_suspect && !self.has_import_failed.get() && self.lease.state.borrow().importing.is_none() {
                let probed = link.context.retrying(async || link.probe().await).await;
                self.note_import_failure(probed.err());
            }
        }
    }

    async fn reviews(&self) {
        let mut asked_ms = BTreeMap::new();
        loop {
            let _ = Box::pin(review(&self.link(), &self.lease, &mut asked_ms)).await;
            self.sleep(REVIEW_EVERY).await;
        }
    }

    async fn verifications(&self) {
        loop {
            self.sleep(VERIFY_CHECK_EVERY).await;
            while Box::pin(verify_if_due(&self.link())).await == Ok(true) {}
        }
    }

    async fn endpoints(&self) {
        loop {
            let link = self.link();
            let began = link.coordinator().runtime.now();
            let failure = Box::pin(follow_endpoint(&link)).await.err();
            let pause = match failure {
                Some(_) => (TICK * 3).max(link.coordinator().runtime.now().since(began) * 4),
                None => TICK,
            };
            if self.relocation.replace(failure.clone()) != failure {
                self.lease.round_wanted.notify();
            }
            self.sleep(pause).await;
        }
    }

    async fn evictions(&self) {
        let (mut pause, mut relieved_at) = (TICK, Instant(0));
        loop {
            self.sleep(pause).await;
            let link = self.link();
            if !link.view.mode.imports() || link.view.is_unlinking {
                continue;
            }
            let (fill, mut pressure) = (self.fill.get(), 0);
            if fill > HIGH_FILL && link.coordinator().runtime.now() >= relieved_at {
                (pressure, relieved_at) = (u64::from((fill - LOW_FILL) * 1000 / fill), link.coordinator().after(RELIEF_TAKES));
            }
            let began = link.coordinator().runtime.now();
            let made = Box::pin(keep_below_limit(&link, pressure)).await;
            let took = link.coordinator().runtime.now().since(began);
            pause = if made == Ok(true) {
                TICK.max(took)
            } else {
                (TICK * 3).max(took * 20)
            };
        }
    }
}
