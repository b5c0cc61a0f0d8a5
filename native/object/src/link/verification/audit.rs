//! The leader's watch over the remote: paced verifications, the end of keys' faults, and a changed endpoint.

use crate::link::coordination::context::Link;
use crate::link::coordination::lease::Lease;
use crate::link::decision::table::Contents;
use crate::link::inspection::read_back::prove_readable;
use crate::link::record::difference::{Difference, DifferenceKind};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::health::{Doubted, Health, KeyFault, Verification};
use crate::link::record::settings::Binding;
use crate::link::record::step::{LinkOperation, Progress};
use crate::link::verification::verify::{Verifier, note_result};
use crate::metadata::link_mark::is_stub;
use bytes::Bytes;
use openlake_checksum::stable_hash;
use openlake_drive::Kind;
use std::collections::BTreeMap;
use std::time::Duration;

/// The time between verifications grows with the bucket, which bounds their requests. With their duration it stays below a day.
const INTERVAL_PER_PAGE_MS: u64 = 5 * 60_000;
const MAX_INTERVAL_MS: u64 = 12 * 3_600_000;
const MAX_PAUSES: Duration = Duration::from_secs(6 * 3600);
const SAVE_EVERY: Duration = Duration::from_secs(60);
/// Until all kubelets have updated a Secret.
const CONFIG_SPREADS_MS: u64 = 120_000;
const HOUR_MS: u64 = 3_600_000;
/// How long, and for how many keys, an import takes an older version at the remote for a late request.
const DOUBTED_FOR_MS: u64 = 24 * HOUR_MS;
const MAX_DOUBTED: usize = 1024;

/// Continues a verification for a while, if one is due. Returns whether it has more to do.
pub(crate) async fn verify_if_due(link: &Link) -> Result<bool, Failure> {
    let (health, coordinator) = (Health::read(link).await?, link.coordinator());
    let pages = health.verified_objects / 1000 + 1;
    let due_ms = health.verified_ms.max(link.view.made_ms()) + (pages * INTERVAL_PER_PAGE_MS).min(MAX_INTERVAL_MS);
    if health.running.is_none() && (coordinator.wall_ms() < due_ms || !link.view.mode.uploads()) {
        return Ok(false);
    }
    let (mut progress, until) = (Progress::new(link.view.id, LinkOperation::Sync), coordinator.after(SAVE_EVERY));
    Verification {
        after: progress.after,
        objects: progress.objects,
        tally: progress.tally,
    } = health.running.clone().unwrap_or_default();
    let mut compared = Ok(false);
    while compared == Ok(false) && coordinator.runtime.now() < until {
        let advance = async { Verifier::of_all(link, &*link.remote().await?).advance(&mut progress).await };
        compared = Box::pin(advance).await.map(|(_, is_done)| is_done);
        // The bucket may be far larger than at the last verification. These pauses add up to a logarithm of its size.
        let pages = if progress.objects > health.verified_objects {
            progress.objects / 1000 * 8 + 1
        } else {
            pages
        };
        let pause = Duration::from_secs(1).min(MAX_PAUSES / pages.min(u32::MAX.into()) as u32);
        coordinator.runtime.sleep(pause).await;
    }
    // An administrator's verification or repair has overtaken this one.
    if Health::read(link).await?.verified_ms != health.verified_ms {
        return Ok(false);
    }
    let found = &progress.tally;
    if compared == Ok(true) {
        return Ok(note_result(link, true, progress.objects, found).await.map(|()| false)?);
    }
    let save = |health: &mut Health| {
        if found.differences() > health.found.differences() {
            health.found = found.clone();
        }
        if let Some(failure) = compared.as_ref().err().filter(|failure| failure.cause == Cause::Denied) {
            health.failure.clone_from(&failure.text);
        }
        let Progress { after, objects, tally, .. } = progress.clone();
        health.running = Some(Verification { after, objects, tally });
    };
    Health::update(link, &save).await?;
    compared.map(|_| true)
}

/// Adopts the remote's endpoint, unless it is a new one that lacks objects of the bucket. Until then, the link sends nothing there.
pub(crate) async fn follow_endpoint(link: &Link) -> Result<(), Failure> {
    let Ok(remote) = link.any_remote().await else { return Ok(()) };
    let Err(suspension) = link.check_endpoint(&*remote) else {
        // A link of 0.3.0 has not recorded it.
        if link.binding.endpoint.is_empty() {
            let binding = link.binding.with_endpoint(remote.endpoint(), link.binding.compare_before_ms, 0);
            let _ = link.rebind(&binding).await;
        }
        return Ok(());
    };
    // A forced change may have come before this node has learned of the endpoint, and must not be undone.
    if link.binding.compare_before_ms == 0 && link.coordinator().wall_ms() < link.bucket.revision.time_ms() + CONFIG_SPREADS_MS {
        return Err(suspension);
    }
    let mut progress = Progress::new(link.view.id, LinkOperation::Sync);
    let (verifier, mut has_archived) = (Verifier::of_all(link, &*remote), false);
    loop {
        let (differences, is_done) = Box::pin(verifier.advance(&mut progress)).await?;
        has_archived |= differences.iter().any(|found| found.kind == DifferenceKind::Archived);
        // Stubs count too: the old store may be the only one that has their bytes.
        let is_unproven = |found: &Difference| found.kind.is_loss() || found.kind == DifferenceKind::Unreadable;
        if let Some(example) = differences.into_iter().find(is_unproven) {
            let (name, example) = (&link.name, example.key);
            let repair = if link.view.mode.uploads() { " --repair" } else { "" };
            let text = format!(
                "{}. The new one lacks objects of the bucket or has other versions, such as {example}. Restore the endpoint, or accept it \
                 with 'openlake remote link {name} --force', and then run 'openlake remote verify {name}{repair}'.",
                suspension.text
            );
            return Err(Failure { text, ..suspension });
        }
        if is_done {
            return adopt_endpoint(link, remote.endpoint(), has_archived, verifier.has_excused.get()).await;
        }
    }
}

/// The link goes on as before only if the new endpoint serves every object. What looks expired there may never have been in this store.
async fn adopt_endpoint(link: &Link, endpoint: &str, has_archived: bool, has_expired: bool) -> Result<(), Failure> {
    let now_ms = link.coordinator().wall_ms();
    let moved_ms = if has_archived || has_expired {
        now_ms
    } else {
        link.binding.moved_ms
    };
    let mut binding = link.binding.with_endpoint(endpoint, now_ms, moved_ms);
    if has_expired {
        binding.confirmed_expirations.clear();
    }
    link.rebind(&binding).await
}

/// Before a round of uploads or a repair, after which no import could tell that the remote was empty. An emptied remote counts as another store.
pub(crate) async fn check_for_empty_remote(link: &Link) -> Result<(), Failure> {
    if !link.view.mode.imports() {
        return Ok(());
    }
    let mut next = match link.context.retrying(async || link.is_remote_empty().await).await {
        // Credentials that cannot list may still write.
        Err(failure) if failure.cause == Cause::Denied => return Ok(()),
        is_empty => is_empty?.then(String::new),
    };
    while let Some(after) = next {
        let page = link.page("", &after).await?;
        let is_guarded = |head, contents| link.case(head, contents).is_guarded();
        let mut clean = page.rows.iter().map(|(_, head)| head).filter(|head| !link.is_pending(head));
        if clean.any(|head| is_guarded(head, Contents::Empty) && !is_guarded(head, Contents::Objects)) {
            let (known, moved_ms) = (link.binding.clone(), link.coordinator().wall_ms());
            return link.rebind(&Binding { moved_ms, ..known }).await;
        }
        next = page.end;
    }
    Ok(())
}

/// Records the keys whose requests were in doubt, and forgets the faults that have ended. `asked_ms`: when each key was last tried.
pub(crate) async fn review(link: &Link, lease: &Lease, asked_ms: &mut BTreeMap<u64, u64>) -> Result<(), Failure> {
    let (known, now_ms) = (Health::read(link).await?, link.coordinator().wall_ms());
    lease.health.replace(known.clone());
    let mut ended = Vec::new();
    for fault in &known.faults {
        let asked_ms = asked_ms
            .entry(stable_hash(fault.since_ms, fault.key.as_bytes()))
            .or_insert(fault.since_ms);
        // The longer a fault lasts, the less often the remote is asked.
        let asks = now_ms.saturating_sub(*asked_ms) >= (now_ms.saturating_sub(fault.since_ms) / 4).min(HOUR_MS);
        *asked_ms = if asks { now_ms } else { *asked_ms };
        if Box::pin(has_ended(link, fault, asks)).await == Ok(true) {
            ended.push(fault);
        }
    }
    asked_ms.retain(|id, _| {
        known
            .faults
            .iter()
            .any(|fault| stable_hash(fault.since_ms, fault.key.as_bytes()) == *id)
    });
    let doubted = lease.doubted.borrow().clone();
    let is_current = |known: &Doubted| now_ms < known.since_ms + DOUBTED_FOR_MS && !doubted.contains(&known.key_hash);
    if ended.is_empty() && doubted.is_empty() && known.doubted.iter().all(is_current) {
        return Ok(());
    }
    let change = |health: &mut Health| {
        health.faults.retain(|fault| !ended.contains(&fault));
        health.doubted.retain(is_current);
        let since_ms = now_ms;
        health
            .doubted
            .extend(doubted.iter().map(|&key_hash| Doubted { key_hash, since_ms }));
        health.doubted.drain(..health.doubted.len().saturating_sub(MAX_DOUBTED));
    };
    Health::update(link, &change).await?;
    lease.doubted.borrow_mut().retain(|key_hash| !doubted.contains(key_hash));
    Ok(())
}

async fn has_ended(link: &Link, fault: &KeyFault, asks: bool) -> Result<bool, Failure> {
    let key = Bytes::from(fault.key.clone());
    let is_same = |head: &_| link.mark_of(head).is_some_and(|mark| mark.etag == fault.etag);
    match link.current(&key).await?.filter(|head| head.kind == Kind::Data) {
        Some(head) if !is_same(&head) => Ok(true),
        // Only another fetch would tell, and the next read makes one.
        Some(head) if fault.is_damage && is_stub(&head) => Ok(link.coordinator().wall_ms() > fault.since_ms + HOUR_MS),
        // The look spares a download of an object that the remote still lacks.
        Some(head) if asks && link.observe(&*link.remote().await?, &key).await?.is_some() => {
            Ok(!is_stub(&head) && !link.case(&head, Contents::Objects).is_guarded() || prove_readable(link, &key, &head).await.is_ok())
        }
        Some(_) => Ok(false),
        None => Ok(true),
    }
}
