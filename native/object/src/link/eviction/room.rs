//! Evicts the least recently read objects: above a bucket's size limit or the drives' high-water mark, and when a write lacks room.

use crate::bucket::quota_ledger::Amount;
use crate::bucket::usage::sum;
use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::{Skipped, Work};
use crate::link::coordination::records::own_row;
use crate::link::eviction::evict::{Victim, evict_all, partial_fetches};
use crate::link::record::failure::{Cause, Failure};
use crate::metadata::link_mark::is_stub;
use openlake_drive::Ballot;
use std::collections::BTreeMap;
use std::time::Duration;

/// The most objects that one pass evicts.
const MAX_VICTIMS: usize = 100_000;
/// Freed space shows in the drives' use only after readers had their time.
pub(crate) const RELIEF_TAKES: Duration = Duration::from_secs(30);
/// An object that could not be evicted is passed over for this long, so that warmer ones give way.
const KEPT_FOR: Duration = Duration::from_secs(600);
/// The same while its failure may be a passing one.
const RETRIED_AFTER: Duration = Duration::from_secs(3);
/// An object that was used within this time is evicted only as far as necessary. A warm-up may fill the bucket up to its limit.
const RECENT_MS: u64 = 600_000;
/// How long further writes are refused without another look for room.
const HOPELESS_FOR: Duration = Duration::from_secs(3);
/// The same for writes that wait for uploads.
const UPLOADS_AWAITED_FOR: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
enum Unit {
    Bytes,
    Objects,
}

impl Unit {
    /// A partial fetch is an upload, which a quota counts as an object.
    fn of(self, size: u64) -> u64 {
        match self {
            Unit::Bytes => size,
            Unit::Objects => 1,
        }
    }
}

struct Demand {
    unit: Unit,
    needed: u64,
    /// With a reserve, so that passes are rare.
    wanted: u64,
    /// Nothing is evicted unless this much can be, now or after the pending uploads.
    useful: u64,
}

enum Room {
    /// So many bytes were freed.
    Made(u64),
    AfterUploads,
    None,
}

/// The size above which the bucket evicts. Clean objects must leave room in a quota for writes.
pub(crate) async fn size_limit(link: &Link) -> u64 {
    let quota = link.store().quotas.quota_of(link.bucket, Some(&link.name)).await.bytes;
    let limits = [link.settings.max_bytes, if quota == u64::MAX { 0 } else { quota / 10 * 9 }];
    limits.into_iter().filter(|limit| *limit > 0).min().unwrap_or(u64::MAX)
}

/// The same for the number of objects.
pub(crate) async fn object_limit(link: &Link) -> u64 {
    match link.store().quotas.quota_of(link.bucket, Some(&link.name)).await.objects {
        u64::MAX => u64::MAX,
        quota => quota - quota / 10,
    }
}

/// Evicts until the bucket is below its limits and has given up `pressure` thousandths. False: that was needed, and nothing gave way.
pub(crate) async fn keep_below_limit(link: &Link, pressure: u64) -> Result<bool, Failure> {
    let (limit, max_objects) = (size_limit(link).await, object_limit(link).await);
    if limit.min(max_objects) == u64::MAX && pressure == 0 {
        return Ok(true);
    }
    let usage = sum(link.coordinator(), Some(link.bucket.id)).await.of(link.bucket.id);
    if usage.bytes + usage.loose_parts().1 <= limit && pressure == 0 {
        let (unit, needed) = (Unit::Objects, Amount::of_usage(&usage).objects.saturating_sub(max_objects));
        return relieve(link, unit, needed, needed + max_objects / 10).await;
    }
    // With the parts of open uploads and partial fetches, but not those that are about to be removed.
    let mut used = link.store().quotas.used_by(link.bucket, usage.bytes).await.bytes;
    if used < usage.bytes + usage.loose_parts().1 {
        used += partial_fetches(link, "").await?.iter().map(|partial| partial.bytes).sum::<u64>();
    }
    let needed = (used / 1000 * pressure).max(used.saturating_sub(limit));
    let has_reserve = used > limit && !link.settings.keeps_cached;
    let wanted = needed.max(if has_reserve { used - limit / 10 * 9 } else { 0 });
    relieve(link, Unit::Bytes, needed, wanted).await
}

async fn relieve(link: &Link, unit: Unit, needed: u64, wanted: u64) -> Result<bool, Failure> {
    let demand = Demand {
        unit,
        needed,
        wanted,
        useful: 0,
    };
    Ok(needed == 0 || matches!(make_room(link, &demand).await?, Room::Made(_)))
}

/// For a refused write of so many bytes. `Rejected`: eviction cannot help it.
pub(crate) async fn make_room_for(link: &Link, bytes: u64, are_drives_full: bool) -> Result<(), Failure> {
    // Concurrent writes mostly fit into the room that was made for the first.
    let _turn = link.room.turn.lock().await;
    repeat_recent_refusal(link, bytes)?;
    if are_drives_full {
        make_room_on_drives(link, bytes).await
    } else {
        make_room_in_quota(link, bytes).await
    }
}

async fn make_room_on_drives(link: &Link, bytes: u64) -> Result<(), Failure> {
    let runtime = &link.coordinator().runtime;
    let relieved_at = link.room.relieved_at.get();
    let was_relieved_within = |duration| relieved_at.is_some_and(|at| runtime.now().since(at) < duration);
    if was_relieved_within(RELIEF_TAKES) {
        return Ok(());
    }
    let usage = sum(link.coordinator(), Some(link.bucket.id)).await.of(link.bucket.id);
    let needed = bytes.max(usage.bytes / 10).max(1);
    let demand = Demand {
        unit: Unit::Bytes,
        needed,
        wanted: needed,
        useful: 1,
    };
    match make_room(link, &demand).await? {
        Room::Made(freed) => {
            // Less than one write needs must not delay the next eviction.
            if freed >= bytes {
                link.room.relieved_at.set(Some(runtime.now()));
            }
            Ok(())
        }
        // The drives may still be freeing what was evicted.
        Room::None if was_relieved_within(RELIEF_TAKES * 4) => Ok(()),
        Room::None => refuse_as_hopeless(link, bytes),
        Room::AfterUploads => refuse_until_uploaded(link, bytes).await,
    }
}

async fn make_room_in_quota(link: &Link, bytes: u64) -> Result<(), Failure> {
    let Some(demand) = demand_of_quota(link, bytes).await else {
        return Ok(());
    };
    match make_room(link, &demand).await? {
        Room::Made(_) => Ok(()),
        // Another eviction may have taken the objects meanwhile.
        Room::None if demand_of_quota(link, bytes).await.is_none_or(|now| now.useful < demand.useful) => Ok(()),
        Room::None => refuse_as_hopeless(link, bytes),
        Room::AfterUploads => refuse_until_uploaded(link, bytes).await,
    }
}

fn hopeless() -> Failure {
    Failure::new(Cause::Rejected, "nothing can be evicted")
}

fn unconfirmed() -> Failure {
    Failure::new(Cause::Throttled, "the remote has not confirmed the objects yet.")
}

/// A look for room reads the whole index of the bucket, so a refusal holds for a while.
fn repeat_recent_refusal(link: &Link, bytes: u64) -> Result<(), Failure> {
    let now = link.coordinator().runtime.now();
    let is_hopeless = |(min_bytes, until)| bytes >= min_bytes && now < until;
    if link.view.is_unlinking || link.room.hopeless.get().is_some_and(is_hopeless) {
        return Err(hopeless());
    }
    if link.room.awaits_uploads_until.get().is_some_and(|until| now < until) {
        return Err(unconfirmed());
    }
    Ok(())
}

fn refuse_as_hopeless(link: &Link, bytes: u64) -> Result<(), Failure> {
    let until = link.coordinator().after(HOPELESS_FOR);
    link.room.hopeless.set(Some((bytes, until)));
    Err(hopeless())
}

async fn refuse_until_uploaded(link: &Link, bytes: u64) -> Result<(), Failure> {
    if link.state().await?.upload_failure.is_some_and(blocks_all_uploads) {
        return refuse_as_hopeless(link, bytes);
    }
    let until = link.coordinator().after(UPLOADS_AWAITED_FOR);
    link.room.awaits_uploads_until.set(Some(until));
    Err(unconfirmed())
}

fn blocks_all_uploads(failure: Failure) -> bool {
    matches!(failure.cause, Cause::Denied | Cause::Suspended)
}

/// `None`: a write of so many bytes fits.
async fn demand_of_quota(link: &Link, bytes: u64) -> Option<Demand> {
    let quotas = &link.store().quotas;
    let quota = quotas.quota_of(link.bucket, Some(&link.name)).await;
    let used = quotas.kept_by(link.bucket).await.bytes;
    let (unit, quota, needed) = match (used + bytes).saturating_sub(quota.bytes) {
        0 if quota.objects < u64::MAX => {
            let counted = quotas.counted_objects(link.bucket, quota.objects).await;
            (Unit::Objects, quota.objects, (counted + 1).saturating_sub(quota.objects))
        }
        needed => (Unit::Bytes, quota.bytes, needed),
    };
    // The parts of an upload arrive one by one, so the reserve is taken from recent objects too.
    let wanted = needed + quota / 20;
    (needed > 0).then_some(Demand {
        unit,
        needed: wanted,
        wanted,
        useful: needed,
    })
}

async fn make_room(link: &Link, demand: &Demand) -> Result<Room, Failure> {
    let Candidates {
        victims,
        evictable,
        pending,
    } = candidates(link, demand).await?;
    if evictable + pending < demand.useful {
        return Ok(Room::None);
    }
    if victims.is_empty() {
        return Ok(if pending > 0 { Room::AfterUploads } else { Room::None });
    }
    let skipped = Skipped::new(link, Work::Evict);
    let evicted = evict_all(link, &victims, &skipped).await?;
    let pause = if skipped.finish().await.is_ok() { KEPT_FOR } else { RETRIED_AFTER };
    let until = link.coordinator().after(pause);
    let failed = evicted.failed.iter().map(|origin| (*origin, until));
    link.room.kept.borrow_mut().extend(failed);
    // The next pass takes other objects in place of those that have failed.
    Ok(Room::Made(evicted.bytes))
}

struct Candidates {
    /// Coldest first.
    victims: Vec<Victim>,
    /// How much can be evicted now, and how much later, in the unit of the demand.
    evictable: u64,
    pending: u64,
}

async fn candidates(link: &Link, demand: &Demand) -> Result<Candidates, StoreError> {
    let reads = link.reports(true).await.reads;
    let now = link.coordinator().runtime.now();
    link.room.kept.borrow_mut().retain(|_, until| now < *until);
    let mut coldest = Coldest::new(demand);
    let mut soon_retried = 0;
    let mut offer = |victim: Victim| match link.room.kept.borrow().get(&victim.origin) {
        Some(until) if until.since(now) <= RETRIED_AFTER => soon_retried += demand.unit.of(victim.bytes),
        Some(_) => {}
        None => {
            let used_ms = victim.origin.time_ms().max(reads.last_ms(link.bucket.id, &victim.key));
            coldest.add(used_ms, victim);
        }
    };
    let partial = partial_fetches(link, "").await?.into_iter();
    partial.filter(|victim| !link.settings.is_pinned(&victim.key)).for_each(&mut offer);
    let awaiting_upload = offer_objects(link, demand.unit, &mut offer).await?;
    let recent_ms = link.coordinator().wall_ms().saturating_sub(RECENT_MS);
    Ok(Candidates {
        evictable: coldest.offered,
        victims: coldest.into_victims(recent_ms),
        pending: awaiting_upload + soon_retried,
    })
}

/// Offers each object that can be evicted now. Returns how much can be once it is uploaded.
async fn offer_objects(link: &Link, unit: Unit, offer: &mut impl FnMut(Victim)) -> Result<u64, StoreError> {
    let stuck = link.state().await?.stuck;
    let mut awaiting_upload = 0;
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = link.page("", &after).await?;
        for (key, head) in page.rows.iter().map(|(key, head)| own_row(key, head)) {
            if link.is_pending(&head) && !link.settings.is_pinned(&key) && stuck.iter().all(|note| note.key != key) {
                awaiting_upload += unit.of(head.size);
            }
            if let Some(victim) = Victim::of(link, key, head).filter(|victim| unit.of(victim.bytes) > 0) {
                offer(victim);
            }
        }
        next = page.end;
    }
    Ok(awaiting_upload)
}

/// The least recently used objects, as many as a demand wants. Amounts are in its unit.
struct Coldest<'demand> {
    demand: &'demand Demand,
    /// By the time of their last use.
    victims: BTreeMap<(u64, Ballot), Victim>,
    chosen: u64,
    offered: u64,
}

impl<'demand> Coldest<'demand> {
    fn new(demand: &'demand Demand) -> Self {
        Coldest {
            demand,
            victims: BTreeMap::new(),
            chosen: 0,
            offered: 0,
        }
    }

    fn add(&mut self, used_ms: u64, victim: Victim) {
        let Demand { unit, wanted, .. } = *self.demand;
        self.offered += unit.of(victim.bytes);
        self.chosen += unit.of(victim.bytes);
        self.victims.insert((used_ms, victim.origin), victim);
        while let Some((_, warmest)) = self.victims.last_key_value() {
            let without_warmest = self.chosen - unit.of(warmest.bytes);
            if without_warmest < wanted && self.victims.len() <= MAX_VICTIMS {
                break;
            }
            self.victims.pop_last();
            self.chosen = without_warmest;
        }
    }

    /// Coldest first. Those that were used since `recent_ms` are taken only as far as they are needed.
    fn into_victims(self, recent_ms: u64) -> Vec<Victim> {
        let mut victims = Vec::new();
        let mut taken = 0;
        for ((used_ms, _), victim) in self.victims {
            if taken >= self.demand.needed && used_ms >= recent_ms {
                break;
            }
            taken += self.demand.unit.of(victim.bytes);
            victims.push(victim);
        }
        victims
    }
}

/// Refuses a warm-up of so many bytes that would evict its own objects.
pub(crate) async fn check_fits(link: &Link, prefix: &str, Amount { objects, bytes }: Amount) -> Result<(), StoreError> {
    let max_objects = object_limit(link).await;
    if objects > max_objects {
        return Err(StoreError::invalid_state(format!(
            "There are {objects} objects to warm, expected at most {max_objects}, above which the bucket {} evicts for its quota.",
            link.name
        )));
    }
    let (limit, mut pinned_bytes) = (size_limit(link).await, 0);
    let pins = &link.settings.pins;
    let is_outermost = |pin: &&String| !pins.iter().any(|other| other != *pin && pin.starts_with(other));
    for pin in pins.iter().filter(is_outermost).filter(|_| limit != u64::MAX) {
        let mut next = Some(String::new());
        while let Some(after) = next {
            let page = link.page(pin, &after).await?;
            let others = page
                .rows
                .iter()
                .filter(|(key, head)| !key.starts_with(prefix.as_bytes()) && !is_stub(head));
            pinned_bytes += others.map(|(_, head)| head.size).sum::<u64>();
            next = page.end;
        }
    }
    if bytes + pinned_bytes <= limit {
        return Ok(());
    }
    let pinned = if pinned_bytes > 0 {
        format!(" less {pinned_bytes} pinned bytes")
    } else {
        String::new()
    };
    Err(StoreError::invalid_state(format!(
        "The objects to warm have {bytes} bytes, expected at most {limit}{pinned}, above which the bucket {} evicts.",
        link.name
    )))
}
