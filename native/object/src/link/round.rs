//! One round of a link's leader: objects, then last keys, then deletes (linked-buckets.md, "Order across keys").

use crate::link::context::Link;
use crate::link::failure::{Cause, Failure};
use crate::link::job::Outcome;
use crate::link::lease::Lease;
use crate::link::plan::{Plan, Versions, beside, may_precede};
use crate::link::send::{Sender, abort_uploads};
use crate::link::state::KeyNote;
use crate::link::window::Window;
use crate::write::copy_version::is_inline;
use bytes::Bytes;
use futures_util::{StreamExt, future, stream};
use openlake_drive::{Ballot, Head, Kind};
use openlake_io::Instant;
use openlake_peer::MAX_SKEW_MS;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;

/// The versions that one write of the state record logs.
const LOGGED_AT_ONCE: usize = 512;
/// A round gives up after this many keys in a row have met an outage, or with this many requests in doubt.
const MAX_OUTAGES: u32 = 8;
const MAX_DOUBTS: usize = 8192;
/// After this many rounds, a last key no longer waits for deletes in its folder to end.
const MAX_WAITS: u32 = 3;
const STUCK_SHOWN: usize = 10;

/// A key that a round could not send.
#[derive(Clone)]
pub(super) struct Stuck {
    origin: Ballot,
    failure: Failure,
    rounds: u32,
    retry_at: Instant,
}

/// How far a round has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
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

struct Round<'leader> {
    sender: Sender<'leader>,
    earlier: &'leader BTreeMap<Bytes, Stuck>,
    stuck: RefCell<BTreeMap<Bytes, Stuck>>,
    /// What has not reached the remote, so that last keys beside it wait.
    missing: RefCell<Versions>,
    /// The tombstones of objects that were deleted before they could be read.
    vanished: RefCell<Versions>,
    failure: RefCell<Option<Failure>>,
    outages: Cell<u32>,
}

/// `stuck`: the keys of the previous round, and then of this one.
pub(super) async fn run(link: &Link, lease: &Lease, window: &Window, stuck: &mut BTreeMap<Bytes, Stuck>) -> Result<Ending, Failure> {
    let began_ms = link.coordinator().wall_ms();
    let plan = Box::pin(link.plan()).await?;
    lease.state.borrow_mut().backlog = plan.backlog;
    let remote = link.remote().await;
    if plan.objects.is_empty() && plan.last.is_empty() && plan.deletes.is_empty() {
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
    let round = Round {
        sender: Sender {
            link,
            lease,
            window,
            remote,
            has_stopped: Cell::new(false),
        },
        earlier: stuck,
        stuck: RefCell::default(),
        missing: RefCell::default(),
        vanished: RefCell::default(),
        failure: RefCell::default(),
        outages: Cell::new(0),
    };
    // A version with an earlier time was begun before this round, whatever its node's clock says.
    let cut_ms = began_ms.saturating_sub(2 * MAX_SKEW_MS);
    let ending = match plan.has_more_objects {
        false => Box::pin(round.send_plan(plan, cut_ms)).await?,
        true => Box::pin(round.send_backlog(plan, cut_ms)).await?,
    };
    let (failure, has_stopped) = (round.failure.take(), round.sender.has_stopped.get());
    let ending = if has_stopped {
        Ending::Stopped
    } else {
        failure.as_ref().map_or(ending, |_| Ending::Incomplete)
    };
    *stuck = round.stuck.take();
    publish(lease, stuck, failure);
    Ok(ending)
}

fn publish(lease: &Lease, stuck: &BTreeMap<Bytes, Stuck>, failure: Option<Failure>) {
    let rejected = || {
        stuck
            .iter()
            .filter(|(_, stuck)| stuck.failure.cause == Cause::Rejected || stuck.rounds > MAX_WAITS)
    };
    let note = |(key, stuck): (&Bytes, &Stuck)| KeyNote {
        key: String::from_utf8_lossy(key).into_owned(),
        text: stuck.failure.text.clone(),
    };
    let mut state = lease.state.borrow_mut();
    (state.stuck_count, state.stuck) = (rejected().count() as u64, rejected().take(STUCK_SHOWN).map(note).collect());
    state.upload_failure = failure;
}

impl Round<'_> {
    fn has_failed(&self) -> bool {
        self.failure.borrow().is_some()
    }

    async fn send_plan(&self, plan: Plan, cut_ms: u64) -> Result<Ending, Failure> {
        let Plan {
            objects,
            last,
            deletes,
            new_deletes,
            ..
        } = plan;
        let settings = &self.sender.link.settings;
        self.send(objects, true).await;
        // A folder that is being deleted may lack objects that never reached the remote. It must not look newer than a complete one.
        let is_deleted_in = |deletes: &Versions, key: &Bytes, head: &Head| beside(deletes, key).any(|delete| may_precede(head, delete));
        let (mut intact, mut damaged) = (Versions::new(), Versions::new());
        for (key, head) in last {
            let (is_changing, waits) = (
                is_deleted_in(&new_deletes, &key, &head),
                self.earlier.get(&key).map_or(0, |stuck| stuck.rounds),
            );
            if is_changing && waits < MAX_WAITS {
                self.fail(
                    &key,
                    &head,
                    Failure::new(Cause::Superseded, "objects in its folder are being deleted"),
                );
            } else if is_changing || is_deleted_in(&deletes, &key, &head) {
                damaged.insert(key, head);
            } else {
                intact.insert(key, head);
            }
        }
        self.send_last(intact).await;
        if self.has_failed() || plan.has_lost_last {
            return Ok(Ending::Unfinished);
        }
        self.send_last(damaged).await;
        // A checkpoint loses its last key first, so that it never looks complete when it is not.
        let (last, others) = deletes.into_iter().partition(|(key, _)| settings.is_last(key));
        for (is_last, versions) in [(true, last), (false, others)] {
            if !self.has_failed() {
                self.send(versions, true).await;
            }
            if !self.has_failed() && plan.has_more_deletes {
                self.send_all(&|key, head| {
                    head.kind == Kind::Tombstone && settings.is_last(key) == is_last && head.origin.time_ms() < cut_ms
                })
                .await?;
            }
        }
        if !self.has_failed() {
            // They stay pending, so that the next round still sees which folders are damaged.
            self.send(self.vanished.take(), false).await;
        }
        Ok(if plan.has_more_deletes {
            Ending::Unfinished
        } else {
            Ending::Complete
        })
    }

    /// Works off more objects than a plan can hold. Deletes wait for a round that has a plan.
    async fn send_backlog(&self, plan: Plan, cut_ms: u64) -> Result<Ending, Failure> {
        let settings = &self.sender.link.settings;
        let (deletes, has_more_deletes) = (plan.deletes, plan.has_more_deletes);
        drop((plan.objects, plan.last));
        self.send_all(&|key, head| head.kind == Kind::Data && !settings.is_last(key))
            .await?;
        let has_deletes = Cell::new(has_more_deletes || !deletes.is_empty() || !self.vanished.borrow().is_empty());
        let mut note = |_: &Bytes, head: &Head| {
            has_deletes.set(has_deletes.get() || head.kind == Kind::Tombstone);
            if has_deletes.get() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        };
        self.sender.link.each_pending(Bytes::new(), &mut note).await?;
        // Only a plan can tell whether a delete has damaged a folder, but too many last keys would never fit one.
        let may_send =
            |key: &Bytes, head: &Head| settings.is_last(key) && head.origin.time_ms() < cut_ms && beside(&deletes, key).next().is_none();
        self.send_all(&|key, head| head.kind == Kind::Data && may_send(key, head)).await?;
        Ok(if has_deletes.get() {
            Ending::Unfinished
        } else {
            Ending::Through(cut_ms)
        })
    }

    /// Lists and sends all pending versions that `selects`, a plan's worth at a time.
    async fn send_all(&self, selects: &dyn Fn(&Bytes, &Head) -> bool) -> Result<(), Failure> {
        let (link, mut next) = (self.sender.link, Some(Bytes::new()));
        while let Some(after) = next.filter(|_| !self.sender.has_stopped.get()) {
            let mut versions = Versions::new();
            let mut add = |key: &Bytes, head: &Head| {
                if selects(key, head) {
                    versions.insert(key.clone(), head.clone());
                }
                if versions.len() >= link.context.plan_keys.get() {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            };
            next = link.each_pending(after, &mut add).await?;
            let (last, others) = versions
                .into_iter()
                .partition(|(key, head)| head.kind == Kind::Data && link.settings.is_last(key));
            self.send(others, true).await;
            self.send_last(last).await;
        }
        Ok(())
    }

    /// Sends last keys, those of the deepest folders first: a key of a parent folder may point to them.
    async fn send_last(&self, last: Versions) {
        let mut by_depth: BTreeMap<usize, Versions> = BTreeMap::new();
        for (key, head) in last {
            by_depth
                .entry(key.iter().filter(|byte| **byte == b'/').count())
                .or_default()
                .insert(key, head);
        }
        for versions in by_depth.into_values().rev() {
            let waits = |(key, head): &(Bytes, Head)| beside(&self.missing.borrow(), key).any(|missing| may_precede(missing, head));
            let (waiting, ready): (Versions, Versions) = versions.into_iter().partition(waits);
            for (key, head) in &waiting {
                self.fail(
                    key,
                    head,
                    Failure::new(Cause::Superseded, "it waits for an earlier object in its folder"),
                );
            }
            self.send(ready, true).await;
        }
    }

    async fn send(&self, versions: Versions, marks: bool) {
        let Sender {
            link,
            lease,
            remote,
            has_stopped,
            ..
        } = &self.sender;
        let (now, mut due) = (link.coordinator().runtime.now(), Vec::new());
        let is_flush = lease.flushed_round.get() == lease.round.get();
        for (key, head) in &versions {
            match self.earlier.get(key).filter(|stuck| stuck.origin == head.origin) {
                Some(stuck) if now < stuck.retry_at && !is_flush => self.note(key, head, stuck.clone()),
                // Keys that fail every time must not use up a round's patience, and those that keep changing must not wait.
                stuck => due.push((stuck.map_or(0, |stuck| stuck.rounds), !self.earlier.contains_key(key), key, head)),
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
                    self.note_outcome(key, head, self.sender.send(key, head, marks).await);
                }
                lease.unlog(key);
            });
        sent.await;
    }

    fn note_outcome(&self, key: &Bytes, head: &Head, outcome: Result<Outcome, Failure>) {
        let Sender {
            link, lease, has_stopped, ..
        } = &self.sender;
        match outcome {
            // A large object may be a whole checkpoint, and a last key stands for one. The previous one has to stay then.
            Ok(Outcome::Deleted { .. }) if link.settings.is_last(key) || !is_inline(head) || head.coding.manifest => {
                self.fail(
                    key,
                    head,
                    Failure::new(Cause::Superseded, "it was deleted before it could be uploaded"),
                );
            }
            Ok(Outcome::Deleted { tombstone }) => {
                self.missing.borrow_mut().insert(key.clone(), head.clone());
                self.vanished.borrow_mut().insert(key.clone(), tombstone);
            }
            Ok(_) => {
                let mut state = lease.state.borrow_mut();
                state.backlog.remove(head);
                state.upload_failure.take_if(|failure| failure.cause != Cause::Rejected);
                self.outages.set(0);
            }
            Err(_) if has_stopped.get() => {}
            Err(failure) => {
                self.outages
                    .set(self.outages.get() + u32::from(matches!(failure.cause, Cause::Unavailable | Cause::Throttled)));
                let is_refused = matches!(failure.cause, Cause::Denied | Cause::Suspended);
                has_stopped.set(is_refused || self.outages.get() >= MAX_OUTAGES || lease.doubts() > MAX_DOUBTS);
                self.fail(key, head, failure);
            }
        }
    }

    fn fail(&self, key: &Bytes, head: &Head, failure: Failure) {
        let rounds = self.earlier.get(key).map_or(0, |stuck| stuck.rounds) + 1;
        let pause = match failure.cause {
            Cause::Rejected => Duration::from_secs(1 << rounds.min(5)),
            _ => Duration::ZERO,
        };
        let (origin, retry_at) = (head.origin, self.sender.link.coordinator().after(pause));
        self.note(
            key,
            head,
            Stuck {
                origin,
                failure,
                rounds,
                retry_at,
            },
        );
    }

    fn note(&self, key: &Bytes, head: &Head, stuck: Stuck) {
        let severity = |failure: &Failure| failure.cause as u8;
        if self
            .failure
            .borrow()
            .as_ref()
            .is_none_or(|known| severity(known) < severity(&stuck.failure))
        {
            let text = format!("{}: {}", String::from_utf8_lossy(key), stuck.failure.text);
            self.failure.replace(Some(Failure {
                text,
                ..stuck.failure.clone()
            }));
        }
        if self.stuck.borrow().len() >= self.sender.link.context.plan_keys.get() {
            return self.sender.has_stopped.set(true);
        }
        self.missing.borrow_mut().insert(key.clone(), head.clone());
        self.stuck.borrow_mut().insert(key.clone(), stuck);
    }
}
