//! Anti-entropy: compares a drive with the others of its set, range by range, by digests of keys and their newest committed versions. Finds
//! what hints missed. Keys of ranges that differ are healed one by one.

use crate::heal::error::HealError;
use crate::heal::healer::Healer;
use crate::heal::walk::{key_range, next_space};
use crate::list::set_cursor::after;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::{Answer, Ballot, Key, Request, Space};

/// One walk over everything.
pub(super) async fn compare(healer: &Healer) -> Result<(), HealError> {
    healer.context.report(|status| status.shards_least = 0);
    healer.review_unrecoverable(true).await?;
    let mut last = None;
    let mut stuck = None;
    while let Some(space) = next_of_all(healer, last).await? {
        let mut from = Some(Bytes::new());
        while let Some(start) = from {
            let (rows, to) = healer.context.pace.step(healer.context.page(space, &start)).await?;
            for row in rows {
                for head in &row.state.records {
                    healer.note_if_marked(head, || Key::new(space.0, space.1, row.name.clone()));
                }
            }
            if healer.context.pace.step(differs(healer, space, &start, to.as_ref())).await? {
                healer.context.report(|status| status.scrub_differences += 1);
                stuck = stuck.or(heal_range(healer, space, start, to.as_ref()).await?);
            }
            healer.heal_waiting().await;
            from = to.map(|name| after(&name));
        }
        last = Some(space);
    }
    if let Some(reason) = stuck {
        return Err(reason);
    }
    healer.context.report(|status| status.scrub_passes += 1);
    Ok(())
}

/// The next space in which this drive or another one has keys.
async fn next_of_all(healer: &Healer, last: Option<(u64, Space)>) -> Result<Option<(u64, Space)>, HealError> {
    let own = healer.context.space_after(last).await?;
    let others = next_space(&healer.context, last).await?;
    Ok(own.into_iter().chain(others).min())
}

/// Whether another drive has a different digest of a range, or too few drives answer.
async fn differs(healer: &Healer, (bucket, space): (u64, Space), from: &Bytes, to: Option<&Bytes>) -> Result<bool, HealError> {
    let operation = healer.context.set_operation()?;
    let request = Request::Digest {
        bucket,
        space,
        from: from.clone(),
        to: to.cloned(),
    };
    let own = healer.context.drive.handle(request.clone()).await;
    let calls = healer
        .context
        .others(operation.quorum)
        .map(|slot| operation.call(slot, request.clone()));
    let answers: Vec<Answer> = join_all(calls).await.into_iter().flatten().collect();
    let digests = answers.iter().filter(|answer| matches!(answer, Answer::Digest { .. }));
    let (told, differing) = digests.fold((0, 0), |(told, differing), digest| {
        (told + 1, differing + usize::from(*digest != own))
    });
    Ok(differing > 0 || told < operation.quorum.read())
}

/// Heals the keys between two names.
async fn heal_range(healer: &Healer, space: (u64, Space), from: Bytes, to: Option<&Bytes>) -> Result<Option<HealError>, HealError> {
    let mut stuck = None;
    let unrecoverable = healer.context.drive.unrecoverable();
    let mut from = Some(from);
    while let Some(start) = from.filter(|start| to.is_none_or(|to| start <= to)) {
        let drive_min_ballot = healer.context.drive.min_ballot();
        let mut key_range = key_range(&healer.context, space, &start, Ballot::ZERO).await?;
        key_range.keys.retain(|name, _| to.is_none_or(|to| name <= to));
        unrecoverable
            .iter()
            .filter(|(key, _)| (key.bucket, key.space) == space)
            .for_each(|(key, _)| drop(key_range.keys.remove(&key.name)));
        from = key_range.next();
        let failed = healer.heal_keys(key_range, drive_min_ballot).await?;
        let waiting = healer.set_apart(failed, Ballot::ZERO).await;
        stuck = stuck.or(waiting.into_iter().next().map(|(_, reason)| reason));
    }
    Ok(stuck)
}
