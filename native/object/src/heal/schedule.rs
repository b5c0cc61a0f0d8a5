//! The life of one drive: its admission, and then always the most urgent of its tasks.

use crate::heal::admission::wait_for_admission;
use crate::heal::adoption::{adopt, check_registration, register};
use crate::heal::backfill::backfill;
use crate::heal::catch_up::CatchUp;
use crate::heal::collect::collect;
use crate::heal::compare::compare;
use crate::heal::context::DriveContext;
use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::scrub::Scrub;
use crate::heal::slot_ownership::announce_filled;
use crate::heal::walk::KeyStates;
use crate::heal::watermarks;
use crate::set::left_out::awaits_recovery;
use futures_channel::oneshot;
use openlake_drive::DriveState;
use openlake_io::Instant;
use std::rc::Rc;

pub(crate) struct Schedule {
    healer: Rc<Healer>,
    /// The slot's registration was read.
    checked: bool,
    /// The registration names this drive.
    registered: bool,
    /// The others know that this drive lacks nothing any more.
    filled_announced: bool,
    /// For a mutation: what was read from the others before the adoption.
    early: Vec<KeyStates>,
    /// `None` until it is read from the drive.
    catch_up: Option<Rc<CatchUp>>,
    /// The drive may lack versions for which there is no hint.
    is_behind: bool,
    compare_at: Instant,
    /// After a comparison that failed.
    retry_at: Instant,
    scrub: Scrub,
    collect_at: Instant,
    /// Ends with the task that sends the watermarks.
    publisher: Option<oneshot::Receiver<()>>,
}

impl Schedule {
    /// `has_joined`: the drive was there when its node joined the cluster, which registered it unless it was blank.
    pub fn new(context: DriveContext, has_joined: bool) -> Schedule {
        let (now, is_blank) = (context.coordinator.runtime.now(), context.drive.identity().generation == 0);
        Schedule {
            checked: is_blank,
            registered: has_joined && !is_blank,
            filled_announced: false,
            early: Vec::new(),
            catch_up: None,
            is_behind: true,
            compare_at: now,
            retry_at: now,
            scrub: Scrub::new(now),
            collect_at: now.after(context.options.collect_every),
            publisher: None,
            healer: Rc::new(Healer::new(context)),
        }
    }

    /// Runs as long as the drive is open.
    pub async fn run(mut self) {
        self.healer.context.report_progress(0);
        self.admit().await;
        loop {
            let context = &self.healer.context;
            context.coordinator.runtime.sleep(context.options.pause).await;
            if context.drive.is_closed() {
                return;
            }
            if context.drive.is_held() {
                context.report(|status| status.compared = false);
                self.is_behind = true;
                self.admit().await;
                continue;
            }
            let unfit = match context.drive.status().state {
                DriveState::Failed(_) => Some("the drive failed".to_owned()),
                DriveState::Rebuilding(reason) => Some(reason),
                DriveState::Healthy | DriveState::Suspect(_) => None,
            };
            if let Some(reason) = unfit {
                context.report(|status| status.reason = reason);
                continue;
            }
            let result = self.step().await;
            let context = &self.healer.context;
            context.report_progress(0);
            let slots = context.slots() as u64;
            let unrecoverable = self.healer.unrecoverable_names();
            context.report(|status| {
                status.reason = result.err().map_or(String::new(), |error| error.to_string());
                status.shards_all = slots;
                status.unrecoverable = unrecoverable;
            });
        }
    }

    async fn admit(&mut self) {
        if let Some(ended) = self.publisher.take() {
            let _ = ended.await;
        }
        wait_for_admission(&self.healer.context).await;
        let ((running, ended), healer) = (oneshot::channel(), self.healer.clone());
        self.publisher = Some(ended);
        self.healer.context.coordinator.runtime.spawn(async move {
            watermarks::publish(healer).await;
            drop(running);
        });
    }

    /// Does what is most urgent.
    async fn step(&mut self) -> Result<(), HealError> {
        let (healer, context) = (&self.healer, &self.healer.context);
        healer.duplicates.expire(context.coordinator.runtime.now());
        let progress = context.drive.heal_progress();
        if context.slots() == 1 && progress.backfilling.is_some() {
            // No other drive has anything that this one could lack. If it kept reporting unknown, its node could never list anything.
            context.drive.end_healing().await?;
        }
        if !self.checked {
            check_registration(context).await?;
            self.checked = true;
        }
        if progress.blank {
            adopt(context, &mut self.early).await?;
            self.registered = false;
        }
        if !self.registered {
            register(context).await?;
            self.registered = true;
        }
        if context.slots() == 1 {
            // There is no other drive to compare it with.
            context.report(|status| status.compared = true);
            return Ok(());
        }
        healer.review_unrecoverable(false).await?;
        // Single keys first: another lost drive could make them unrecoverable.
        healer.heal_waiting().await;
        let catch_up = match &mut self.catch_up {
            Some(catch_up) => catch_up,
            empty => {
                let catch_up = CatchUp::start(healer).await?;
                self.compare_at = catch_up.compare_at();
                empty.insert(catch_up)
            }
        };
        if let Some(min_ballot) = context.drive.heal_progress().backfilling {
            catch_up.note_gap();
            backfill(healer, min_ballot, &mut self.early).await?;
            self.filled_announced = false;
            return Ok(());
        }
        if !self.filled_announced {
            announce_filled(context).await?;
            self.filled_announced = true;
        }
        if awaits_recovery(&context.coordinator, context.slot) {
            return Ok(());
        }
        let (now, compared) = (context.coordinator.runtime.now(), Box::pin(self.synchronize()).await);
        let (healer, context) = (&self.healer, &self.healer.context);
        let scrubbed = self.scrub.run(healer).await;
        if matches!(scrubbed, Ok(true)) {
            // A comparison also retries the unrecoverable objects.
            self.compare_at = context.coordinator.runtime.now();
        }
        if context.slot.slot == 0 && now >= self.collect_at {
            self.collect_at = context.coordinator.after(context.options.collect_every);
            collect(healer).await?;
        }
        compared.and(scrubbed.map(drop))
    }

    /// Finds what hints did not: by catching up, and by a comparison if that is impossible or one is due.
    async fn synchronize(&mut self) -> Result<(), HealError> {
        let (healer, context) = (&self.healer, &self.healer.context);
        let Some(catch_up) = &self.catch_up else { return Ok(()) };
        let (lost, had_outage) = (context.drive.take_lost(), context.drive.take_outage());
        if lost || had_outage {
            self.is_behind = true;
            self.retry_at = Instant(0);
            context.report(|status| status.compared = false);
        }
        if lost {
            // The keys that were dropped may have come from the logs.
            catch_up.note_gap();
        }
        let now = context.coordinator.runtime.now();
        if now < self.retry_at {
            return Ok(());
        }
        if self.is_behind && catch_up.run().await? {
            healer.heal_waiting().await;
            healer.review_unrecoverable(true).await?;
        } else if self.is_behind || now >= self.compare_at {
            let compared = catch_up.close_gaps(compare(healer)).await;
            if compared.is_err() {
                self.retry_at = context.coordinator.after(context.options.pause * 10);
                return compared;
            }
            self.compare_at = context.coordinator.after(context.options.compare_every);
        }
        self.is_behind = false;
        // The drive may have missed more meanwhile.
        context.report_progress(0);
        context.report(|status| status.compared |= !context.drive.has_lost());
        Ok(())
    }
}
