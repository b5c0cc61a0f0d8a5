//! Reads the keys of a set in order, and chooses the next range to move.

use crate::error::StoreError;
use crate::list::drive_pages::{Page, all_pages, clean_pages, common_cover, merged, scan, to_states};
use crate::protocol::evaluate::{Finding, evaluate};
use crate::rebalance::mover::Mover;
use crate::rebalance::running_move::RunningMove;
use crate::set::operation::Operation;
use crate::set::slot_mask::bit;
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::try_join_all;
use futures_util::stream::FuturesUnordered;
use openlake_drive::{Answer, Head, Key, KeyState, LOCAL_BUCKET, Position, Request, Space};
use std::rc::Rc;

pub(super) const SPACES: [Space; 4] = [Space::Object, Space::Upload, Space::Part, Space::Version];

/// A range may have this many rows for each leaving key that it may have. A bucket counts as that many rows.
const ROWS_PER_KEY: usize = 16;
const MAX_BYTES: u64 = 1 << 30;
/// A seal covers at most one in this many keys of its set, so that it delays few requests.
const SEALED_SHARE: u64 = 256;
/// In small sets, that share would make every key cost two writes of the record.
const FEWEST_KEYS: usize = 4;
pub(super) const PAGE_ROWS: usize = 512;

/// Whole families, from a cursor to a later position.
pub(super) struct Range {
    pub start: Position,
    pub end: Position,
    /// The rows that it had when it was chosen, and those among them that leave.
    pub rows: usize,
    pub keys: usize,
}

/// Consecutive keys of one space, as at least M drives show them.
pub(super) struct KeyPage {
    pub rows: Vec<(Key, Finding)>,
    /// The last name that it covers. `None`: all that follow.
    pub cover: Option<Bytes>,
}

/// Reads a page from the operation's key on.
pub(super) async fn read_page(operation: &Rc<Operation>, limit: usize) -> Result<KeyPage, StoreError> {
    let request = scan(operation, &Bytes::new(), operation.key.name.clone(), limit);
    let pages = clean_pages(operation, &request).await?;
    evaluate_pages(operation, &pages, |states| evaluate(operation.quorum, &states))
}

/// The same in a target. A version that too few drives hold for a handoff is shown as absent.
pub(super) async fn read_target_page(operation: &Rc<Operation>, limit: usize) -> Result<KeyPage, StoreError> {
    let (request, needed) = (
        scan(operation, &Bytes::new(), operation.key.name.clone(), limit),
        operation.quorum.handoff(),
    );
    let (pages, backfilling) = all_pages(operation, &request, needed).await?;
    evaluate_pages(operation, &pages, |states| {
        // A backfilling drive counts as a holder, but what it lacks proves nothing.
        let (clean, others): (Vec<_>, Vec<_>) = states.into_iter().partition(|(slot, _)| backfilling & bit(*slot) == 0);
        let finding = evaluate(operation.quorum, &clean);
        let is_found = |head: &Head| finding.found().is_some_and(|found| is_same_version(head, &found.head));
        let holders = clean
            .iter()
            .chain(&others)
            .filter(|(_, state)| state.records.iter().any(is_found))
            .count();
        if holders >= needed { finding } else { Finding::Absent }
    })
}

pub(super) fn is_same_version(one: &Head, other: &Head) -> bool {
    (one.origin, one.write_id) == (other.origin, other.write_id)
}

fn evaluate_pages(operation: &Rc<Operation>, pages: &[Page], find: impl Fn(Vec<(u8, KeyState)>) -> Finding) -> Result<KeyPage, StoreError> {
    let Key { bucket, space, name: from } = &operation.key;
    let cover = common_cover(operation, pages, from)?;
    let (mut names, mut answers, mut rows) = (merged(pages), Vec::new(), Vec::new());
    while let Some(name) = names.next(&mut answers) {
        if cover.as_ref().is_some_and(|cover| name > &cover[..]) {
            break;
        }
        let key = Key::new(*bucket, *space, Bytes::copy_from_slice(name));
        rows.push((key, find(to_states(&answers))));
    }
    Ok(KeyPage { rows, cover })
}

/// The first bucket after the operation's in which the set has keys.
pub(super) async fn next_bucket(operation: &Rc<Operation>) -> Result<Option<u64>, StoreError> {
    // A backfilling drive may lack a whole bucket, but only pages report backfilling. A drive may be replaced or finish at any time.
    let is_whole = |slot: u8| async move {
        let answer = operation.ask(slot, &scan(operation, &Bytes::new(), Bytes::new(), 1)).await;
        matches!(answer, Ok(Answer::Page { backfilling: false, .. })).then_some(())
    };
    let ask = |slot: u8| async move {
        is_whole(slot).await?;
        let after = Some((operation.key.bucket, Space::Version));
        let Ok(Answer::Space(space)) = operation.ask(slot, &Request::NextSpace { after }).await else {
            return None;
        };
        is_whole(slot).await?;
        Some(space.map(|(bucket, _)| bucket).filter(|bucket| *bucket < LOCAL_BUCKET))
    };
    let mut pending: FuturesUnordered<_> = operation.slots().map(ask).collect();
    let (mut found, needed) = (Vec::new(), operation.quorum.read());
    while found.len() < needed {
        let Some(answer) = pending.next().await else {
            let had = found.len();
            return Err(operation.unavailable(&format!(
                "{had} drives named their next bucket, {needed} needed that are not backfilling"
            )));
        };
        found.extend(answer);
    }
    Ok(found.into_iter().flatten().min())
}

/// The payload size of the version that a row shows.
pub(super) fn size_of(finding: &Finding) -> u64 {
    finding.found().map_or(0, |found| found.head.payload_size)
}

impl Mover {
    /// The range that begins at `start` and has about `most_keys` leaving keys. It has at least one family or bucket.
    pub async fn next_range(&self, running: &RunningMove, start: Position, most_keys: usize) -> Result<Range, StoreError> {
        let share = usize::try_from(self.drive.status().keys / SEALED_SHARE).unwrap_or(usize::MAX);
        let most_keys = most_keys.min(share.max(FEWEST_KEYS));
        let most_rows = most_keys * ROWS_PER_KEY;
        let (mut end, mut rows, mut keys, mut bytes) = (start.clone(), 0, 0, 0);
        'choosing: while end != Position::END && rows < most_rows {
            let at = |space: Space| self.operation(&running.layout, running.source, Key::new(end.bucket, space, end.name.clone()));
            let operations = SPACES.into_iter().map(at).collect::<Result<Vec<_>, _>>()?;
            let limit = (most_rows - rows).min(PAGE_ROWS);
            let pages = try_join_all(operations.iter().map(|operation| read_page(operation, limit))).await?;
            self.pace.note_own(SPACES.len() as u64);
            let cover = pages.iter().filter_map(|page| page.cover.clone()).min();
            let mut found: Vec<(Key, Finding)> = pages.into_iter().flat_map(|page| page.rows).collect();
            found.retain(|(key, _)| cover.as_ref().is_none_or(|cover| key.name <= *cover));
            found.sort_unstable_by(|(one, _), (other, _)| one.name.cmp(&other.name));
            for (key, finding) in &found {
                rows += 1;
                if running.target_of(key).is_some() {
                    (keys, bytes) = (keys + 1, bytes + size_of(finding));
                }
                if keys >= most_keys || rows >= most_rows || bytes >= MAX_BYTES {
                    end = Position::after_family(key);
                    break 'choosing;
                }
            }
            rows += ROWS_PER_KEY;
            end = match cover {
                Some(name) => Position::after_family(&Key::new(end.bucket, Space::Object, name)),
                None => {
                    let bucket = next_bucket(&at(Space::Object)?).await?;
                    bucket.map_or(Position::END, |bucket| Position { bucket, ..Position::START })
                }
            };
        }
        Ok(Range { start, end, rows, keys })
    }
}

impl Range {
    /// The smallest `most_keys` that admits it.
    pub fn size(&self) -> usize {
        self.keys.max(self.rows / ROWS_PER_KEY).max(1)
    }
}
