//! Carries out the jobs that arrive at a core. Concurrent reads of the same thing from the remote are joined.

use crate::bucket::lookup::live_record;
use crate::link::coordination::context::{Context, Link};
use crate::link::coordination::faults::blamed;
use crate::link::coordination::job::{Job, Outcome, Task};
use crate::link::coordination::node::Queued;
use crate::link::eviction::kept_misses::admit;
use crate::link::eviction::room::make_room_for;
use crate::link::fetch::fetched_parts::complete_fetch;
use crate::link::fetch::range_checksum::RangeChecksums;
use crate::link::import::refresh::{ABSENT_FOR, Occasion, Refreshed, refresh};
use crate::link::inspection::read_back::prove_part;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::step::STEP;
use bytes::Bytes;
use foldhash::{HashMap, HashSet};
use futures_channel::{mpsc, oneshot};
use futures_util::StreamExt;
use openlake_drive::{Ballot, Kind};
use openlake_io::Instant;
use openlake_remote::Parts;
use std::cell::RefCell;
use std::mem::{replace, take};
use std::rc::Rc;
use std::time::Duration;

const MAX_ABSENT: usize = 16 << 10;

/// Link, key, and for a fetch the stub and the part.
type Flight = (u64, Bytes, Ballot, u16);

pub(crate) struct Worker {
    context: Rc<Context>,
    flights: RefCell<HashMap<Flight, Vec<oneshot::Sender<Outcome>>>>,
    absent: RefCell<HashMap<(u64, Bytes), Instant>>,
    /// The stubs whose parts are about to be counted.
    completions: RefCell<HashSet<Ballot>>,
    range_checksums: RangeChecksums,
}

impl Worker {
    pub async fn run(context: Rc<Context>, mut queue: mpsc::UnboundedReceiver<Queued>) {
        let runtime = context.store.coordinator.runtime.clone();
        let worker = Rc::new(Worker {
            context,
            flights: RefCell::default(),
            absent: RefCell::default(),
            completions: RefCell::default(),
            range_checksums: RangeChecksums::default(),
        });
        while let Some((job, done)) = queue.next().await {
            let flight = match job.task {
                Task::Refresh => Some((job.link, job.key.clone(), Ballot::ZERO, 0)),
                Task::Fetch { stub, number } => Some((job.link, job.key.clone(), stub, number)),
                Task::Complete { stub } => Some((job.link, job.key.clone(), stub, u16::MAX)),
                Task::Revalidate { stub } => Some((job.link, job.key.clone(), stub, u16::MAX - 1)),
                _ => None,
            };
            if let Some(flight) = &flight {
                let mut flights = worker.flights.borrow_mut();
                if let Some(joined) = flights.get_mut(flight) {
                    joined.push(done);
                    continue;
                }
                flights.insert(flight.clone(), Vec::new());
            }
            runtime.spawn(worker.clone().answer(job, flight, done));
        }
    }

    /// Carries out a job, also for those that join its flight.
    async fn answer(self: Rc<Self>, job: Job, flight: Option<Flight>, done: oneshot::Sender<Outcome>) {
        let mut waiters = vec![done];
        while !waiters.is_empty() {
            let outcome = self.carry_out(&job).await.unwrap_or_else(|failure| Outcome::Failed { failure });
            let joined = flight
                .as_ref()
                .and_then(|flight| self.flights.borrow_mut().get_mut(flight).map(take));
            let mut joined = joined.unwrap_or_default();
            // The remote may have answered a revalidation before these arrived, so they share the next one.
            if !matches!(job.task, Task::Revalidate { .. }) {
                waiters.append(&mut joined);
            }
            for waiter in replace(&mut waiters, joined) {
                let _ = waiter.send(outcome.clone());
            }
        }
        if let Some(flight) = flight {
            self.flights.borrow_mut().remove(&flight);
        }
    }

    /// This node may have missed the link.
    async fn link_of(&self, job: &Job) -> Result<Rc<Link>, Failure> {
        let is_wanted = |link: &Rc<Link>| link.view.id == job.link;
        if let Some(link) = self.context.link(&job.bucket).await.ok().filter(is_wanted) {
            return Ok(link);
        }
        Box::pin(live_record(&self.context.store.buckets, &job.bucket)).await?;
        let link = Some(self.context.link(&job.bucket).await?).filter(is_wanted);
        link.ok_or_else(|| Failure::new(Cause::Local, format!("bucket {} was linked again", job.bucket)))
    }

    async fn carry_out(self: &Rc<Self>, job: &Job) -> Result<Outcome, Failure> {
        let (link, key, node) = (self.link_of(job).await?, &job.key, &self.context.node);
        match job.task.clone() {
            Task::Upload {
                listed,
                choice,
                not_after_ms,
            } => link.until(not_after_ms, Box::pin(link.upload(key, &listed, choice))).await,
            Task::Delete {
                listed,
                marks,
                not_after_ms,
            } => link.until(not_after_ms, Box::pin(link.delete(key, &listed, marks))).await,
            Task::UploadPart { listed, upload, number } => {
                let (etag, _) = Box::pin(link.upload_part(key, &listed, (&upload, number), None)).await?;
                Ok(Outcome::Sent { etag })
            }
            Task::UploadHashedPart { listed, upload, number } => {
                let (etag, md5) = Box::pin(link.upload_part(key, &listed, (&upload, number), None)).await?;
                Ok(Outcome::SentPart { etag, md5 })
            }
            Task::UploadRange {
                listed,
                upload,
                number,
                first,
                length,
            } => {
                let (etag, md5) = Box::pin(link.upload_part(key, &listed, (&upload, number), Some(first..first + length))).await?;
                Ok(Outcome::SentPart { etag, md5 })
            }
            Task::Refresh => blamed(&link, key, Box::pin(self.refresh(&link, key)).await)
                .await
                .map(|()| Outcome::Done),
            Task::Complete { stub } => blamed(&link, key, Box::pin(complete_fetch(&link, key, stub)).await)
                .await
                .map(|()| Outcome::Done),
            Task::MakeRoom { bytes, are_drives_full } => {
                Box::pin(make_room_for(&link, bytes, are_drives_full)).await.map(|()| Outcome::Done)
            }
            Task::Checksum { head, first, end } => {
                let crc = Box::pin(self.range_checksums.of(&link, key, &head, first..end)).await;
                Ok(blamed(&link, key, crc)
                    .await?
                    .map_or(Outcome::Done, |crc| Outcome::Checksum { crc }))
            }
            Task::ReadBack { origin, number } => Box::pin(prove_part(&link, key, origin, number)).await.map(|()| Outcome::Done),
            Task::Fetch { stub, number } => {
                let outcome = blamed(&link, key, Box::pin(link.fetch(key, stub, number)).await).await?;
                if number > 0 {
                    self.complete_soon(link, key.clone(), stub);
                }
                Ok(outcome)
            }
            Task::Revalidate { stub } => {
                blamed(&link, key, Box::pin(refresh(&link, key, Occasion::Read)).await).await?;
                let current = link.current(key).await?;
                current.filter(|head| head.origin == stub).ok_or_else(Failure::superseded)?;
                // An earlier attempt may have failed after the last part was fetched.
                self.complete_soon(link, key.clone(), stub);
                Ok(Outcome::Done)
            }
            Task::Admit { miss, bytes } => match Box::pin(admit(&link, miss, bytes)).await {
                true => Ok(Outcome::Done),
                false => Err(Failure::new(Cause::Rejected, "the bucket is full")),
            },
            Task::Flush { term, round } => self.flush(&link, term, round).await,
            Task::Report { with_reads } => Ok(Outcome::Report {
                counters: node.counted(link.view.id).to_vec(),
                fill: node.fill(),
                reads: if with_reads { node.reads() } else { Vec::new() },
            }),
        }
    }

    async fn refresh(&self, link: &Link, key: &Bytes) -> Result<(), Failure> {
        let (name, now) = ((link.view.id, key.clone()), link.coordinator().runtime.now());
        let is_absent = self.absent.borrow().get(&name).is_some_and(|until| now < *until);
        // An import may have made a stub since.
        if is_absent && link.current(key).await?.is_none_or(|head| head.kind == Kind::Tombstone) {
            return Ok(());
        }
        if matches!(refresh(link, key, Occasion::Read).await?, Refreshed::Absent) {
            let mut absent = self.absent.borrow_mut();
            if absent.len() >= MAX_ABSENT {
                absent.clear();
            }
            absent.insert((name.0, Bytes::copy_from_slice(key)), now.after(ABSENT_FOR));
        }
        Ok(())
    }

    /// Has a fetch completed if it has all parts. Counting them takes a listing, so the more there are, the longer it waits.
    fn complete_soon(self: &Rc<Self>, link: Rc<Link>, key: Bytes, stub: Ballot) {
        if !self.completions.borrow_mut().insert(stub) {
            return;
        }
        let worker = self.clone();
        self.context.store.coordinator.runtime.spawn(async move {
            let current = link.current(&key).await.ok().flatten().filter(|head| head.origin == stub);
            let parts = current.and_then(|head| Parts::of(head.size));
            let pause_ms = 50 + parts.map_or(0, |parts| u64::from(parts.count()));
            link.coordinator().runtime.sleep(Duration::from_millis(pause_ms)).await;
            worker.completions.borrow_mut().remove(&stub);
            if parts.is_some() {
                // The next read of the stub tries again.
                let _ = link.run_joined(&key, Task::Complete { stub }).await;
            }
        });
    }

    async fn flush(&self, link: &Link, term: u64, round: u64) -> Result<Outcome, Failure> {
        let lease = self.context.leases.borrow().get(&link.bucket.id).cloned();
        let lease = lease
            .filter(|lease| lease.state.borrow().term == term)
            .ok_or_else(Failure::superseded)?;
        let round = if round == 0 { lease.round.get() + 1 } else { round };
        if round > lease.flushed_round.get() {
            lease.flushed_round.set(round.min(lease.round.get() + 1));
            lease.round_wanted.notify();
        }
        let (runtime, until) = (&link.coordinator().runtime, link.coordinator().after(STEP));
        while lease.synced_round.get() < round && runtime.now() < until {
            lease.round_ended.wait_timeout(runtime, until.since(runtime.now())).await;
        }
        let is_done = lease.synced_round.get() >= round;
        Ok(Outcome::Flushing { round, is_done })
    }
}
