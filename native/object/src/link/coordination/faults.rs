//! Tells a fault of one key from an outage, so that work passes that key, and the status names it (linked-buckets.md, "Faults of keys").

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::record::difference::{Difference, DifferenceKind};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::{Health, KeyFault};
use crate::metadata::link_mark::is_stub;
use bytes::Bytes;
use openlake_checksum::stable_hash;
use openlake_drive::Head;
use std::cell::RefCell;
use std::time::Duration;

const MAX_FAULTS: usize = 100;
/// A key that keeps failing while the rest works is at fault after so many attempts and this time. Clients repeat a step for a minute.
const MIN_STRIKES: u32 = 3;
const MIN_DURATION: Duration = Duration::from_secs(20);

/// A key can fail in one kind of work while it succeeds in another.
#[derive(Clone, Copy)]
pub(crate) enum Work {
    Compare,
    Fetch,
    Evict,
}

fn fault_of(link: &Link, key: &[u8], head: Option<&Head>, failure: &Failure) -> KeyFault {
    KeyFault {
        key: String::from_utf8_lossy(key).into_owned(),
        text: failure.text.clone(),
        etag: head.and_then(|head| link.mark_of(head)).map_or("", |mark| mark.etag).to_owned(),
        is_damage: failure.is_damage && head.is_some_and(is_stub),
        since_ms: link.coordinator().wall_ms(),
    }
}

/// Only the status depends on it, and a lasting fault is met again.
async fn record(link: &Link, faults: &[KeyFault]) {
    let add = |health: &mut Health| {
        for fault in faults {
            health
                .faults
                .retain(|known| known.key != fault.key || known.etag == fault.etag && (known.is_damage || !fault.is_damage));
            if health.faults.len() < MAX_FAULTS && health.faults.iter().all(|known| known.key != fault.key) {
                health.faults.push(fault.clone());
            }
        }
    };
    let _ = Health::update(link, &add).await;
}

/// Before a warm-up, which would meet the damage again.
pub(crate) async fn forget_damage(link: &Link, prefix: &str) -> Result<(), StoreError> {
    let forget = |health: &mut Health| health.faults.retain(|fault| !fault.is_damage || !fault.key.starts_with(prefix));
    Health::update(link, &forget).await
}

/// The fault of this object that the status names.
pub(crate) async fn known_fault(link: &Link, key: &[u8], head: &Head) -> Option<KeyFault> {
    let is_of_object = |fault: &KeyFault| fault.key.as_bytes() == key && link.mark_of(head).is_some_and(|mark| mark.etag == fault.etag);
    Health::read(link).await.ok()?.faults.into_iter().find(is_of_object)
}

/// A part or a range may have no checksum of its own, so none is downloaded of an object that was found damaged.
pub(crate) async fn refuse_if_damaged(link: &Link, key: &[u8], head: &Head) -> Result<(), Failure> {
    let damage = known_fault(link, key, head).await.filter(|fault| fault.is_damage);
    damage.map_or(Ok(()), |fault| Err(Failure::new(Cause::Rejected, fault.text)))
}

/// The result of a client's read. It is a refusal only if the remote answers other requests.
pub(crate) async fn blamed<T>(link: &Link, key: &Bytes, result: Result<T, Failure>) -> Result<T, Failure> {
    let failure = match result {
        Err(failure) if matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => failure,
        result => return result,
    };
    let head = Box::pin(link.current(key)).await.ok().flatten();
    if failure.cause == Cause::Unavailable {
        let Some(head) = head else { return Err(failure) };
        // Wrong bytes have attempts of their own, whatever else the remote did before.
        let known = Box::pin(known_fault(link, key, &head))
            .await
            .filter(|fault| fault.is_damage || !failure.is_damage);
        let is_known = known.is_some() && link.probe().await.is_ok();
        return Err(if is_known {
            Failure::new(Cause::Rejected, failure.text)
        } else {
            failure
        });
    }
    link.probe().await?;
    Box::pin(record(link, &[fault_of(link, key, head.as_ref(), &failure)])).await;
    Err(failure)
}

/// The keys that a piece of bulk work passes.
pub(crate) struct Skipped<'link> {
    link: &'link Link,
    work: Work,
    faults: RefCell<Vec<KeyFault>>,
    /// A key has failed, but not yet for long.
    suspicion: RefCell<Option<Failure>>,
}

impl Skipped<'_> {
    pub fn new(link: &Link, work: Work) -> Skipped<'_> {
        Skipped {
            link,
            work,
            faults: RefCell::default(),
            suspicion: RefCell::default(),
        }
    }
    /// `None`: the key has failed, and others may go on.
    pub async fn sift<T>(&self, key: &[u8], head: Option<&Head>, result: Result<T, Failure>) -> Result<Option<T>, Failure> {
        let link = self.link;
        let failure = match result {
            Err(failure) if matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => failure,
            result => return result.map(Some).inspect(|_| link.context.strikes.clear(self.id_of(key))),
        };
        link.probe().await?;
        self.note(key, head, failure);
        Ok(None)
    }
    /// For a key whose state the drives cannot tell.
    pub fn note_unknown(&self, unknown: Option<(Bytes, StoreError)>) {
        if let Some((key, error)) = unknown {
            self.note(&key, None, Failure::unknown_state(&error));
        }
    }
    fn id_of(&self, key: &[u8]) -> u64 {
        stable_hash(stable_hash(self.link.view.id, &[self.work as u8]), key)
    }
    fn has_lasted(&self, key: &[u8]) -> bool {
        let now = self.link.coordinator().runtime.now();
        let strike = self.link.context.strikes.add(self.id_of(key), now);
        strike.count >= MIN_STRIKES && now.since(strike.first_at) >= MIN_DURATION
    }
    fn note(&self, key: &[u8], head: Option<&Head>, failure: Failure) {
        match failure.cause == Cause::Rejected || self.has_lasted(key) {
            true => self.faults.borrow_mut().push(fault_of(self.link, key, head, &failure)),
            false => drop(self.suspicion.replace(Some(failure))),
        }
    }
    /// The keys at fault. An error: the work has to be repeated.
    pub async fn finish(self) -> Result<Vec<KeyFault>, Failure> {
        let faults = self.faults.take();
        if !faults.is_empty() {
            record(self.link, &faults).await;
        }
        self.suspicion.take().map_or(Ok(faults), Err)
    }
}

/// Names the last of these keys in `refusal`.
pub(crate) fn name_last(faults: &[KeyFault], refusal: &mut String) {
    if let Some(fault) = faults.last() {
        *refusal = format!("{}: {}", fault.key, fault.text);
    }
}

impl From<KeyFault> for Difference {
    fn from(KeyFault { key, text, .. }: KeyFault) -> Difference {
        let unreadable = Difference::new(DifferenceKind::Unreadable, &text);
        Difference { key, ..unreadable }
    }
}
