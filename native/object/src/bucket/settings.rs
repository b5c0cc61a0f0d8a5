//! Settings of buckets: texts under names like `tagging`, opaque to the data plane (protocol.md, "Bucket settings").
//!
//! Record: key `setting/ID/NAME` (the bucket's id as 16 hex digits), the text as payload, metadata pair `state`: `written` or `removed`
//! until a new revision of the bucket is applied, then `in force`; a removed one ends as a tombstone. Those of hidden buckets are encrypted
//! (`encrypted_text.rs`).

use crate::bucket::buckets::{Buckets, MAX_RACES, record_name};
use crate::bucket::cache_limits::check_setting;
use crate::bucket::copies::read::read_after_failure;
use crate::bucket::copies::write::update_copies;
use crate::bucket::listing::list_ids;
use crate::bucket::lookup::live_record;
use crate::bucket::preflight::check_change;
use crate::bucket::reserved::{StoredRecord, at_home, list_in_set, read_stored};
use crate::bucket::revision::renew;
use crate::bucket::{access, encrypted_text};
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::metadata::encryption::ENVELOPE;
use crate::requester::without_requester;
use crate::set::bucket_view::{BucketView, reserved_key};
use crate::set::operation::Operation;
use crate::set::redirect::following;
use crate::write::put::{put_payload, put_tombstone};
use bytes::Bytes;
use openlake_drive::mutation::{Mutation, is_on};
use std::rc::Rc;
use std::time::Duration;

const PREFIX: &str = "setting/";
/// Lifecycle rules are the longest settings of S3: a thousand of them have some hundred KiB.
const MAX_BYTES: usize = 1 << 20;
const MAX_NAME_BYTES: usize = 64;
/// A reader that meets a write in flight pauses this many times before it completes the write itself.
const PAUSES: u32 = 5;
const PAUSE: Duration = Duration::from_millis(20);
/// Between tries to finish a change that could not be brought into force.
const RETRY_INTERVAL: Duration = Duration::from_secs(2);
/// The setting of a signer record, which is the only kind of bucket whose id may be replaced.
pub(crate) const SIGNER: &str = "signer";
/// It is copied to the new id before a bucket has that, so the sweep spares it for longer than any request lives.
const SIGNER_GRACE_MS: u64 = 600_000;

/// The applied value of a setting, and the ETag of this version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BucketSettings {
    pub text: String,
    pub etag: [u8; 16],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Written,
    Removed,
    Applied,
}

impl State {
    const ALL: [(State, &str); 3] = [
        (State::Written, "written"),
        (State::Removed, "removed"),
        (State::Applied, "in force"),
    ];
    fn name(self) -> &'static str {
        State::ALL.iter().find(|(state, _)| *state == self).map_or("", |(_, name)| name)
    }
}

/// What a record holds.
struct Record {
    state: State,
    text: Bytes,
    etag: [u8; 16],
}

/// One setting of the bucket that has the name now.
struct Setting<'a> {
    buckets: &'a Rc<Buckets>,
    bucket: &'a str,
    view: BucketView,
    name: &'a str,
}

/// The setting as every request meets it from now on; `None`: there is none. If its last change is half done and cannot be brought into
/// force now, the setting as that change stored it.
pub(crate) async fn read(buckets: &Rc<Buckets>, bucket: &str, name: &str) -> Result<Option<BucketSettings>, StoreError> {
    let setting = Setting::of(buckets, bucket, name).await?;
    match setting.find_and_settle().await {
        Ok((found, settled)) => {
            if settled.is_err() {
                setting.finish_later();
            }
            setting.settings(found)
        }
        Err(error) => {
            let copy = read_after_failure(&buckets.coordinator, &setting.record_name(), error).await?;
            setting.settings(copy.map(|copy| setting.parse(copy)).transpose()?)
        }
    }
}

/// The same, but fails if it cannot prove that the setting is applied.
pub(crate) async fn read_applied(buckets: &Rc<Buckets>, bucket: &str, name: &str) -> Result<Option<BucketSettings>, StoreError> {
    Setting::of(buckets, bucket, name).await?.read_applied().await
}

/// Replaces or removes a setting. When this returns, it is applied on every node.
pub(crate) async fn write(
    buckets: &Rc<Buckets>,
    bucket: &str,
    name: &str,
    text: Option<Bytes>,
    condition: &Condition,
) -> Result<(), StoreError> {
    check(name, text.as_ref())?;
    write_under(buckets, (bucket, live_record(buckets, bucket).await?.view), name, text, condition).await
}

/// The same for the bucket of this view, and no later one of its name. The caller has checked the setting's name.
pub(crate) async fn write_under(
    buckets: &Rc<Buckets>,
    (bucket, view): (&str, BucketView),
    name: &str,
    text: Option<Bytes>,
    condition: &Condition,
) -> Result<(), StoreError> {
    let setting = Setting {
        buckets,
        bucket,
        view,
        name,
    };
    if text.is_some() {
        check_setting(bucket, setting.view, name)?;
    }
    let state = if text.is_some() { State::Written } else { State::Removed };
    let record = Record {
        state,
        text: text.unwrap_or_default(),
        etag: buckets.coordinator.new_write_id().0,
    };
    setting.check_change().await?;
    let stored = setting.store_if(&record, condition).await;
    if stored == Err(StoreError::NoSuchBucket) {
        setting.check_gone().await?;
    }
    stored?;
    match without_requester(setting.settle(&record)).await {
        Ok(()) => Ok(()),
        // It was deleted after the setting had been written.
        Err(StoreError::NoSuchBucket) => setting.check_gone().await.map_err(StoreError::after_a_write),
        Err(error) => {
            setting.finish_later();
            Err(StoreError::Unknown(format!("setting {name}: stored, but not yet applied: {error}")))
        }
    }
}

/// Copies the text of a signer record to the id that the record is about to get.
pub(crate) async fn copy_signer(buckets: &Rc<Buckets>, bucket: &str, view: BucketView, id: u64) -> Result<(), StoreError> {
    let name = SIGNER;
    let mut setting = Setting {
        buckets,
        bucket,
        view,
        name,
    };
    let Some(BucketSettings { text, etag }) = setting.read_applied().await? else {
        return Ok(());
    };
    setting.view.id = id;
    let (state, text) = (State::Applied, text.into());
    setting.store(&Record { state, text, etag }, &Condition::None).await?;
    update_copies(&buckets.coordinator, &setting.record_name()).await
}

/// Removes the settings of buckets that are gone, from the sets with these ids.
pub(crate) async fn sweep(buckets: &Rc<Buckets>, is_ours: &dyn Fn(u32) -> bool) -> Result<(), StoreError> {
    let (layout, mut settings) = (buckets.coordinator.slots.layout(), Vec::new());
    for position in layout.sets_with_keys().filter(|position| is_ours(layout.sets[*position].id)) {
        let listed = list_in_set(&buckets.coordinator, (&layout, position), PREFIX).await?;
        let since_ms = buckets.coordinator.wall_ms().saturating_sub(SIGNER_GRACE_MS);
        let due = listed
            .into_iter()
            .filter(|(name, head)| !name.ends_with(SIGNER) || head.origin.time_ms() < since_ms);
        settings.extend(due.map(|(name, _)| name));
    }
    if settings.is_empty() {
        return Ok(());
    }
    // Listed after the settings: a bucket that has no record by now never gets one again.
    let ids = list_ids(buckets).await?;
    let mut result = Ok(());
    for name in settings {
        let id = name.split('/').nth(1).and_then(|id| u64::from_str_radix(id, 16).ok());
        if id.is_some_and(|id| !ids.contains(&id)) {
            // The page only supplied the name, so the record may be deleted wherever it is by now.
            let removed = at_home(&buckets.coordinator, &name, async |record| {
                put_tombstone(record, &Condition::None).await
            });
            result = result.and(removed.await.map(drop));
        }
    }
    result
}

pub(crate) fn check(name: &str, text: Option<&Bytes>) -> Result<(), StoreError> {
    let is_name = (1..=MAX_NAME_BYTES).contains(&name.len()) && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if !is_name {
        return Err(StoreError::Invalid(format!(
            "the setting's name is `{name}`, expected 1 to {MAX_NAME_BYTES} lower-case letters, digits and hyphens"
        )));
    }
    match text.map_or(0, Bytes::len) {
        bytes if bytes > MAX_BYTES => Err(StoreError::Invalid(format!(
            "setting {name}: it has {bytes} bytes, expected at most {MAX_BYTES}"
        ))),
        _ => Ok(()),
    }
}

impl<'a> Setting<'a> {
    async fn of(buckets: &'a Rc<Buckets>, bucket: &'a str, name: &'a str) -> Result<Setting<'a>, StoreError> {
        let view = live_record(buckets, bucket).await?.view;
        Ok(Setting {
            buckets,
            bucket,
            view,
            name,
        })
    }
    fn record_name(&self) -> String {
        format!("{PREFIX}{:016x}/{}", self.view.id, self.name)
    }
    async fn check_change(&self) -> Result<(), StoreError> {
        check_change(&self.buckets.coordinator, &[&self.record_name(), &record_name(self.bucket)]).await
    }
    /// After `NoSuchBucket`: a signer record may only have a new id, under which the write has to be repeated.
    async fn check_gone(&self) -> Result<(), StoreError> {
        if self.name != SIGNER {
            return Ok(());
        }
        match live_record(self.buckets, self.bucket).await {
            Err(StoreError::NoSuchBucket) => Ok(()),
            found => found.and(Err(StoreError::ConditionalConflict)),
        }
    }
    /// The bucket's fence keeps late requests from a bucket that was deleted, as it does for objects. That of a revoked signer admits
    /// nothing, but its record still has to be written.
    fn operation(&self) -> Result<Rc<Operation>, StoreError> {
        let key = reserved_key(self.record_name());
        let terms = (!self.buckets.table.is_revoked(self.view.id)).then(|| self.view.for_owner().terms());
        Operation::new(&self.buckets.coordinator, key, terms)
    }

    async fn read_applied(&self) -> Result<Option<BucketSettings>, StoreError> {
        let (found, settled) = self.find_and_settle().await?;
        settled.map_err(StoreError::before_any_write)?;
        self.settings(found)
    }
    /// The record, and whether it is applied. An interrupted write is completed first: until then only some requests use the setting.
    async fn find_and_settle(&self) -> Result<(Option<Record>, Result<(), StoreError>), StoreError> {
        let is_abandoned = self.buckets.unfinished.borrow().contains(&self.record_name());
        let pauses = if is_abandoned { 0 } else { PAUSES };
        for _ in 0..pauses {
            match self.find().await? {
                Some(record) if record.state != State::Applied => self.buckets.coordinator.runtime.sleep(PAUSE).await,
                found => return Ok((found, Ok(()))),
            }
        }
        let found = self.find().await?;
        let settled = match &found {
            // Checked first: each try that fails later has every node read the bucket again.
            Some(record) if record.state != State::Applied && !is_on(Mutation::SettingNotApplied) => match self.check_change().await {
                Ok(()) => without_requester(self.settle(record)).await,
                refused => refused,
            },
            _ => Ok(()),
        };
        Ok((found, settled))
    }
    /// Retries applying the setting. Nodes that have cached the old one would not read it again otherwise.
    fn finish_later(&self) {
        let record = self.record_name();
        if !self.buckets.unfinished.borrow_mut().insert(record.clone()) {
            return;
        }
        let (weak, bucket, name) = (Rc::downgrade(self.buckets), self.bucket.to_owned(), self.name.to_owned());
        let runtime = self.buckets.coordinator.runtime.clone();
        self.buckets.coordinator.runtime.spawn(async move {
            loop {
                runtime.sleep(RETRY_INTERVAL).await;
                let Some(buckets) = weak.upgrade() else { return };
                if let Ok(_) | Err(StoreError::NoSuchBucket) = read_applied(&buckets, &bucket, &name).await {
                    buckets.unfinished.borrow_mut().remove(&record);
                    return;
                }
            }
        });
    }
    fn settings(&self, record: Option<Record>) -> Result<Option<BucketSettings>, StoreError> {
        let Some(record) = record.filter(|record| record.state != State::Removed) else {
            return Ok(None);
        };
        match String::from_utf8(record.text.into()) {
            Ok(text) => Ok(Some(BucketSettings { text, etag: record.etag })),
            Err(_) => Err(self.unreadable("its text is not UTF-8")),
        }
    }
    fn unreadable(&self, why: &str) -> StoreError {
        StoreError::Unavailable(format!("setting {} of bucket {} cannot be read: {why}", self.name, self.bucket))
    }

    async fn find(&self) -> Result<Option<Record>, StoreError> {
        let stored = following(async || read_stored(&self.operation()?).await).await?;
        stored.filter(StoredRecord::is_live).map(|stored| self.parse(stored)).transpose()
    }
    fn parse(&self, StoredRecord { head, payload: text }: StoredRecord) -> Result<Record, StoreError> {
        let metadata = Metadata::decode(&head.metadata);
        let state = State::ALL.iter().find(|(_, name)| metadata.get("state") == Some(name));
        let Some((state, _)) = state else {
            return Err(self.unreadable(&format!("its record has the state {:?}", metadata.pairs)));
        };
        let text = match metadata.get(ENVELOPE) {
            Some(envelope) => encrypted_text::open(&self.buckets.coordinator, self.view.id, self.name, &text, envelope)
                .map_err(|error| self.unreadable(&error.to_string()))?,
            None => text,
        };
        Ok(Record {
            state: *state,
            text,
            etag: head.etag,
        })
    }

    async fn store(&self, record: &Record, condition: &Condition) -> Result<(), StoreError> {
        let text = encrypted_text::encrypt(&self.buckets.coordinator, self.bucket, self.view.id, self.name, &record.text);
        let mut pairs = vec![("state".to_owned(), record.state.name().to_owned())];
        pairs.extend(text.pair);
        let label = Label {
            etag: record.etag,
            metadata: Metadata { pairs }.encode(),
            ..Label::default()
        };
        following(async || {
            let write_id = self.buckets.coordinator.new_write_id();
            put_payload(&self.operation()?, write_id, &text.bytes, &label, condition)
                .await
                .map(drop)
        })
        .await
    }
    /// A condition refers to the applied setting. The write then requires the record that the condition was evaluated on.
    async fn store_if(&self, record: &Record, condition: &Condition) -> Result<(), StoreError> {
        if *condition == Condition::None {
            return self.store(record, condition).await;
        }
        for _ in 0..MAX_RACES {
            let found = self.read_applied().await?;
            if !condition.holds(found.as_ref().map(|found| (found.etag, 0))) {
                return Err(StoreError::PreconditionFailed);
            }
            let unchanged = found.map_or(Condition::Absent, |found| unchanged(found.etag));
            match self.store(record, &unchanged).await {
                Err(StoreError::PreconditionFailed) => {}
                result => return result,
            }
        }
        Err(StoreError::ConditionalConflict)
    }

    /// Makes every node read the bucket again, then records that. If recording fails, the next reader repeats all of this.
    async fn settle(&self, record: &Record) -> Result<(), StoreError> {
        // Before the new revision: what a node reads under that must be this record, also from a copy.
        update_copies(&self.buckets.coordinator, &self.record_name()).await?;
        renew(self.buckets, self.bucket, self.view.id, access::is_decided_by(self.name)).await?;
        let condition = unchanged(record.etag);
        let _ = match record.state {
            State::Removed => following(async || put_tombstone(&self.operation()?, &condition).await.map(drop)).await,
            _ => {
                let settled = Record {
                    state: State::Applied,
                    text: record.text.clone(),
                    etag: record.etag,
                };
                self.store(&settled, &condition).await
            }
        };
        Ok(())
    }
}

fn unchanged(etag: [u8; 16]) -> Condition {
    Condition::Matches { etag, parts: 0 }
}
