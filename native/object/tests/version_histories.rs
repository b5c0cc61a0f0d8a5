//! Random histories of one key in a versioned bucket, with loss, delay, crashed coordinators, restarting and absent drives, clocks that
//! differ: all responses must be explained by some order of their operations.
//!
//! A failure prints its seed; `OPENLAKE_SEED=<seed> npm test -- object/tests/version_histories.rs` runs just that one.

use crate::support::body::{TestBody, collect};
use crate::support::run_seeded;
use crate::support::stack::{Entry, Event, MARKERS, is_explained};
use crate::support::world::{Faults, World};
use bytes::Bytes;
use futures_util::future::{Either, join_all, select};
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_object::{BucketView, Condition, Metadata, PutTarget, Store, StoreError, VersionId, VersionMarker, Versioning};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

const KEY: Bytes = Bytes::from_static(b"the key");
const CLIENTS: u32 = 3;
const OPERATIONS: u32 = 6;

struct History {
    world: Rc<World>,
    bucket: BucketView,
    time: Cell<u64>,
    writes: Cell<u32>,
    /// The ids of versions by the number of their write, as far as clients heard of them.
    ids: RefCell<HashMap<u32, VersionId>>,
    entries: RefCell<Vec<Entry>>,
    sizes: [usize; 3],
}

/// The version's bytes: its number, then filler.
fn content(id: u32, size: usize) -> Vec<u8> {
    let mut bytes = id.to_le_bytes().to_vec();
    bytes.resize(size.max(4), id as u8);
    bytes
}

async fn read(store: &Store, bucket: BucketView, version: Option<VersionId>) -> Result<u32, StoreError> {
    let (_, _, _, body) = store.get(bucket, &KEY, version, None).await?;
    let bytes = collect(body).await?;
    let id = u32::from_le_bytes(bytes[..4].try_into().expect("four bytes"));
    assert!(bytes == content(id, bytes.len()), "bytes of different versions mixed");
    Ok(id)
}

impl History {
    fn tick(&self) -> u64 {
        self.time.set(self.time.get() + 1);
        self.time.get()
    }
    /// A version that a client has heard of.
    fn known(&self) -> Option<(u32, VersionId)> {
        let mut known: Vec<(u32, VersionId)> = self.ids.borrow().iter().map(|(id, version)| (*id, *version)).collect();
        known.sort_by_key(|(id, _)| *id);
        let place = self.world.random(known.len().max(1) as u64) as usize;
        known.get(place).copied()
    }
    fn target(&self, condition: Condition) -> PutTarget {
        PutTarget {
            bucket: self.bucket,
            key: KEY,
            condition,
        }
    }
    fn heard(&self, id: u32, version: VersionId) {
        self.ids.borrow_mut().insert(id, version);
    }

    async fn carry_out(&self, store: &Store, event: Event) -> Result<Event, StoreError> {
        let unknown = |error: StoreError, event: Event| match error {
            StoreError::Unknown(_) => Ok(event),
            error => Err(error),
        };
        let put = async |id: u32, condition: Condition| {
            let bytes = content(id, self.sizes[self.world.random(3) as usize]);
            let mut etag = [0; 16];
            etag[..4].copy_from_slice(&id.to_le_bytes());
            store.put(self.target(condition), &mut TestBody::new(&bytes, 60_000, etag)).await
        };
        match event {
            Event::Write { id, .. } if id >= MARKERS => match store.delete(self.target(Condition::None)).await {
                Ok(version) => {
                    self.heard(id, version.expect("a delete marker"));
                    Ok(Event::Write { id, done: Some(()) })
                }
                Err(error) => unknown(error, Event::Write { id, done: None }),
            },
            Event::Write { id, .. } => match put(id, Condition::None).await {
                Ok(info) => {
                    self.heard(id, info.version_id);
                    Ok(Event::Write { id, done: Some(()) })
                }
                Err(error) => unknown(error, Event::Write { id, done: None }),
            },
            Event::WriteIfAbsent { id, .. } => match put(id, Condition::Absent).await {
                Ok(info) => {
                    self.heard(id, info.version_id);
                    Ok(Event::WriteIfAbsent { id, done: Some(true) })
                }
                Err(StoreError::PreconditionFailed) => Ok(Event::WriteIfAbsent { id, done: Some(false) }),
                Err(error) => unknown(error, Event::WriteIfAbsent { id, done: None }),
            },
            Event::Remove { id, .. } => {
                let version = self.ids.borrow()[&id];
                match store.delete_version(self.bucket, &KEY, version, false).await {
                    Ok(_) => Ok(Event::Remove { id, done: Some(()) }),
                    Err(error) => unknown(error, Event::Remove { id, done: None }),
                }
            }
            Event::Newest { .. } => match read(store, self.bucket, None).await {
                Ok(id) => Ok(Event::Newest { saw: Some(id) }),
                Err(StoreError::NoSuchKey | StoreError::Deleted(_)) => Ok(Event::Newest { saw: None }),
                Err(error) => Err(error),
            },
            Event::Version { id, .. } => {
                let version = self.ids.borrow()[&id];
                let is_there = match read(store, self.bucket, Some(version)).await {
                    Ok(found) => {
                        assert_eq!(found, id, "{version} has the bytes of another version");
                        true
                    }
                    Err(StoreError::IsDeleteMarker(_)) if id >= MARKERS => true,
                    Err(StoreError::NoSuchVersion) => false,
                    Err(error) => return Err(error),
                };
                Ok(Event::Version { id, is_there })
            }
            Event::All { .. } => {
                let (prefix, after) = (Bytes::new(), VersionMarker::default());
                let page = store.list_versions(self.bucket, (&prefix, b""), &after, 1000).await?;
                let mut ids = Vec::new();
                for row in page.rows {
                    let known = self
                        .ids
                        .borrow()
                        .iter()
                        .find(|(_, version)| **version == row.version)
                        .map(|(id, _)| *id);
                    ids.push(match known {
                        Some(id) => id,
                        // Of a write whose client heard nothing.
                        None if row.is_marker => u32::MAX,
                        None => read(store, self.bucket, Some(row.version)).await?,
                    });
                }
                Ok(Event::All { ids })
            }
        }
    }

    /// Runs one operation; a crash is the operation never going on.
    async fn operate(&self, client: u32) {
        let world = &self.world;
        let store = world.store(client);
        let start = self.tick();
        self.writes.set(self.writes.get() + 1);
        let id = self.writes.get();
        let known = self.known();
        let event = match (world.random(14), known) {
            (0..=3, _) | (8.., None) => Event::Write { id, done: None },
            (4, _) => Event::Write {
                id: MARKERS + id,
                done: None,
            },
            (5, _) => Event::WriteIfAbsent { id, done: None },
            (6..=7, _) => Event::Newest { saw: None },
            (8..=10, Some((id, _))) => Event::Remove { id, done: None },
            (11, Some((id, version))) => {
                let text = start.to_string();
                let tag = |metadata: &mut Metadata| {
                    metadata.set_tags([("changed at", text.as_str())]);
                    Ok(())
                };
                // It must change nothing that is seen here.
                let _ = store.change_metadata(self.bucket, &KEY, Some(version), &tag).await;
                Event::Version { id, is_there: false }
            }
            (_, Some((id, _))) => Event::Version { id, is_there: false },
        };
        world.note(|| format!("{start}: client {client} begins {event:?}"));
        let crash_after = match world.random(8) {
            0 => Duration::from_micros(world.random(9_000)),
            _ => Duration::from_secs(3600),
        };
        let ended = {
            let (work, crash) = (pin!(self.carry_out(&store, event.clone())), pin!(world.runtime.sleep(crash_after)));
            match select(work, crash).await {
                Either::Left((result, _)) => Some(result),
                Either::Right(_) => None,
            }
        };
        world.note(|| format!("{start}: client {client} {event:?} ended with {ended:?}"));
        let event = match ended {
            Some(Ok(event)) => event,
            // 409, 503 without effect, failed reads: nothing was said and nothing may have happened.
            Some(Err(StoreError::ConditionalConflict | StoreError::Unavailable(_))) => return,
            Some(Err(error)) => panic!("{event:?} ended with {error:?}"),
            None if event.is_unknown() => event,
            None => return,
        };
        let end = if event.is_unknown() { u64::MAX } else { self.tick() };
        self.entries.borrow_mut().push(Entry { start, end, event });
    }

    /// Things that happen to drives while clients work.
    async fn disturb(&self, slots: u8) {
        let world = &self.world;
        for _ in 0..6 {
            world.runtime.sleep(Duration::from_micros(world.random(12_000))).await;
            let slot = world.random(u64::from(slots)) as u8;
            match world.random(3) {
                0 => world.drive(slot, |drive| drive.restart()),
                1 => {
                    world.set_down(slot, true);
                    world.runtime.sleep(Duration::from_micros(world.random(6_000))).await;
                    world.set_down(slot, false);
                }
                _ => {}
            }
        }
    }
}

/// How many operations were answered for sure; or a history that no order explains.
async fn one_history(runtime: &openlake_io::Runtime, seed: u64) -> Result<usize, String> {
    let (data, parity) = [(2, 1), (2, 2), (1, 2), (1, 1), (3, 1), (4, 2)][(seed % 6) as usize];
    let world = World::new(runtime, seed, 1, data, parity);
    let store = world.store(0);
    store.catalog.create_bucket("bucket").await.expect("create");
    store
        .catalog
        .set_versioning("bucket", Versioning::Enabled)
        .await
        .expect("versioning");
    let bucket = store.bucket("bucket").await.expect("bucket");
    world.deadline.set(Duration::from_millis(400));
    *world.log.borrow_mut() = Some(Vec::new());
    let calm = (seed / 6).is_multiple_of(3);
    world.faults.set(Faults {
        lose_request: if calm { 0 } else { 30 },
        lose_answer: if calm { 0 } else { 30 },
        lose_mark: 300,
        delay_us: 1_500,
        very_late: if calm { 0 } else { 8 },
    });
    for node in 0..u32::from(data + parity) {
        let ahead_ms = world.random(2) * world.random(3_000);
        world.advance_clock(node, ahead_ms);
    }
    let large = seed.is_multiple_of(4);
    let history = Rc::new(History {
        world: world.clone(),
        bucket,
        time: Cell::new(0),
        writes: Cell::new(0),
        ids: RefCell::default(),
        entries: RefCell::default(),
        sizes: if large { [10, 2_000, 300_000] } else { [10, 2_000, 2_000] },
    });
    let clients = (0..CLIENTS).map(|client| {
        let (history, nodes) = (history.clone(), u32::from(data + parity));
        async move {
            for _ in 0..OPERATIONS {
                history.operate(client % nodes).await;
            }
        }
    });
    futures_util::future::join(join_all(clients), history.disturb(data + parity)).await;
    // Quiet at last: what is there now must agree with all that was said.
    world.faults.set(Faults::default());
    runtime.sleep(Duration::from_secs(5)).await;
    let store = world.store(1);
    for event in [Event::All { ids: Vec::new() }, Event::Newest { saw: None }] {
        let start = history.tick();
        if let Ok(event) = history.carry_out(&store, event).await {
            let end = history.tick();
            history.entries.borrow_mut().push(Entry { start, end, event });
        }
    }
    let mut entries = history.entries.borrow().clone();
    // A delete marker whose client heard nothing has no number here.
    let is_nameless = |event: &Event| matches!(event, Event::All { ids } if ids.contains(&u32::MAX));
    entries.retain(|entry| !is_nameless(&entry.event));
    if is_explained(&entries) {
        return Ok(entries.iter().filter(|entry| entry.end != u64::MAX).count());
    }
    entries.sort_by_key(|entry| entry.start);
    let text: Vec<String> = entries
        .iter()
        .map(|entry| format!("{:>3} - {:>20} {:?}", entry.start, entry.end, entry.event))
        .collect();
    let log = world.log.borrow_mut().take().unwrap_or_default().join("\n");
    Err(format!(
        "{log}\nOPENLAKE_SEED={seed}: {data}+{parity}, no order explains this:\n{}",
        text.join("\n")
    ))
}

#[test]
fn histories_of_versions_are_explained_by_an_order() {
    let fixed: Option<u64> = std::env::var("OPENLAKE_SEED").ok().and_then(|seed| seed.parse().ok());
    let count = std::env::var("OPENLAKE_HISTORIES")
        .ok()
        .and_then(|count| count.parse().ok())
        .unwrap_or(60);
    let start = fixed.unwrap_or_else(|| u64::from(std::process::id()) * 1_000_003);
    let seeds = start..start + if fixed.is_some() { 1 } else { count };
    println!("seeds {seeds:?}");
    let mut answered = 0;
    for seed in seeds {
        match run_seeded(seed, async move |runtime| one_history(&runtime, seed).await) {
            Ok(count) => answered += count,
            Err(text) => panic!("{text}"),
        }
    }
    println!("{answered} operations were answered for sure");
}

/// Two clients remove the newest version and the one below it at the same time. Returns what is left of them.
async fn removed_at_once(runtime: &openlake_io::Runtime, seed: u64) -> Option<String> {
    let world = World::new(runtime, seed, 1, 2, 1);
    let store = world.store(0);
    store.catalog.create_bucket("bucket").await.expect("create");
    store
        .catalog
        .set_versioning("bucket", Versioning::Enabled)
        .await
        .expect("versioning");
    let bucket = store.bucket("bucket").await.expect("bucket");
    let mut ids = Vec::new();
    for id in 1..=3 {
        let target = PutTarget {
            bucket,
            key: KEY,
            condition: Condition::None,
        };
        let info = store
            .put(target, &mut TestBody::new(&content(id, 10), 10, [1; 16]))
            .await
            .expect("put");
        ids.push(info.version_id);
    }
    world.faults.set(Faults {
        delay_us: 2_000,
        ..Faults::default()
    });
    let (one, other) = (world.store(1), world.store(2));
    let removals = [(&one, ids[2]), (&other, ids[1])].map(|(store, version)| async move {
        runtime.sleep(Duration::from_micros(runtime.random_u64() % 8_000)).await;
        store.delete_version(bucket, &KEY, version, false).await.map(drop)
    });
    let removed = join_all(removals).await;
    let newest = read(&store, bucket, None).await;
    let is_correct = removed.iter().all(Result::is_ok) && newest == Ok(1);
    (!is_correct).then(|| format!("seed {seed}: {removed:?}, and the newest version is {newest:?}"))
}

#[test]
fn removals_of_adjacent_versions_do_not_resurrect_each_other() {
    for seed in 0..300 {
        let wrong = run_seeded(seed, async move |runtime| removed_at_once(&runtime, seed).await);
        assert_eq!(wrong, None);
    }
}

#[test]
fn a_removal_that_only_reads_is_found() {
    switch_on(Some(Mutation::RemovalOnRead));
    let found = (0..3000).any(|seed| run_seeded(seed, async move |runtime| removed_at_once(&runtime, seed).await).is_some());
    switch_on(None);
    assert!(found);
}

#[test]
fn a_version_preserved_too_late_is_found() {
    switch_on(Some(Mutation::PreservedUnchecked));
    let found = (0..3000).any(|seed| run_seeded(seed, async move |runtime| one_history(&runtime, seed).await).is_err());
    switch_on(None);
    assert!(found);
}
