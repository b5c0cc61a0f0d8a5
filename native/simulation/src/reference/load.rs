//! The load of the reference cluster: a job loads a model, reads its dataset and writes a checkpoint, all at once, while a node is slow.

use super::client::{Object, PART_BYTES, Site};
use super::drive::PROBE;
use super::figures::GetCost;
use super::size::{DATA, Reference};
use crate::value::content;
use bytes::Bytes;
use futures_util::future::{join, join_all, join4};
use futures_util::stream::{self, StreamExt};
use openlake_fabric::{ENDPOINT_BYTES, SimConnectionCounts, SimHost, SimRegions};
use openlake_object::place;
use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

const MIB: usize = 1 << 20;
const BLOCK_BYTES: usize = 128 << 10;
const STRIPE_BYTES: usize = DATA as usize * BLOCK_BYTES;
const MODEL_PARTS: usize = 4;
const PROBE_BYTES: usize = 2 * PART_BYTES;
const SHARD_BYTES: usize = 6 * MIB;
/// 512 clients with eight ranges in flight are four for each of 1,024 cores.
const RANGES_PER_CORE: usize = 4;
/// With 32 parts in flight, they are 16.
const UPLOADS_PER_CORE: usize = 16;
/// Before each piece of a part, so that the uploads of a core receive 2 GB/s together.
const UPLOAD_PAUSE: Duration = Duration::from_millis(2);
/// By then each upload has a few stripes in memory, and about half of its part is left.
const CHECKPOINT_RUNS: Duration = Duration::from_millis(45);
/// Rounds of a miss, a tiny object and a small multipart object before a client's large GET.
const SMALL_ROUNDS: usize = 6;
/// The ranges that a client has in flight on one NIC.
const SLOTS: usize = 8;

pub struct Load {
    reference: Reference,
    site: Rc<Site>,
    /// Each is a process with one NIC.
    clients: Vec<Rc<SimRegions>>,
    model: Object,
    /// The node of each of the model's data shards.
    holders: Vec<u32>,
    probe: Object,
    dataset: Vec<Object>,
    index: Object,
    /// Mostly zeros, which take no memory on a simulated drive.
    checkpoint: Bytes,
}

impl Load {
    /// Stores what the job reads. From then on, a node that holds a part of the model is slow.
    pub async fn store(reference: Reference, site: Rc<Site>) -> Load {
        let pattern = Bytes::from(content(reference.seed, 0, MODEL_PARTS * PART_BYTES));
        let object = |key: String, start: usize, length: usize| Object {
            key: key.into(),
            bytes: pattern.slice(start..start + length),
        };
        let layout = site.cores[0].mesh.layout();
        let model = object("model".to_owned(), 0, pattern.len());
        let set = &layout.sets[place(site.bucket.id, &model.key, &layout.sets).expect("there are sets")];
        let mut checkpoint = vec![0; PART_BYTES + BLOCK_BYTES];
        for start in (0..checkpoint.len()).step_by(BLOCK_BYTES) {
            checkpoint[start..start + 8].copy_from_slice(&pattern[start..start + 8]);
        }
        let client = |rank: usize| {
            let host = SimHost::new((reference.nodes + rank) as u16, (reference.nics, 1), ENDPOINT_BYTES);
            // The index of a core chooses its NIC.
            site.memory.of_core(&site.job, &host, rank as u16)
        };
        let shards = 0..layout.sets.len();
        let load = Load {
            reference,
            clients: (0..reference.clients).map(client).collect(),
            holders: set.slots.iter().map(|place| place.node).collect(),
            model,
            probe: object(PROBE.to_owned(), 1, PROBE_BYTES),
            dataset: shards
                .map(|shard| object(format!("shard-{shard}"), 2 + shard, SHARD_BYTES))
                .collect(),
            index: object("index".to_owned(), 0, 4000),
            checkpoint: checkpoint.into(),
            site: site.clone(),
        };
        site.upload(load.core(1), &load.model, Duration::ZERO).await;
        site.upload(load.core(2), &load.index, Duration::ZERO).await;
        site.put(load.core(3), &load.probe).await;
        join_all((4..).zip(&load.dataset).map(|(turn, shard)| site.put(load.core(turn), shard))).await;
        site.observer.slow_node.set(reference.slow.is_none().then_some(load.holders[0]));
        load
    }

    /// Consecutive turns go to different nodes, and reach all coordinators.
    fn core(&self, turn: usize) -> usize {
        let Reference { nodes, coordinators, .. } = self.reference;
        turn % nodes * coordinators + turn / nodes % coordinators
    }

    /// Everything at once. Returns the share of the model that its holders wrote, and the cost of a GET beside the checkpoint.
    pub async fn mix(self: Rc<Load>) -> (f64, GetCost) {
        let (share, cost, (), ()) = join4(self.load_model(), self.save_checkpoint(), self.read_dataset(), self.clone().scan()).await;
        (share, cost)
    }

    /// Every client reads a range of the model into its memory.
    async fn load_model(&self) -> f64 {
        let by_holders = Cell::new(0);
        let read = async |rank: usize| {
            let (core, start) = (self.core(rank / RANGES_PER_CORE), rank % MODEL_PARTS * PART_BYTES);
            for write in self
                .site
                .read(core, &self.clients[rank], &self.model, start..start + PART_BYTES)
                .await
            {
                let holder = self.holders[write.bytes.start % STRIPE_BYTES / BLOCK_BYTES];
                if write.host.map(u32::from) == Some(holder) {
                    by_holders.update(|bytes| bytes + write.bytes.len());
                }
            }
        };
        let read = &read;
        let groups = stream::iter((0..self.clients.len()).step_by(RANGES_PER_CORE));
        let read_together = async |first: usize| drop(join_all((first..first + RANGES_PER_CORE).map(read)).await);
        let at_once = self.reference.clients_at_once / RANGES_PER_CORE;
        groups.for_each_concurrent(at_once, &read_together).await;
        by_holders.get() as f64 / (self.clients.len() * PART_BYTES) as f64
    }

    /// Every client makes small requests on its connection, and then a large GET that is relayed.
    async fn read_dataset(&self) {
        let read = async |rank: usize| {
            let (site, core) = (&self.site, self.core(rank));
            let tiny = Object {
                key: format!("step-{rank}").into(),
                bytes: self.model.bytes.slice(rank..rank + 2),
            };
            site.put(core, &tiny).await;
            for round in 0..SMALL_ROUNDS {
                site.miss(core, &format!("missing-{rank}-{round}").into()).await;
                site.get(core, &tiny).await;
                site.get(core, &self.index).await;
            }
            site.get(core, &self.dataset[rank % self.dataset.len()]).await;
        };
        let ranks = stream::iter(0..self.clients.len());
        ranks.for_each_concurrent(self.reference.clients_at_once, &read).await;
    }

    /// The first client reads from all sets through many cores, so that every node has reason to connect to it from each of its own.
    pub async fn scan(self: Rc<Load>) {
        let read = async |turn: usize| {
            let shard = &self.dataset[(turn + turn / self.reference.nodes) % self.dataset.len()];
            self.site.read(self.core(turn), &self.clients[0], shard, 0..STRIPE_BYTES).await;
        };
        let turns = stream::iter(0..self.site.cores.len());
        turns.for_each_concurrent(SLOTS, &read).await;
    }

    /// Some cores receive uploads until a GET beside them has ended.
    async fn save_checkpoint(&self) -> GetCost {
        let turns = self.site.cores.len() - self.reference.checkpoint_cores..self.site.cores.len();
        let is_measured = Cell::new(false);
        let upload = async |(turn, rank): (usize, usize)| {
            let object = Object {
                key: format!("checkpoint-{turn}-{rank}").into(),
                bytes: self.checkpoint.slice(rank..rank + PART_BYTES),
            };
            while !is_measured.get() {
                self.site.upload(self.core(turn), &object, UPLOAD_PAUSE).await;
            }
            if rank == 0 {
                self.site.get(self.core(turn), &object).await;
            }
        };
        let uploads = turns.clone().flat_map(|turn| (0..UPLOADS_PER_CORE).map(move |rank| (turn, rank)));
        let measure = async {
            self.site.job.sleep(CHECKPOINT_RUNS).await;
            let cost = self.get_probes(turns.clone()).await;
            is_measured.set(true);
            cost
        };
        join(join_all(uploads.map(&upload)), measure).await.1
    }

    pub async fn read_probe(self: Rc<Load>, turn: usize) -> GetCost {
        self.get_probes(turn..turn + 1).await
    }

    async fn get_probes(&self, turns: Range<usize>) -> GetCost {
        let site = &self.site;
        let (calls, began, mebibytes) = (site.observer.calls.get(), site.job.now(), turns.len() * PROBE_BYTES / MIB);
        join_all(turns.map(|turn| site.get(self.core(turn), &self.probe))).await;
        GetCost {
            calls_per_mib: (site.observer.calls.get() - calls) as f64 / mebibytes as f64,
            time: site.job.now().since(began),
        }
    }

    /// The messages between nodes for each MiB of a GET by RDMA: the frames of its coordinator, and their responses.
    pub async fn count_messages(self: Rc<Load>) -> f64 {
        let (site, layout) = (&self.site, self.site.cores[0].mesh.layout());
        let set = &layout.sets[place(site.bucket.id, &self.probe.key, &layout.sets).expect("there are sets")];
        // It holds parity, so all data comes from other nodes.
        let core = set.slots[usize::from(DATA)].node as usize * self.reference.coordinators;
        let frames = || site.cores[core].mesh.peers().iter().map(|peer| peer.frames).sum::<u64>();
        let before = (frames(), site.observer.block_calls.get());
        site.read(core, &self.clients[1], &self.probe, 0..PART_BYTES).await;
        // Each has one response, except the placement that precedes a call for blocks.
        let messages = 2 * (frames() - before.0) - (site.observer.block_calls.get() - before.1);
        messages as f64 / (PART_BYTES / MIB) as f64
    }

    /// The connections of the client that has had the most.
    pub fn most_connections(&self) -> SimConnectionCounts {
        let counts = self.clients.iter().map(|client| client.incoming());
        counts.max_by_key(|counts| counts.setups).unwrap_or_default()
    }
}
