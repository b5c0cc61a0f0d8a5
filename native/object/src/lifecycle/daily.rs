//! Schedules lifecycle passes: soon after midnight UTC, when objects become due, and soon after rules change.
//!
//! Each core handles the sets that one of its drives leads. Progress is not persisted: a restart repeats the pass.

use crate::bucket::buckets::{Buckets, MAX_RACES};
use crate::bucket::listing::{BucketQuery, list_live};
use crate::cluster::handoff_record::refreshed_routing;
use crate::error::{Pending, StoreError};
use crate::heal::healing::{Healing, leads};
use crate::lifecycle::pass::Pass;
use crate::lifecycle::removal::{BackupCheck, RuledBucket};
use crate::lifecycle::rules::{Rules, day_of};
use crate::lifecycle::status::{Expired, LifecycleStatus, LifecycleStatuses};
use crate::pacing::pace::Pace;
use crate::set::bucket_view::BucketView;
use crate::set::clocks::earliest_clock;
use crate::set::operation::Operation;
use crate::set::slots::slot_of;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_drive::{Drive, Key, Space};
use openlake_io::Instant;
use openlake_peer::SlotId;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;
use std::time::Duration;

/// The name of the setting that has the rules.
pub(crate) const SETTING: &str = "lifecycle";

/// Between two looks whether anything was changed, or the day is over.
const PAUSE: Duration = Duration::from_secs(5);
/// After this time the settings are read even without a change notification, which this node may have missed.
const LOOK_EVERY: Duration = Duration::from_secs(600);
/// Clocks of nodes differ slightly, and a pass uses the slowest.
const AFTER_MIDNIGHT_MS: u64 = 20_000;
/// Percent of the time that may be used while clients are busy.
const BUSY_SHARE: u32 = 20;

/// A pass that is over.
struct Past {
    rules: Rc<str>,
    day: u64,
    /// It left something undone.
    failed_at: Option<Instant>,
}

/// What one core knows of its passes.
pub struct Lifecycle {
    healing: Rc<Healing>,
    buckets: Rc<Buckets>,
    statuses: LifecycleStatuses,
    /// By set and bucket.
    past: RefCell<HashMap<(u32, u64), Past>>,
    /// Names the first bucket whose rules could not be read; empty: none.
    unreadable: RefCell<String>,
    /// Links provide it, which are started later.
    pub(crate) is_backed_up: OnceCell<BackupCheck>,
}

/// A bucket and the text of its rules.
type Ruled = (String, BucketView, Rc<str>);

impl Lifecycle {
    pub(crate) fn new(healing: &Rc<Healing>, buckets: &Rc<Buckets>) -> Lifecycle {
        Lifecycle {
            healing: healing.clone(),
            buckets: buckets.clone(),
            statuses: LifecycleStatuses::default(),
            past: RefCell::default(),
            unreadable: RefCell::default(),
            is_backed_up: OnceCell::new(),
        }
    }

    fn ruled_bucket(&self, name: &str, view: BucketView) -> RuledBucket {
        RuledBucket {
            buckets: self.buckets.clone(),
            name: name.into(),
            view,
            is_backed_up: self.is_backed_up.get().cloned(),
        }
    }

    /// Carries out the rules of all buckets in the sets that drives of this core lead. Runs as long as the node. `log` gets a line for each
    /// set in which there was something to do.
    pub fn run<'a>(&'a self, log: &'a dyn Fn(String)) -> LocalBoxFuture<'a, ()> {
        Box::pin(self.run_daily(log))
    }
    /// How that went, by the drive that led its set.
    pub fn status(&self) -> BTreeMap<SlotId, LifecycleStatus> {
        self.statuses.all()
    }
    /// Carries out the rules of one bucket now, in all sets.
    pub fn expire<'a>(&'a self, bucket: &'a str) -> Pending<'a, Expired> {
        Box::pin(async move {
            let mut all = Expired::default();
            let Some((view, text)) = self.rules_of(bucket).await? else {
                return Ok(all);
            };
            let rules = Rules::parse(&text);
            let layout = self.buckets.coordinator.slots.layout();
            for position in layout.sets_with_keys() {
                let set = operation_in(&self.buckets, layout.sets[position].id, view)?;
                let now_ms = earliest_clock(&set, set.quorum.write()).await;
                let now_ms = now_ms.ok_or_else(|| set.unavailable("expire: too few nodes reported their time"))?;
                let ruled = self.ruled_bucket(bucket, view);
                let (expired, _) = run_pass(&ruled, &rules, &set, now_ms, None, &|_| ()).await;
                all += expired;
            }
            Ok(all)
        })
    }

    async fn run_daily(&self, log: &dyn Fn(String)) {
        let coordinator = &self.buckets.coordinator;
        let (mut seen, mut look_at) = (None, coordinator.runtime.now());
        loop {
            coordinator.runtime.sleep(PAUSE).await;
            let day = day_of(coordinator.wall_ms().saturating_sub(AFTER_MIDNIGHT_MS));
            let drives = self.healing.drives.borrow().clone();
            let layout = coordinator.slots.layout();
            let has_keys = |set: u32| layout.sets_with_keys().any(|position| layout.sets[position].id == set);
            let is_led = |drive: &Drive| has_keys(drive.identity().set) && leads(coordinator, drive);
            let led: Vec<Drive> = drives.into_iter().filter(is_led).collect();
            let sets: Vec<u32> = led.iter().map(|drive| drive.identity().set).collect();
            let now = Some((self.buckets.table.changes(), day, sets));
            if led.is_empty() || seen == now && coordinator.runtime.now() < look_at {
                continue;
            }
            look_at = coordinator.after(LOOK_EVERY);
            // What changes from here on is seen next time. What cannot be read now is tried again then.
            seen = now;
            let Ok((ruled, unreadable)) = self.ruled_buckets().await else {
                seen = None;
                continue;
            };
            if !unreadable.is_empty() {
                seen = None;
            }
            self.report_unreadable(&led, &unreadable, log);
            let looks = led.iter().map(|drive| self.look_after(drive, &ruled, log));
            if join_all(looks).await.contains(&false) {
                seen = None;
            }
        }
    }

    /// All buckets that have rules, and which ones cannot be read, if any. Forgets the passes of buckets without rules.
    async fn ruled_buckets(&self) -> Result<(Vec<Ruled>, String), StoreError> {
        let (mut ruled, mut unreadable, mut ids) = (Vec::new(), String::new(), HashSet::new());
        for (name, record) in list_live(&self.buckets, &BucketQuery::ALL).await? {
            // Only the rules of buckets that have changed are read again.
            match self.rules_of(&name).await {
                Ok(Some((view, text))) => {
                    ids.insert(view.id);
                    ruled.push((name, view, text));
                }
                Ok(None) | Err(StoreError::NoSuchBucket) => {}
                Err(error) => {
                    ids.insert(record.view.id);
                    if unreadable.is_empty() {
                        unreadable = format!("bucket {name}: its rules cannot be read: {error}");
                    }
                }
            }
        }
        self.past.borrow_mut().retain(|(_, bucket), _| ids.contains(bucket));
        Ok((ruled, unreadable))
    }

    /// Shows unreadable rules in the status for as long as they are that, and logs when it begins.
    fn report_unreadable(&self, led: &[Drive], unreadable: &str, log: &dyn Fn(String)) {
        let before = self.unreadable.replace(unreadable.to_owned());
        if before == unreadable {
            return;
        }
        if before.is_empty() {
            log(format!("lifecycle: {unreadable}"));
        }
        for drive in led {
            self.statuses.change(slot_of(drive), |status| {
                if status.reason.is_empty() || status.reason == before {
                    unreadable.clone_into(&mut status.reason);
                }
            });
        }
    }

    /// The text of a bucket's rules, and the bucket as it was when they were read.
    async fn rules_of(&self, bucket: &str) -> Result<Option<(BucketView, Rc<str>)>, StoreError> {
        for _ in 0..MAX_RACES {
            let view = self.buckets.find(bucket).await?;
            let text = self.buckets.cached_setting(bucket, SETTING).await?;
            // Rules that were changed meanwhile must not pass for those of the later revision.
            if self.buckets.find(bucket).await? == view {
                return Ok(text.filter(|_| !view.is_read_only()).map(|text| (view, text)));
            }
        }
        Err(StoreError::ConditionalConflict)
    }

    /// Does what is due in the set that this drive leads. False: it must be repeated, because a bucket was changed meanwhile or the
    /// set has no write quorum.
    async fn look_after(&self, drive: &Drive, ruled: &[Ruled], log: &dyn Fn(String)) -> bool {
        let coordinator = &self.buckets.coordinator;
        let slot = slot_of(drive);
        let pace = Pace::new(coordinator, drive, BUSY_SHARE);
        let (began, mut all, mut reason) = (coordinator.runtime.now(), Expired::default(), String::new());
        let (mut passes, mut is_settled) = (0, true);
        for (name, view, text) in ruled {
            let Ok(set) = operation_in(&self.buckets, slot.set, *view) else {
                return false;
            };
            let Some(now_ms) = earliest_clock(&set, set.quorum.write()).await else {
                is_settled = false;
                continue;
            };
            let is_due = self.past.borrow().get(&(slot.set, view.id)).is_none_or(|past| {
                let failed_for = past.failed_at.map(|at| coordinator.runtime.now().since(at));
                past.rules != *text || past.day < day_of(now_ms) || failed_for.is_some_and(|time| time >= LOOK_EVERY / 2)
            });
            if !is_due || drive.is_closed() {
                continue;
            }
            self.statuses.change(slot, |status| status.bucket.clone_from(name));
            let bucket = self.ruled_bucket(name, *view);
            let note = |one| self.statuses.change(slot, |status| status.expired += one);
            let (expired, failure) = run_pass(&bucket, &Rules::parse(text), &set, now_ms, Some(&pace), &note).await;
            passes += 1;
            all += expired;
            self.statuses.change(slot, |status| status.passes += 1);
            if bucket.must_be_as_read().is_err() {
                is_settled = false;
                continue;
            }
            if reason.is_empty() && !failure.is_empty() {
                reason = format!("bucket {name}: {failure}");
            }
            let past = Past {
                rules: text.clone(),
                day: day_of(now_ms),
                failed_at: (!failure.is_empty()).then(|| coordinator.runtime.now()),
            };
            self.past.borrow_mut().insert((slot.set, view.id), past);
        }
        if passes == 0 {
            return is_settled;
        }
        self.statuses.change(slot, |status| {
            status.bucket.clear();
            status.ended_ms = coordinator.wall_ms();
            status.reason = if reason.is_empty() {
                self.unreadable.borrow().clone()
            } else {
                reason.clone()
            };
        });
        let seconds = coordinator.runtime.now().since(began).as_secs_f64();
        let Expired {
            objects,
            versions,
            markers,
            uploads,
            failed,
        } = all;
        let failure = if reason.is_empty() {
            reason
        } else {
            format!("; {failed} failed: {reason}")
        };
        log(format!(
            "lifecycle: set {}, {passes} buckets in {seconds:.1} s: removed {objects} objects, {versions} noncurrent \
             versions, {markers} delete markers, {uploads} uploads{failure}",
            slot.set
        ));
        is_settled
    }
}

/// An operation on a bucket in one set.
pub(crate) fn operation_in(buckets: &Rc<Buckets>, set: u32, view: BucketView) -> Result<Rc<Operation>, StoreError> {
    let key = Key::new(view.id, Space::Object, bytes::Bytes::new());
    let operation = Operation::of_set(&buckets.coordinator, key, Some(view.terms()), set)?;
    operation.note_healing();
    Ok(operation)
}

/// Carries out the rules of a bucket in the set of `set`. `note` hears of each removal, and of each that failed. Also returns why something
/// was left undone; empty: nothing was.
pub(crate) async fn run_pass(
    bucket: &RuledBucket,
    rules: &Rules,
    set: &Rc<Operation>,
    now_ms: u64,
    pace: Option<&Pace>,
    note: &dyn Fn(Expired),
) -> (Expired, String) {
    let pass = Pass {
        bucket: bucket.clone(),
        set,
        rules,
        routing: refreshed_routing(&set.coordinator).await,
        now_ms,
        pace,
        note,
        expired: Cell::default(),
        reason: RefCell::default(),
    };
    let ended = pass.run().await;
    let reason = pass.reason.take();
    let reason = match ended {
        Err(error) if reason.is_empty() => error.to_string(),
        _ => reason,
    };
    (pass.expired.get(), reason)
}
