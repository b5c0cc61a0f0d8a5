//! Passes one core's suspicions to their probers, and handles the messages of other nodes.

use crate::set::coordinator::Coordinator;
use crate::set::node_work::NodeWork;
use crate::set::slow_members::SlowMembers;
use crate::slowness::investigation::Investigation;
use crate::slowness::load::measure;
use crate::slowness::message::{Message, send};
use crate::slowness::panel::probers;
use bytes::Bytes;
use openlake_io::Instant;
use openlake_peer::{SlotId, decode_all, encode_all};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A node reports a slot at most so often.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// A prober does not probe a slot again for so long after it was found sound. That bounds the cost of wrong suspicions.
const REST: Duration = Duration::from_secs(4);
/// A slot that is slow again within this time needs longer to recover.
const RELAPSE_WITHIN: Duration = Duration::from_secs(600);
/// A link whose round trips are this slow while most are much faster is suspected without any request of a client.
const SLOW_ROUND_TRIP: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, Debug, Default)]
struct SlotRecord {
    next_report: Instant,
    is_investigated: bool,
    next_investigation: Instant,
    relapses_until: Instant,
}

/// What the cores of a node share.
#[derive(Debug, Default)]
pub(crate) struct Slowness {
    pub members: Arc<SlowMembers>,
    pub work: NodeWork,
    slots: Mutex<BTreeMap<SlotId, SlotRecord>>,
}

impl Slowness {
    fn records(&self) -> MutexGuard<'_, BTreeMap<SlotId, SlotRecord>> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes a core take part.
    pub fn add_core(self: &Arc<Self>, coordinator: &Rc<Coordinator>) {
        self.work.add_core(coordinator.work.clone());
        let Some(mesh) = coordinator.slots.mesh() else { return };
        let (slowness, core) = (self.clone(), Rc::downgrade(coordinator));
        coordinator.on_suspicion(Box::new(move |slot| {
            if let Some(coordinator) = core.upgrade() {
                slowness.report(&coordinator, slot);
            }
        }));
        let (slowness, core) = (self.clone(), Rc::downgrade(coordinator));
        mesh.on_health(Box::new(move |message| {
            let (slowness, core) = (slowness.clone(), core.upgrade());
            Box::pin(async move {
                match core.zip(decode_all(&message, Bytes::new()).ok()) {
                    Some((coordinator, message)) => slowness.handle(&coordinator, message).await,
                    None => Bytes::new(),
                }
            })
        }));
    }

    fn report(self: &Arc<Self>, coordinator: &Rc<Coordinator>, slot: SlotId) {
        let (now, layout) = (coordinator.runtime.now(), coordinator.slots.layout());
        let Some(set) = layout.sets.iter().find(|set| set.id == slot.set) else {
            return;
        };
        {
            let mut records = self.records();
            let record = records.entry(slot).or_default();
            if now < record.next_report {
                return;
            }
            record.next_report = now.after(REPORT_INTERVAL);
        }
        let slow = coordinator.slot_health.slow_slots(set, None);
        if slow >> slot.slot & 1 == 1 {
            return;
        }
        let is_sound = |other: u8| slow >> other & 1 == 0 && coordinator.slots.is_reachable(SlotId { slot: other, ..slot });
        for prober in probers(set, slot.slot, is_sound) {
            if prober == coordinator.node {
                self.investigate(coordinator, slot);
            } else {
                let sent = send(coordinator, prober, Message::Suspect { slot }, REPORT_INTERVAL);
                coordinator.runtime.spawn(async move { drop(sent.await) });
            }
        }
    }

    async fn handle(self: &Arc<Self>, coordinator: &Rc<Coordinator>, message: Message) -> Bytes {
        match message {
            Message::Suspect { slot } => self.investigate(coordinator, slot),
            Message::Load { slot } => return encode_all(&measure(coordinator, &self.work, slot).await),
            Message::Verdict { slot, prober, evidence } => {
                if let Some(place) = coordinator.slots.layout().place(slot) {
                    self.members.note((slot, place), prober, evidence, coordinator.runtime.now());
                }
            }
        }
        Bytes::new()
    }

    fn investigate(self: &Arc<Self>, coordinator: &Rc<Coordinator>, slot: SlotId) {
        let Some(place) = coordinator.slots.layout().place(slot) else {
            return;
        };
        let (now, mut records) = (coordinator.runtime.now(), self.records());
        let record = records.entry(slot).or_default();
        if record.is_investigated || now < record.next_investigation {
            return;
        }
        record.is_investigated = true;
        let (is_relapse, slowness, own) = (now < record.relapses_until, self.clone(), coordinator.clone());
        drop(records);
        coordinator.runtime.spawn(async move {
            let investigation = Investigation {
                coordinator: &own,
                work: &slowness.work,
                slot,
                place,
            };
            let was_slow = investigation.run(is_relapse).await;
            let (now, mut records) = (own.runtime.now(), slowness.records());
            let record = records.entry(slot).or_default();
            record.is_investigated = false;
            match was_slow {
                true => record.relapses_until = now.after(RELAPSE_WITHIN),
                false => record.next_investigation = now.after(REST),
            }
        });
    }
}

/// Suspects the slots of a set whose nodes answer pings late. It finds a starved node in an idle cluster.
pub(crate) fn suspect_by_round_trips(coordinator: &Coordinator, set: u32) {
    let layout = coordinator.slots.layout();
    let count = layout.sets.iter().find(|other| other.id == set).map_or(0, |set| set.slots.len());
    let slots = (0..count as u8).map(|slot| SlotId { set, slot });
    let reachable = slots.filter(|slot| coordinator.slots.is_reachable(*slot));
    let mut delays: Vec<(Duration, SlotId)> = reachable.map(|slot| (coordinator.slots.hedge_after(slot), slot)).collect();
    delays.sort_unstable();
    let Some((median, _)) = delays.get(delays.len() / 2) else { return };
    let limit = SLOW_ROUND_TRIP.max(*median * 4);
    for (_, slot) in delays.iter().filter(|(delay, _)| *delay > limit) {
        coordinator.suspect(*slot);
    }
}
