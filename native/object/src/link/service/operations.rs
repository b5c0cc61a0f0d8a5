//! Runs one step of an administrator's operation on a link.

use crate::bucket::quota_ledger::Amount;
use crate::error::StoreError;
use crate::link::coordination::context::{Context, Link, not_linked};
use crate::link::coordination::faults::forget_damage;
use crate::link::decision::table::Purpose;
use crate::link::eviction::evict::evict_page;
use crate::link::eviction::room::check_fits;
use crate::link::import::importer::{Imported, Importer, Pass};
use crate::link::record::difference::Difference;
use crate::link::record::failure::Cause;
use crate::link::record::health::Health;
use crate::link::record::state::Import;
use crate::link::record::step::{LinkOperation, Progress, STEP, Step};
use crate::link::record::tally::Tally;
use crate::link::verification::audit::check_for_empty_remote;
use crate::link::verification::verify::{Verifier, note_result};
use openlake_remote::Mode;
use std::rc::Rc;

fn is_repair(operation: LinkOperation) -> bool {
    matches!(
        operation,
        LinkOperation::Verify { repairs: true, .. } | LinkOperation::ForcedRepair { .. }
    )
}

/// The first and the last phase of an operation.
fn phases(operation: LinkOperation) -> [LinkOperation; 2] {
    match operation {
        LinkOperation::Warm => [LinkOperation::Sync, operation],
        _ if is_repair(operation) => [operation, LinkOperation::Flush],
        _ => [operation; 2],
    }
}

fn check_mode(link: &Link, operation: LinkOperation) -> Result<(), StoreError> {
    use LinkOperation::{Evict, ForcedSync, Sync, Warm};
    let expected = match (operation, link.view.mode) {
        (Sync | ForcedSync | Warm | Evict, Mode::Backup) => "ReadOnly or WriteBack for this operation",
        (_, Mode::ReadOnly) if is_repair(operation) => "Backup or WriteBack for a repair",
        _ => return Ok(()),
    };
    let (name, mode) = (&link.name, link.view.mode.name());
    Err(StoreError::invalid_state(format!(
        "The bucket {name} is linked in the mode {mode}, expected {expected}."
    )))
}

pub(crate) async fn step(
    context: &Rc<Context>,
    bucket: &str,
    operation: LinkOperation,
    prefix: &str,
    token: Option<&str>,
) -> Result<Step, StoreError> {
    let (coordinator, mut link) = (&context.store.coordinator, context.link(bucket).await?);
    check_mode(&link, operation)?;
    let [first, last] = phases(operation);
    let parsed = token.map(|token| Progress::parse(token, link.view.id)).transpose()?;
    // A token must not lend the permission for one operation to another.
    let parsed = parsed.filter(|progress| [first, last].contains(&progress.phase));
    if parsed.is_none() && is_repair(operation) {
        // The uploads for a repair's first page would hide from the others that the remote was empty.
        link.remote().await?;
        Box::pin(check_for_empty_remote(&link)).await?;
        link = context.link(bucket).await?;
    }
    let (mut progress, until) = (
        parsed.unwrap_or_else(|| Progress::new(link.view.id, first)),
        coordinator.after(STEP),
    );
    loop {
        let (differences, mut is_done) = Box::pin(advance(&link, operation, prefix, &mut progress)).await?;
        if is_done && progress.phase != last {
            (progress, is_done) = (next_phase(&link, prefix, progress, last).await?, false);
        }
        if is_done && !progress.refusal.is_empty() {
            return Err(StoreError::invalid_state(in_words(operation, &progress)));
        }
        // An error of the next page would lose the differences.
        if is_done || !differences.is_empty() || coordinator.runtime.now() >= until {
            return Ok(progress.into_step(is_done, differences));
        }
        let same = Some(context.link(bucket).await?).filter(|link| link.view.id == progress.link);
        link = same.ok_or_else(|| not_linked(bucket))?;
    }
}

fn in_words(operation: LinkOperation, Progress { refusal, tally, .. }: &Progress) -> String {
    match operation {
        _ if tally.losses() > 0 => format!("The import is held. {refusal}"),
        LinkOperation::Warm => format!("Some objects cannot be fetched, such as {refusal}"),
        _ => format!("Some objects cannot be imported, such as {refusal}"),
    }
}

async fn next_phase(link: &Link, prefix: &str, ended: Progress, phase: LinkOperation) -> Result<Progress, StoreError> {
    let next = Progress::new(link.view.id, phase);
    let Progress { objects, bytes, .. } = ended;
    if phase == LinkOperation::Flush {
        return Ok(Progress { objects, bytes, ..next });
    }
    // The remote may have been repaired since. Objects that do not fit become readable too.
    forget_damage(link, prefix).await?;
    check_fits(link, prefix, Amount { objects, bytes }).await?;
    let Progress { refusal, tally, .. } = ended;
    let tally = if tally.losses() > 0 { tally } else { Tally::default() };
    Ok(Progress { refusal, tally, ..next })
}

/// Does the next part of a phase. Returns the differences that it has found, and whether it was the last.
async fn advance(
    link: &Link,
    operation: LinkOperation,
    prefix: &str,
    progress: &mut Progress,
) -> Result<(Vec<Difference>, bool), StoreError> {
    let is_done = match progress.phase {
        LinkOperation::Flush => link.flush(progress).await?,
        LinkOperation::Warm => Box::pin(link.warm(prefix, progress)).await?,
        LinkOperation::Evict => return Ok(Box::pin(evict_page(link, prefix, progress)).await?),
        LinkOperation::Unlink { is_forced } => Box::pin(link.unlink(is_forced, progress)).await?,
        LinkOperation::Sync | LinkOperation::ForcedSync => Box::pin(import(link, operation, prefix, progress)).await?,
        LinkOperation::Verify { reads_data, .. } | LinkOperation::ForcedRepair { reads_data } => {
            let purpose = match progress.phase {
                LinkOperation::Verify { repairs: false, .. } => Purpose::Verify,
                LinkOperation::Verify { .. } => Purpose::Repair,
                _ => Purpose::ForcedRepair,
            };
            let remote = link.remote().await?;
            let verifier = Verifier {
                prefix,
                purpose,
                reads_data,
                ..Verifier::of_all(link, &*remote)
            };
            let compared = Box::pin(verifier.advance(progress)).await;
            // An idle link would not notice that for hours.
            if let Some(failure) = compared
                .as_ref()
                .err()
                .filter(|failure| failure.cause == Cause::Denied && link.view.mode.uploads())
            {
                let note = |health: &mut Health| {
                    health.failure.clone_from(&failure.text);
                    // The leader's verification ends the fault.
                    health.running.get_or_insert_default();
                };
                Health::update(link, &note).await?;
            }
            let (differences, is_done) = compared?;
            if is_done {
                note_result(link, prefix.is_empty(), progress.objects, &progress.tally).await?;
            }
            return Ok((differences, is_done));
        }
    };
    Ok((Vec::new(), is_done))
}

async fn import(link: &Link, operation: LinkOperation, prefix: &str, progress: &mut Progress) -> Result<bool, StoreError> {
    let (tally, refusal) = (progress.tally.clone(), progress.refusal.clone());
    let mut import = Import::default();
    (import.after, import.objects, import.bytes) = (progress.after.clone(), progress.objects, progress.bytes);
    let is_forced = operation == LinkOperation::ForcedSync;
    let mut pass = Pass { import, tally, refusal };
    let imported = Importer { link, prefix, is_forced }.advance(&mut pass).await?;
    (progress.after, progress.objects, progress.bytes) = (pass.import.after, pass.import.objects, pass.import.bytes);
    (progress.tally, progress.refusal) = (pass.tally, pass.refusal);
    match &imported {
        Imported::Held(text) => progress.refusal.clone_from(text),
        // Losses remain in the tally only if they are held.
        Imported::Wholly => progress.tally = Tally::default(),
        Imported::Partly => {}
    }
    Ok(imported != Imported::Partly)
}
