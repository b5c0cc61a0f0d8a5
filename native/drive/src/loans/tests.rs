//! Tests of loans, and the simulated drive that they share.

mod durable;
mod placement;
mod storing;

use crate::drive::Drive;
use crate::loans::{Loan, NotStored};
use crate::protocol::{Answer, Block, Chunk, Request, Shard, StagePart};
use crate::tests::harness::*;
use bytes::Bytes;
use openlake_io::{Runtime, SimOptions, SimWorld};
use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

const SEGMENT_BYTES: usize = 256 << 10;
/// Three of these fill what can be borrowed of a segment.
const CHUNK_BYTES: usize = 80 << 10;
/// Simulated time, as all durations here.
const TIMEOUT: Duration = Duration::from_secs(3600);

type Outcomes = Rc<RefCell<Vec<Result<Rc<Loan>, NotStored>>>>;

/// A drive of 128 segments in a simulated directory.
struct Fixture {
    drive: Drive,
    runtime: Runtime,
    world: SimWorld,
}

impl Fixture {
    fn new(seed: u64) -> Fixture {
        let world = SimWorld::new(seed, SimOptions::default());
        let runtime = start_node(&world);
        let own = runtime.clone();
        let drive = world.run(&runtime, async move { open(&own, Path::new(DATA)).await }, TIMEOUT);
        let fixture = Fixture { drive, runtime, world };
        fixture.settle();
        fixture
    }
    fn run<T: 'static>(&self, work: impl AsyncFnOnce(Drive) -> T + 'static) -> T {
        let drive = self.drive.clone();
        self.world.run(&self.runtime, async move { work(drive).await }, TIMEOUT)
    }
    fn settle(&self) {
        self.run(async |drive| settle_down(&drive).await);
        self.world.run_for(Duration::from_secs(1));
    }
    fn store(&self, seed: u64, bytes: usize) -> Result<Rc<Loan>, NotStored> {
        self.run(async move |drive| drive.parts().loans.store(&blocks(seed, bytes)).await)
    }
    fn read(&self, loan: &Rc<Loan>, first: u32, count: u32) -> Vec<Option<Block>> {
        let loan = loan.clone();
        self.run(async move |drive| drive.parts().loans.read(&loan, first, count).await)
    }
    /// Stores chunks until there is no space. Each one's seed is its position.
    fn fill_cache(&self) -> Vec<Rc<Loan>> {
        let mut loans = Vec::new();
        loop {
            match self.store(loans.len() as u64, CHUNK_BYTES) {
                Ok(loan) => loans.push(loan),
                Err(refusal) => {
                    assert_eq!(refusal, NotStored::NoSpace);
                    return loans;
                }
            }
        }
    }
    /// Drops a loan in each of the six borrowed segments that durable data would take first, and refills the holes with writes that take
    /// `stall`. Four of them are in flight when this returns.
    fn stall_writes(&self, loans: &mut Vec<Rc<Loan>>, stall: Duration) -> Outcomes {
        self.settle();
        let mut segments: Vec<u32> = loans.iter().map(|loan| segment_of(loan)).collect();
        segments.sort_unstable();
        segments.dedup();
        for segment in &segments[..6] {
            let at = loans.iter().position(|loan| segment_of(loan) == *segment);
            loans.remove(at.expect("a loan in the segment"));
        }
        self.world
            .change_options(|options| (options.disk_stall_probability, options.disk_stall) = (1.0, stall));
        let outcomes = Outcomes::default();
        for seed in 0..6 {
            let (drive, outcomes) = (self.drive.clone(), outcomes.clone());
            self.runtime.spawn(async move {
                let outcome = drive.parts().loans.store(&blocks(10_000 + seed, CHUNK_BYTES)).await;
                outcomes.borrow_mut().push(outcome);
            });
        }
        self.world.run_for(Duration::from_millis(1));
        self.world.change_options(|options| options.disk_stall_probability = 0.0);
        assert_eq!(self.written_segments(), 4);
        outcomes
    }
    fn written_segments(&self) -> u32 {
        self.drive.parts().volume.space().free_set().written_segments()
    }
    /// Writes a durable object of one segment.
    fn write_durable(&self, number: u64) -> Answer {
        self.run(async move |drive| {
            let (name, length) = (format!("durable {number}"), SEGMENT_BYTES as u64);
            let stage = Request::Stage(StagePart {
                key: key(&name),
                write_id: write_id(number),
                block_shift: 16,
                shard_length: length,
                offset: 0,
                chunk: Chunk::new(&Bytes::from(durable_bytes(number)), 16),
            });
            let staged = drive.handle(stage).await;
            if !matches!(staged, Answer::Staged { .. }) {
                return staged;
            }
            let at = ballot(drive.parts().runtime.wall_ms(), number);
            let mut record = record(at, number, b"");
            (record.size, record.payload_size, record.shard) = (length, length, Shard::Staged { length });
            let answer = drive.handle(Request::Accept { key: key(&name), record }).await;
            committed(&drive, &name, at).await;
            answer
        })
    }
}

fn blocks(seed: u64, bytes: usize) -> Vec<Block> {
    Chunk::new(&Bytes::from(pattern(seed, bytes)), 16).blocks
}

fn intact(blocks: &[Block]) -> Vec<Option<Block>> {
    blocks.iter().cloned().map(Some).collect()
}

fn segment_of(loan: &Loan) -> u32 {
    loan.extents[0].extent.segment
}

fn durable_bytes(number: u64) -> Vec<u8> {
    pattern(1_000_000 + number, SEGMENT_BYTES)
}

/// How many of the first `count` durable objects do not read back.
async fn damaged_objects(drive: &Drive, count: u64) -> usize {
    let mut damaged = 0;
    for number in 0..count {
        damaged += usize::from(read_all(drive, &format!("durable {number}")).await != Some(durable_bytes(number)));
    }
    damaged
}
