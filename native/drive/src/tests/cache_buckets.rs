//! The drive as the home of cache keys, in simulated time. Here: a coordinator's requests, which its tests share.

mod eviction;
mod isolation;
mod register;
mod uploads;

use super::harness::*;
use crate::drive::Drive;
use crate::protocol::{
    Answer, Ballot, CacheRoute, CacheUsage, Chunk, Key, Kind, Record, Request, Route, Shard, ShardBytes, Space, StagePart, Want,
};
use bytes::Bytes;
use openlake_io::{SimOptions, SimWorld};
use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

const BLOCK: usize = 64 << 10;
const STAGED: Answer = Answer::Staged { min_ballot: Ballot::ZERO };
const WHOLE: Want = Want::Blocks { first: 0, count: u32::MAX };

/// A coordinator of bucket 5. The drive's share is four blocks unless a test changes it.
pub struct Client {
    pub drive: Drive,
    pub epoch: Cell<u32>,
    limits: Cell<CacheRoute>,
    writes: Cell<u64>,
}

impl Client {
    pub fn new(drive: Drive) -> Client {
        let limits = CacheRoute {
            generation: 1,
            share_bytes: 4 * BLOCK as u64,
            max_bytes: 16 * BLOCK as u64,
            max_age_seconds: 0,
        };
        Client {
            drive,
            epoch: Cell::new(2),
            limits: Cell::new(limits),
            writes: Cell::new(0),
        }
    }
    fn change(&self, change: impl FnOnce(&mut CacheRoute)) {
        let mut limits = self.limits.get();
        change(&mut limits);
        self.limits.set(limits);
    }
    fn route(&self) -> Route {
        Route {
            epoch: self.epoch.get(),
            seal: 0,
            cache: Some(self.limits.get()),
        }
    }
    pub async fn ask(&self, request: Request) -> Answer {
        self.drive.handle_routed(self.route(), request).await
    }
    async fn sleep(&self, seconds: u64) {
        self.drive.parts().runtime.sleep(Duration::from_secs(seconds)).await;
    }
    /// An inline record with a new ballot and write id.
    pub fn record(&self, payload: &[u8]) -> Record {
        self.writes.set(self.writes.get() + 1);
        record(ballot(1, self.writes.get()), self.writes.get(), payload)
    }
    /// A record of bytes that are still to be staged.
    fn staged_record(&self, payload: &[u8]) -> Record {
        let length = payload.len() as u64;
        Record {
            shard: Shard::Staged { length },
            ..self.record(payload)
        }
    }
    async fn stage(&self, key: &Key, record: &Record, first: usize, bytes: &[u8]) -> Answer {
        self.ask(Request::Stage(StagePart {
            key: key.clone(),
            write_id: record.write_id,
            block_shift: 16,
            shard_length: 0,
            offset: (first * BLOCK) as u64,
            chunk: Chunk::new(&Bytes::copy_from_slice(bytes), 16),
        }))
        .await
    }
    pub async fn accept(&self, key: &Key, record: &Record) -> Answer {
        let (key, record) = (key.clone(), record.clone());
        self.ask(Request::Accept { key, record }).await
    }
    /// Stages one block after another, and accepts.
    pub async fn put(&self, key: &Key, payload: &[u8]) -> Record {
        let record = self.staged_record(payload);
        for (first, block) in payload.chunks(BLOCK).enumerate() {
            assert_eq!(self.stage(key, &record, first, block).await, STAGED);
        }
        let answer = self.accept(key, &record).await;
        let is_stored = self.holds(key).await;
        assert_eq!(answer, if is_stored { Answer::Ack } else { Answer::Declined });
        record
    }
    /// It changes no pin and no counter.
    async fn holds(&self, key: &Key) -> bool {
        let (key, want) = (key.clone(), Want::Base);
        matches!(self.ask(Request::Read { key, want }).await, Answer::State { state, .. } if !state.records.is_empty())
    }
    /// Writes one block under each name.
    async fn fill(&self, names: &[&str]) {
        for name in names {
            self.put(&key(name), &pattern(1, BLOCK)).await;
        }
    }
    async fn delete(&self, key: &Key) {
        let tombstone = Record {
            kind: Kind::Tombstone,
            ..self.record(b"")
        };
        assert_eq!(self.accept(key, &tombstone).await, Answer::Ack);
    }
    pub async fn get(&self, key: &Key) -> Option<Vec<u8>> {
        let (key, want) = (key.clone(), WHOLE);
        match self.ask(Request::Read { key, want }).await {
            Answer::State { shard, .. } => shard.map(joined),
            other => panic!("a read answered {other:?}"),
        }
    }
    /// Blocks by write id, which need no cache route.
    async fn blocks(&self, key: &Key, record: &Record, first: u32, count: u32) -> Option<Vec<u8>> {
        let (key, write_id) = (key.clone(), record.write_id);
        match self
            .drive
            .handle(Request::Blocks {
                key,
                write_id,
                first,
                count,
            })
            .await
        {
            Answer::Blocks(shard) => Some(joined(shard)),
            Answer::Gone => None,
            other => panic!("a read of blocks answered {other:?}"),
        }
    }
    /// The bitmap of up to eight names.
    pub async fn exists(&self, names: &[&str]) -> u8 {
        let names = names.iter().map(|name| key(name).name).collect();
        match self.ask(Request::CacheLookup { bucket: 5, names }).await {
            Answer::Found(bits) => bits[0],
            other => panic!("a lookup answered {other:?}"),
        }
    }
    /// All names of a space. It changes no pin and no second chance.
    async fn names(&self, space: Space) -> Vec<String> {
        let (prefix, from) = (Bytes::new(), Bytes::new());
        names_in(
            self.ask(Request::Scan {
                bucket: 5,
                space,
                prefix,
                from,
                limit: 10_000,
            })
            .await,
        )
    }
    async fn objects(&self) -> Vec<String> {
        self.names(Space::Object).await
    }
    pub fn usage(&self) -> CacheUsage {
        self.drive.status().cache_buckets[0].1
    }
}

fn joined(shard: ShardBytes) -> Vec<u8> {
    shard
        .blocks
        .into_iter()
        .flat_map(|block| block.expect("an intact block").bytes)
        .collect()
}

fn names_in(answer: Answer) -> Vec<String> {
    match answer {
        Answer::Page { rows, .. } => rows.iter().map(|row| String::from_utf8_lossy(row.name).into_owned()).collect(),
        other => panic!("no page: {other:?}"),
    }
}

fn simulate(test: impl AsyncFnOnce(Client) + 'static) {
    let world = SimWorld::new(36, SimOptions::default());
    let runtime = start_node(&world);
    let own = runtime.clone();
    let run = async move { test(Client::new(open(&own, Path::new(DATA)).await)).await };
    world.run(&runtime, run, Duration::from_secs(48 * 3600));
}
