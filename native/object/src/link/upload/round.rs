//! One round of a link's leader: objects, then last keys, then deletes (linked-buckets.md, "Order across keys").

use crate::link::coordination::context::Link;
use crate::link::coordination::job::Outcome;
use crate::link::coordination::lease::Lease;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::state::KeyNote;
use crate::link::upload::failed::Failed;
use crate::link::upload::plan::{Folders, Plan, Unknown, Versions, folder_of};
use crate::link::upload::send::{Sender, abort_uploads};
use crate::link::upload::stuck::{MAX_WAITS, Stuck, Wait};
use crate::link::verification::audit::check_for_empty_remote;
use crate::metadata::info::last_modified_ms;
use crate::metadata::version_id::is_restored;
use crate::write::copy_version::is_inline;
use bytes::Bytes;
use futures_util::{StreamExt, future, stream};
use openlake_drive::{Head, Kind};
use openlake_peer::MAX_SKEW_MS;
use openlake_remote::Window;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

/// The versions that one write of the state record logs.
const LOGGED_AT_ONCE: usize = 512;
/// A round gives up after this many keys in a row have met an outage, or with this many requests in doubt.
const MAX_OUTAGES: u32 = 8;
const MAX_DOUBTS: usize = 8192;
const RESTORED_WAITS_MS: u64 = 15_000;
const STUCK_SHOWN: usize = 10;

/// How far a round has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The remote has all writes from before it began.
    Complete,
    /// It has those from before this time.
    Through(u64),
    /// Another round is needed at once.
    Unfinished,
    /// Some keys have failed.
    Incomplete,
    /// The remote takes nothing at present.
    Stopped,
}

/// The last keys of a plan, by the state of their folders.
#[derive(Default)]
struct LastKeys {
    intact: Versions,
    /// A folder that is being deleted may lack objects that never reached the remote. It must not look newer than a complete one.
    damaged: Versions,
}

struct Round<'leader> {
    sender: &'leader Sender<'leader>,
    failed: Failed<'leader>,
    unknown: Unknown,
    /// The tombstones of objects that were deleted before they could be read.
    vanished: RefCell<Versions>,
    outages: Cell<u32>,
}

/// `stuck`: the keys of the previous round, and then of this one.
pub(crate) async fn run(link: &Link, lease: &Lease, window: &Window, stuck: &mut BTreeMap<Bytes, Stuck>) -> Result<Ending, Failure> {
    let cut_ms = link.coordinator().wall_ms().saturating_sub(2 * MAX_SKEW_MS);
    let mut plan = Box::pin(link.plan(cut_ms, &|key| stuck.contains_key(key))).await?;
    lease.state.borrow_mut().backlog = plan.backlog;
    let remote = link.remote().await;
    if plan.objects.is_empty() && plan.last.is_empty() && plan.deletes.is_empty() && plan.unknown.is_empty() {
        if let Ok(remote) = &remote {
            abort_uploads(link, lease, &**remote).await;
        }
        stuck.clear();
        publish(lease, stuck, remote.err());
        return Ok(Ending::Complete);
    }
    let remote = remote?;
    lease.doubt_ms.set(2 * remote.timeout().as_millis() as u64);
    window.set_most(remote.max_requests());
    abort_uploads(link, lease, &*remote).await;
    if !plan.objects.is_empty() || !plan.last.is_empty() {
        Box::pin(check_for_empty_remote(link)).await?;
    }
    let sender = Sender {
        link,
        lease,
        window,
        remote,
        held: std::mem::take(&mut plan.held),
        has_stopped: Cell::new(false),
    };
    let round = Round {
        sender: &sender,
        failed: Failed::new(&sender, stuck),
        unknown: std::mem::take(&mut plan.unknown),
        vanished: RefCell::default(),
        outages: Cell::new(0),
    };
    for (key, error) in &round.unknown {
        round.failed.postpone(key, None, Failure::unknown_state(error), None);
    }
    let ending = match plan.has_more_objects {
        false => Box::pin(round.send_plan(plan, cut_ms)).await?,
        true => Box::pin(round.send_backlog(plan.last.len() >= link.context.plan_keys.get(), cut_ms)).await?,
    };
    let (failure, has_stopped) = (round.failed.failure.take(), round.sender.has_stopped.get());
    let ending = if has_stopped {
        Ending::Stopped
    } else {
        failure.as_ref().map_or(ending, |_| Ending::Incomplete)
    };
    *stuck = round.failed.stuck.take();
    publish(lease, stuck, failure);
    Ok(ending)
}

/// Deleting all versions of a key makes each the current one for a moment, which must not replace the newest in a backup that keeps it.
fn may_be_removed_next(link: &Link, head: &Head) -> bool {
    !link.view.mirrors_deletes && is_restored(head) && link.coordinator().wall_ms() < head.origin.time_ms() + RESTORED_WAITS_MS
}

fn publish(lease: &Lease, stuck: &BTreeMap<Bytes, Stuck>, failure: Option<Failure>) {
    let rejected = || stuck.iter().filter(|(_, stuck)| stuck.is_reported());
    let note = |(key, stuck): (&Bytes, &Stuck)| KeyNote::new(key, &stuck.failure.text);
    let mut state = lease.state.borrow_mut();
    (state.stuck_count, state.stuck) = (rejected().count() as u64, rejected().take(STUCK_SHOWN).map(note).collect());
    state.upload_failure = failure;
}

impl Round<'_> {
    async fn send_plan(&self, mut plan: Plan, cut_ms: u64) -> Result<Ending, Failure> {
        self.send(std::mem::take(&mut plan.objects), true).await;
        let last = self.triage_last_keys(std::mem::take(&mut plan.last), &plan);
        self.send_last(last.intact).await;
        if self.failed.blocks_deletes() || plan.has_lost_last {
            return Ok(Ending::Unfinished);
        }
        self.send_last(self.failed.without_held(last.damaged)).await;
        self.send_deletes(plan.deletes, plan.has_more_deletes, cut_ms).await?;
        if !self.failed.blocks_deletes() {
            // They stay pending, so that the next round still sees which folders are damaged.
            self.send(self.failed.without_held(self.vanished.take()), false).await;
        }
        Ok(if plan.has_more_deletes {
            Ending::Unfinished
        } else {
            Ending::Complete
        })
    }

    /// Postpones the keys whose folders are being deleted right now, for a limited number of rounds, and sorts the others.
    fn triage_last_keys(&self, last: Versions, plan: &Plan) -> LastKeys {
        let mut deleted = Folders::of(&plan.deletes);
        let mut being_deleted = Folders::of(&plan.new_deletes);
        let mut sorted = LastKeys::default();
        for (key, head) in last {
            let is_changing = being_deleted.has_later(&key, &head);
            let waited = self.failed.previous(&key, Cause::Superseded, Some(Wait::Deletes));
            let may_wait = waited.is_none_or(|stuck| stuck.rounds < MAX_WAITS);
            if is_changing && may_wait {
                let failure = Failure::new(Cause::Superseded, "objects in its folder are being deleted");
                self.failed.postpone(&key, Some(&head), failure, Some(Wait::Deletes));
            } else if is_changing || plan.has_more_deletes || deleted.has_later(&key, &head) {
                sorted.damaged.insert(key, head);
            } else {
                sorted.intact.insert(key, head);
            }
        }
        sorted
    }

    /// A checkpoint loses its last key first, so that it never looks complete when it is not. `has_more`: `planned` lacks some.
    async fn send_deletes(&self, planned: Versions, has_more: bool, cut_ms: u64) -> Result<(), Failure> {
        let is_last = |key: &Bytes| self.sender.link.settings.is_last(key);
        let is_due = |key: &Bytes, head: &Head| head.kind == Kind::Tombstone && head.origin.time_ms() < cut_ms && !self.failed.is_held(key);
        let (last, others) = planned.into_iter().partition(|(key, _)| is_last(key));
        for (of_last, versions) in [(true, last), (false, others)] {
            if self.failed.blocks_deletes() {
                continue;
            }
            if has_more {
                self.send_all(&|key, head| is_last(key) == of_last && is_due(key, head)).await?;
            } else {
                self.send(self.failed.without_held(versions), true).await;
            }
        }
        Ok(())
    }

    /// Works off more objects than a plan can hold. Deletes, and the last keys of their folders, wait for a round that has a plan.
    /// `must_send_last`: there would never be one, because the last keys alone are too many.
    async fn send_backlog(&self, must_send_last: bool, cut_ms: u64) -> Result<Ending, Failure> {
        let link = self.sender.link;
        self.send_all(&|key, head| head.kind == Kind::Data && !link.settings.is_last(key))
            .await?;
        let (deletes, more) = link.select(Bytes::new(), &|_, head| head.kind == Kind::Tombstone).await?;
        let deleted = RefCell::new(Folders::of(&deletes));
        let is_intact = |key: &Bytes, head: &Head| more.is_none() && !deleted.borrow_mut().has_later(key, head);
        let is_old = |key: &Bytes, head: &Head| head.kind == Kind::Data && link.settings.is_last(key) && last_modified_ms(head) < cut_ms;
        self.send_all(&|key, head| is_old(key, head) && (must_send_last || is_intact(key, head)))
            .await?;
        Ok(if deletes.is_empty() {
            Ending::Through(cut_ms)
        } else {
            Ending::Unfinished
        })
    }

    /// Lists and sends all pending versions that `selects`, a plan's worth at a time.
    async fn send_all(&self, selects: &dyn Fn(&Bytes, &Head) -> bool) -> Result<(), Failure> {
        let (link, mut next) = (self.sender.link, Some(Bytes::new()));
        while let Some(after) = next.filter(|_| !self.sender.has_stopped.get()) {
            let (versions, more) = link.select(after, selects).await?;
            let is_last = |(key, head): &(Bytes, Head)| head.kind == Kind::Data && link.settings.is_last(key);
            let (last, others) = versions.into_iter().partition(is_last);
            self.send(others, true).await;
            self.send_last(last).await;
            next = more;
        }
        Ok(())
    }

    /// Sends last keys, those of the deepest folders first: a key of a parent folder may point to them.
    async fn send_last(&self, last: Versions) {
        let mut by_depth: BTreeMap<usize, Versions> = BTreeMap::new();
        for (key, head) in last {
            let depth = key.iter().filter(|byte| **byte == b'/').count();
            by_depth.entry(depth).or_default().insert(key, head);
        }
        for versions in by_depth.into_values().rev() {
            let (waiting, ready): (Versions, Versions) = {
                let missing = self.failed.missing.borrow();
                let mut folders = Folders::of(&missing);
                let has_unknown = |key: &Bytes| self.unknown.keys().any(|unknown| unknown.starts_with(folder_of(key)));
                versions
                    .into_iter()
                    .partition(|(key, head)| folders.has_earlier(key, head) || has_unknown(key))
            };
            for (key, head) in &waiting {
                // Until a key fails that may succeed soon, all that is missing has a permanent fault.
                let wait = (!self.failed.blocks_deletes() && self.vanished.borrow().is_empty()).then_some(Wait::Fault);
                let failure = Failure::new(Cause::Superseded, "it waits for an earlier object in its folder");
                self.failed.postpone(key, Some(head), failure, wait);
            }
            self.send(ready, true).await;
        }
    }

    async fn send(&self, versions: Versions, marks: bool) {
        let (Sender { link, lease, remote, .. }, has_stopped) = (self.sender, &self.sender.has_stopped);
        let (now, mut due) = (link.coordinator().runtime.now(), Vec::new());
        let is_flush = lease.flushed_round.get() == lease.round.get();
        for (key, head) in &versions {
            match self.failed.earlier.get(key).filter(|stuck| stuck.origin == head.origin) {
                Some(stuck) if now < stuck.retry_at() && !is_flush => self.failed.note(key, Some(head), stuck.clone()),
                // Before the log: for the next leader, every logged version is in doubt.
                _ if lease.in_doubt(key).iter().any(|origin| *origin != head.origin) => {
                    let text = "an earlier request for the key has an unknown outcome, and may still take effect";
                    self.failed
                        .postpone(key, Some(head), Failure::new(Cause::Local, text), Some(Wait::Doubt));
                }
                _ if !is_flush && may_be_removed_next(link, head) => {
                    let failure = Failure::new(Cause::Superseded, "its newer version was just deleted");
                    self.failed.postpone(key, Some(head), failure, Some(Wait::Removals));
                }
                // First, so that the link is not `Stuck` during a long round once the key is readable again.
                Some(stuck) if stuck.is_unreadable() => due.push((0, false, key, head)),
                // Keys that fail every time must not stop a round before the others, and those that keep changing must not wait.
                stuck => {
                    let is_new = !self.failed.earlier.contains_key(key);
                    due.push((stuck.map_or(0, |stuck| stuck.rounds), is_new, key, head));
                }
            }
        }
        due.sort_by_key(|(rounds, is_new, ..)| (*rounds, *is_new));
        let batches = stream::iter(due.chunks(LOGGED_AT_ONCE)).take_while(|_| future::ready(!has_stopped.get()));
        let logged = batches.then(async |batch| {
            lease.log(batch.iter().map(|(.., key, head)| (&key[..], head.origin))).await;
            stream::iter(batch)
        });
        let sent = logged
            .flatten()
            .for_each_concurrent(remote.max_requests(), async |(.., key, head)| {
                if !has_stopped.get() {
                    let may_be_unreadable = self.failed.previous(key, Cause::Local, None).is_some();
                    self.note_outcome(key, head, self.sender.send(key, head, marks, may_be_unreadable).await);
                }
                lease.unlog(key);
            });
        sent.await;
    }

    fn note_outcome(&self, key: &Bytes, head: &Head, outcome: Result<Outcome, Failure>) {
        let Sender {
            link, lease, has_stopped, ..
        } = self.sender;
        match outcome {
            // A large object may be a whole checkpoint, and a last key stands for one. The previous one has to stay then.
            Ok(Outcome::Deleted { .. }) if link.settings.is_last(key) || !is_inline(head) || head.coding.manifest => {
                let failure = Failure::new(Cause::Superseded, "it was deleted before it could be uploaded");
                self.failed.fail(key, head, failure);
            }
            Ok(Outcome::Deleted { tombstone }) => {
                self.failed.missing.borrow_mut().insert(key.clone(), head.clone());
                self.vanished.borrow_mut().insert(key.clone(), tombstone);
            }
            Ok(_) => {
                let mut state = lease.state.borrow_mut();
                state.backlog.remove(head);
                let has_recovered = self.failed.earlier.get(key).is_some_and(Stuck::is_unreadable);
                state
                    .upload_failure
                    .take_if(|failure| failure.cause != Cause::Rejected || has_recovered);
                self.outages.set(0);
                lease.sent.set(lease.sent.get() + 1);
            }
            Err(_) if has_stopped.get() => {}
            Err(failure) => {
                let is_singled_out = self.failed.earlier.get(key).is_some_and(|stuck| stuck.is_singled_out);
                let is_outage = matches!(failure.cause, Cause::Unavailable | Cause::Throttled) && !is_singled_out;
                self.outages.set(self.outages.get() + u32::from(is_outage));
                let is_refused = matches!(failure.cause, Cause::Denied | Cause::Suspended);
                has_stopped.set(is_refused || self.outages.get() >= MAX_OUTAGES || lease.doubts() > MAX_DOUBTS);
                self.failed.fail(key, head, failure);
            }
        }
    }
}
