//! A client of the cache bucket. It records its operations in the history, verifies every byte, and reports each error that a cache
//! bucket must not return.

use crate::client::Client;
use crate::history::Ticket;
use crate::linearizability::{Action, Outcome, Value, When};
use crate::random::Random;
use crate::value::{ValueBody, first_wrong_byte, metadata};
use crate::workload::{Mix, range, small_size};
use openlake_io::Runtime;
use openlake_object::{
    AskedEncryption, BucketView, CacheLimits, CompletePart, Condition, Listing, Metadata, ObjectInfo, Presence, PutTarget, Range,
    StoreError, etag_of_parts,
};
use std::cell::RefCell;
use std::collections::BTreeMap;

pub(super) const BUCKET: &str = "cache";
/// Enough for most slots to be a home, and few enough for clients to meet.
pub(super) const KEYS: usize = 6;
/// The history numbers the cache's keys from here, after those of the durable bucket.
pub(super) const FIRST_KEY: usize = 1000;
/// Nothing that a run writes exceeds these limits.
pub(super) const AMPLE: CacheLimits = CacheLimits {
    max_bytes: 256 << 20,
    max_age_seconds: 0,
};
const PIECE_BYTES: u64 = 1 << 16;
/// One value of so many is stored encrypted.
const ENCRYPTED_IN: Value = 4;

#[derive(Clone, Copy)]
enum Step {
    Put,
    PutAbsent,
    PutMatch,
    Delete,
    Get,
    GetRange,
    Head,
    Exists,
    List,
    ChangeTags,
    Multipart,
    CompleteAgain,
    Resize,
}

const STEPS: &[(u64, Step)] = &[
    (25, Step::Put),
    (4, Step::PutAbsent),
    (9, Step::PutMatch),
    (3, Step::Delete),
    (28, Step::Get),
    (5, Step::GetRange),
    (10, Step::Head),
    (3, Step::Exists),
    (2, Step::List),
    (3, Step::ChangeTags),
    (4, Step::Multipart),
    (3, Step::CompleteAgain),
    (1, Step::Resize),
];

/// An upload whose Complete was acknowledged.
struct Completed {
    key: usize,
    upload: [u8; 16],
    parts: [CompletePart; 1],
}

pub(super) struct CacheClient {
    client: Client,
    /// The value that it last found under each key.
    seen: RefCell<BTreeMap<usize, Value>>,
    completed: RefCell<Option<Completed>>,
}

impl CacheClient {
    pub fn new(client: Client) -> CacheClient {
        CacheClient {
            client,
            seen: RefCell::default(),
            completed: RefCell::default(),
        }
    }
    pub fn runtime(&self) -> Runtime {
        self.client.runtime.clone()
    }

    /// Takes a random step. A resize chooses between `limits` and ample ones.
    pub async fn step(&self, random: &mut Random, mix: &Mix, limits: CacheLimits) {
        let key = random.below(KEYS as u64) as usize;
        let size = match random.percent(25) {
            true => random.between(1, mix.bulk_bytes),
            false => small_size(random),
        };
        let known = self.seen.borrow().get(&key).map_or(When::Always, |value| When::Holds(*value));
        let Some(step) = random.weighted(STEPS) else { return };
        let _ = match step {
            Step::Put => self.put(key, When::Always, size).await.map(drop),
            Step::PutAbsent => self.put(key, When::Absent, size).await.map(drop),
            Step::PutMatch => self.put(key, known, size).await.map(drop),
            Step::Delete => self.delete(key).await,
            Step::Get => self.get(key, None).await.map(drop),
            Step::GetRange => self.get(key, Some(range(random, mix))).await.map(drop),
            Step::Head => self.head(key).await,
            Step::Exists => self.exists().await,
            Step::List => self.list().await,
            Step::ChangeTags => self.change_tags(key).await,
            Step::Multipart => self.multipart(key, size.max(1)).await,
            Step::CompleteAgain => self.complete_again().await,
            Step::Resize => self.resize(if random.percent(25) { AMPLE } else { limits }).await.then_some(()),
        };
    }

    /// Whether a new value is read back.
    pub async fn stores(&self, key: usize) -> bool {
        let written = self.put(key, When::Always, 50_000).await;
        written.is_some() && self.get(key, None).await == written
    }

    pub async fn resize(&self, limits: CacheLimits) -> bool {
        self.served("a resize", self.client.store.catalog.resize_cache(BUCKET, limits).await)
            .is_some()
    }

    /// Returns the value, if the write was acknowledged.
    async fn put(&self, key: usize, when: When, size: u64) -> Option<Value> {
        let (target, store) = (self.target(key, when).await?, &self.client.store);
        let value = self.client.values.create(size);
        let mut encryption = None;
        if value.is_multiple_of(ENCRYPTED_IN) {
            let asked = store.encryption_of_new((BUCKET, target.bucket), &target.key, AskedEncryption::Cluster);
            encryption = self.served("choosing a data key", asked.await)?;
        }
        let ticket = self.begin(key, Action::Put { value, when }, &format!("{size} bytes"));
        let mut body = ValueBody::new(value, size, PIECE_BYTES).encrypted(encryption);
        let result = store.put(target, &mut body).await;
        self.end_write(ticket, when, result.err()).then_some(value)
    }

    async fn delete(&self, key: usize) -> Option<()> {
        let when = When::Always;
        let target = self.target(key, when).await?;
        let ticket = self.begin(key, Action::Delete { when }, "");
        let result = self.client.store.delete(target).await;
        self.end_write(ticket, when, result.err()).then_some(())
    }

    /// An eviction at any point must not fail an upload.
    async fn multipart(&self, key: usize, size: u64) -> Option<()> {
        let (bucket, name, store) = (self.bucket().await?, self.client.key(key), &self.client.store);
        let (value, when) = (self.client.values.create(size), When::Always);
        let upload = self.served("creating an upload", store.create_upload(bucket, &name, metadata(value)).await)?;
        let mut body = ValueBody::new(value, size, PIECE_BYTES);
        let part = self.served("putting a part", store.put_part(bucket, &name, upload, 1, &mut body).await)?;
        let parts = [CompletePart {
            number: 1,
            etag: part.etag,
        }];
        self.client.values.set(value, size, etag_of_parts(&parts));
        let ticket = self.begin(key, Action::Put { value, when }, "complete upload");
        let result = store.complete_upload(bucket, &name, upload, &parts, Condition::None).await;
        if self.end_write(ticket, when, result.err()) {
            self.completed.replace(Some(Completed { key, upload, parts }));
        }
        Some(())
    }

    /// This is no write in the history: it may evict the key, but must not restore the upload's value.
    async fn complete_again(&self) -> Option<()> {
        let Completed { key, upload, parts } = self.completed.take()?;
        let (bucket, name) = (self.bucket().await?, self.client.key(key));
        let text = format!("{} repeats its last Complete of key {}", self.client.name, FIRST_KEY + key);
        self.client.history.event(self.client.runtime.now(), &text);
        let result = self
            .client
            .store
            .complete_upload(bucket, &name, upload, &parts, Condition::None)
            .await;
        self.served("repeating a Complete", result).map(drop)
    }

    /// Returns the value, if all requested bytes arrived.
    pub async fn get(&self, key: usize, range: Option<Range>) -> Option<Value> {
        let (bucket, name) = (self.bucket().await?, self.client.key(key));
        let ticket = self.begin(key, Action::Read, &format!("get {range:?}"));
        let result = self.client.store.get(bucket, &name, None, range).await;
        let value = self.end_read(ticket, key, result.as_ref().map(|(info, ..)| info))?;
        let (_, first, length, mut body) = result.ok()?;
        let mut position = first;
        while let Some(piece) = body.next().await {
            let Ok(bytes) = piece else {
                self.client.history.count("cache reads broken");
                return None;
            };
            if let Some(wrong) = first_wrong_byte(value, position, &bytes) {
                self.client.problem(format!("byte {wrong} of cached value {value} is wrong"));
            }
            position += bytes.len() as u64;
        }
        if position != first + length {
            self.client
                .problem(format!("cached value {value} ended at {position}, not {}", first + length));
        }
        Some(value)
    }

    async fn head(&self, key: usize) -> Option<()> {
        let (bucket, name) = (self.bucket().await?, self.client.key(key));
        let ticket = self.begin(key, Action::Read, "head");
        let result = self.client.store.head(bucket, &name, None).await;
        self.end_read(ticket, key, result.as_ref()).map(drop)
    }

    /// For the history it is a read: it reports the value that it found, and leaves it unchanged.
    async fn change_tags(&self, key: usize) -> Option<()> {
        let (bucket, name) = (self.bucket().await?, self.client.key(key));
        let ticket = self.begin(key, Action::Read, "change of tags");
        let text = self.client.runtime.now().0.to_string();
        let change = |metadata: &mut Metadata| {
            metadata.set_tags([("changed at", text.as_str())]);
            Ok(())
        };
        let result = self.client.store.change_metadata(bucket, &name, None, &change).await;
        // As a write it needs a quorum.
        let result = result.map_err(|error| if is_transient(&error) { StoreError::NoSuchKey } else { error });
        self.end_read(ticket, key, result.as_ref()).map(drop)
    }

    async fn exists(&self) -> Option<()> {
        match self
            .client
            .store
            .exists_cached(self.bucket().await?, &self.client.values.keys)
            .await
        {
            Ok(found) if found.len() == KEYS => {
                let count = found.into_iter().filter(|found| *found == Presence::Found).count();
                self.client.history.count_many("cache keys found by exists", count);
            }
            other => self.client.problem(format!("exists in the cache ended with {other:?}")),
        }
        Some(())
    }

    /// Lists are best effort, but name only values that were written.
    async fn list(&self) -> Option<()> {
        let bucket = self.bucket().await?;
        let page = self.served("a list", self.client.store.list(bucket, Listing::new(b"", b"", b"", 1000)).await)?;
        if !page.rows.windows(2).all(|pair| pair[0].key < pair[1].key) {
            self.client.problem(format!("a list of the cache is out of order: {page:?}"));
        }
        for row in &page.rows {
            if let Err(wrong) = self.client.values.of_row(row.size, (row.etag, row.etag_parts)) {
                self.client.problem(format!("a list of the cache shows {:?}: {wrong}", row.key));
            }
        }
        Some(())
    }

    async fn bucket(&self) -> Option<BucketView> {
        self.served("resolving the bucket", self.client.store.bucket(BUCKET).await)
    }

    async fn target(&self, key: usize, when: When) -> Option<PutTarget> {
        Some(PutTarget {
            bucket: self.bucket().await?,
            key: self.client.key(key),
            condition: self.client.condition(when),
        })
    }

    /// The result of a request that needs a quorum. Any other failure is a problem.
    fn served<T>(&self, what: &str, result: Result<T, StoreError>) -> Option<T> {
        if let Some(error) = result.as_ref().err().filter(|error| !is_transient(error)) {
            self.client.problem(format!("{what} in the cache ended with {error:?}"));
        }
        result.ok()
    }

    fn begin(&self, key: usize, action: Action, detail: &str) -> Ticket {
        let Client {
            history, runtime, name, ..
        } = &self.client;
        history.begin(runtime.now(), FIRST_KEY + key, name, action, detail)
    }

    /// Returns whether the write was acknowledged.
    fn end_write(&self, ticket: Ticket, when: When, error: Option<StoreError>) -> bool {
        if error == Some(StoreError::Full) {
            self.client.problem("the cache refused a write for lack of space".to_owned());
        }
        let outcome = self.client.outcome_of_write(when, error.as_ref());
        self.client
            .history
            .end(self.client.runtime.now(), ticket, outcome, &format!("{error:?}"));
        error.is_none()
    }

    /// Returns the value of a hit.
    fn end_read(&self, ticket: Ticket, key: usize, result: Result<&ObjectInfo, &StoreError>) -> Option<Value> {
        let found = match result {
            Ok(info) => self.client.values.of_head(info).map(Some),
            Err(StoreError::NoSuchKey | StoreError::InvalidRange { .. } | StoreError::Busy) => Ok(None),
            Err(error) => Err(format!("it ended with {error:?}")),
        };
        let found = found.unwrap_or_else(|wrong| {
            self.client.problem(format!("a read of cache key {}: {wrong}", FIRST_KEY + key));
            None
        });
        let history = &self.client.history;
        history.count(if found.is_some() { "cache hits" } else { "cache misses" });
        history.end(self.client.runtime.now(), ticket, Some(Outcome::Found(found)), "");
        self.seen.borrow_mut().extend(found.map(|value| (key, value)));
        found
    }
}

fn is_transient(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Unavailable(_) | StoreError::Unknown(_) | StoreError::Moved | StoreError::Busy | StoreError::ConditionalConflict
    )
}
