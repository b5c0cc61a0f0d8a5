//! A prober probes a suspected slot until its case is closed, and tells all nodes while it is slow.

use crate::body::stripe::BLOCK_SHIFT;
use crate::set::coordinator::Coordinator;
use crate::set::node_work::NodeWork;
use crate::set::slow_members::{SlowEvidence, VERDICT_LEASE};
use crate::slowness::judgement::{Case, Judgement, Load, Round, is_surely_prompt};
use crate::slowness::load::measure;
use crate::slowness::message::{Message, send};
use crate::slowness::panel::references;
use bytes::Bytes;
use futures_util::future::{Either, join, join_all, select};
use openlake_drive::{Answer, Block, Chunk, Key, RESERVED_BUCKET, Request, Route, Space, StagePart};
use openlake_io::AlignedBuffer;
use openlake_peer::{CallError, SlotId, SlotPlace, decode_all};
use std::pin::pin;
use std::time::Duration;

/// As many as a call of a large GET or PUT has.
const PROBE_BLOCKS: usize = 4;
/// A very slow member is late with this too, and a full probe would take much of what it can do for clients.
const LIGHT_PROBE_BYTES: usize = 32 << 10;
/// A light probe that takes less proves nothing.
const VERY_SLOW: Duration = Duration::from_millis(40);
/// A starved node has just answered, so a probe that followed at once would find it running.
const PAUSE_BEFORE_FULL: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(1);
/// A probe that is prompt whatever the others take has returned by then, and needs none.
const HEAD_START: Duration = Duration::from_millis(5);
const PAUSE_WHILE_SUSPECTED: Duration = Duration::from_millis(200);
/// After a probe of a slow slot, there is a pause of this multiple of its time, so that probes leave most of its capacity to clients.
const PAUSE_FACTOR: u32 = 6;
const MIN_PAUSE_WHILE_SLOW: Duration = Duration::from_secs(2);

pub(super) struct Investigation<'core> {
    pub coordinator: &'core Coordinator,
    pub work: &'core NodeWork,
    pub slot: SlotId,
    pub place: SlotPlace,
}

impl Investigation<'_> {
    /// Returns whether the slot was slow.
    pub async fn run(&self, is_relapse: bool) -> bool {
        let runtime = &self.coordinator.runtime;
        let (mut case, mut announced_at, block) = (Case::open(runtime.now(), is_relapse), None, self.random_block());
        let light = vec![Block::new(block.bytes.slice(..LIGHT_PROBE_BYTES))];
        let (light, full) = (
            Chunk { blocks: light },
            Chunk {
                blocks: vec![block; PROBE_BLOCKS],
            },
        );
        for turn in self.coordinator.node as usize.. {
            let round = match self.round(&light, turn).await {
                Some(round) if round.are_others_queueing() => Some(round),
                Some(round) if !round.seems_late() || round.probe < VERY_SLOW => {
                    runtime.sleep(PAUSE_BEFORE_FULL).await;
                    self.round(&full, turn).await
                }
                late_or_down => late_or_down,
            };
            let judgement = case.note(round.as_ref().map(Round::finding), runtime.now());
            let pause = match judgement {
                _ if self.is_needless() => break,
                Judgement::Closed => break,
                Judgement::Suspected => PAUSE_WHILE_SUSPECTED,
                Judgement::Slow(evidence) => {
                    if announced_at.is_none_or(|at| runtime.now().since(at) >= VERDICT_LEASE / 5) {
                        announced_at = Some(runtime.now());
                        self.announce(Some(evidence));
                    }
                    MIN_PAUSE_WHILE_SLOW.max(round.map_or(TIMEOUT / 2, |round| round.probe.min(TIMEOUT)) * PAUSE_FACTOR)
                }
            };
            runtime.sleep(pause).await;
        }
        if announced_at.is_some() {
            self.announce(None);
        }
        announced_at.is_some()
    }

    /// The slot has moved, or the probes of an earlier slot show that its whole node is slow.
    fn is_needless(&self) -> bool {
        let is_covered = self.coordinator.slot_health.with_slow_members(|members| {
            members
                .filter(|member| member.slot < self.slot && member.covers(self.place))
                .count()
                > 0
        });
        is_covered || self.coordinator.slots.layout().place(self.slot) != Some(self.place)
    }

    /// Zeros would be no work for a device that compresses.
    fn random_block(&self) -> Block {
        let mut bytes = AlignedBuffer::with_stale_capacity(1 << BLOCK_SHIFT);
        bytes.set_len(1 << BLOCK_SHIFT);
        let mut word = self.coordinator.runtime.now().0 | 1;
        for chunk in bytes.as_mut_slice().as_chunks_mut::<8>().0 {
            word = word.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(31) | 1;
            chunk.copy_from_slice(&word.to_le_bytes());
        }
        Block::new(bytes.freeze())
    }

    /// `None`: the suspect does not answer.
    async fn round(&self, chunk: &Chunk, turn: usize) -> Option<Round> {
        let (coordinator, layout) = (self.coordinator, self.coordinator.slots.layout());
        let set = layout.sets.iter().find(|set| set.id == self.slot.set)?;
        let id = |slot: u8| SlotId { slot, ..self.slot };
        let is_reachable = |slot| coordinator.slots.is_reachable(id(slot));
        let others = references(set, self.slot.slot, coordinator.node, turn, is_reachable);
        let probe_others = || join_all(others.iter().map(|(slot, _)| self.probe(id(*slot), chunk)));
        let (probe, head_start) = (pin!(self.probe(self.slot, chunk)), pin!(coordinator.runtime.sleep(HEAD_START)));
        let (probe, times) = match select(probe, head_start).await {
            Either::Left((probe, _)) if probe.is_none_or(is_surely_prompt) => (probe, Vec::new()),
            Either::Left((probe, _)) => (probe, probe_others().await),
            Either::Right(((), probe)) => join(probe, probe_others()).await,
        };
        let mut round = Round {
            bytes: chunk.len() as u64,
            probe: probe?,
            others: times.into_iter().flatten().collect(),
            ..Round::default()
        };
        if round.seems_late() {
            let other_loads = join_all(others.iter().map(|(slot, place)| self.load(id(*slot), place.node)));
            let (load, other_loads) = join(self.load(self.slot, self.place.node), other_loads).await;
            (round.load, round.other_loads) = (load, other_loads.into_iter().flatten().collect());
        }
        Some(round)
    }

    /// The time that it took, or the timeout. `None`: the slot is down, or has failed.
    async fn probe(&self, slot: SlotId, chunk: &Chunk) -> Option<Duration> {
        let coordinator = self.coordinator;
        let request = Request::Probe(StagePart {
            key: Key::new(RESERVED_BUCKET, Space::Object, Bytes::new()),
            write_id: coordinator.new_write_id(),
            block_shift: BLOCK_SHIFT,
            shard_length: chunk.len() as u64,
            offset: 0,
            chunk: chunk.clone(),
        });
        let began = coordinator.runtime.now();
        match coordinator.slots.call(slot, None, Route::default(), request, TIMEOUT).await {
            Ok(Answer::Blocks(_)) | Err(CallError::Timeout) => Some(coordinator.runtime.now().since(began)),
            _ => None,
        }
    }

    async fn load(&self, slot: SlotId, node: u32) -> Option<Load> {
        if node == self.coordinator.node {
            return Some(measure(self.coordinator, self.work, slot).await);
        }
        let reply = send(self.coordinator, node, Message::Load { slot }, TIMEOUT).await?;
        decode_all(&reply, Bytes::new()).ok()
    }

    fn announce(&self, evidence: Option<SlowEvidence>) {
        let (coordinator, slot, prober) = (self.coordinator, self.slot, self.coordinator.node);
        let members = coordinator.slot_health.slow_members();
        members.note((slot, self.place), prober, evidence, coordinator.runtime.now());
        for node in coordinator.slots.layout().nodes.iter().filter(|node| node.id != prober) {
            let sent = send(coordinator, node.id, Message::Verdict { slot, prober, evidence }, TIMEOUT);
            coordinator.runtime.spawn(async move { drop(sent.await) });
        }
    }
}
