//! Merges the pages that several drives of one erasure set return for a key range.

use crate::error::StoreError;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::set::slot_order::quorum_order;
use bytes::Bytes;
use futures_util::future::{Either, LocalBoxFuture, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openlake_drive::{Answer, Covers, KeyState, Request, RowView, ScanRows, Shows};
use openlake_peer::CallError;
use std::collections::VecDeque;
use std::iter::Peekable;
use std::pin::pin;
use std::rc::Rc;

/// One drive's page.
pub struct Page {
    pub slot: u8,
    pub rows: ScanRows,
    covers: Covers,
}

/// A drive's row for a key. `None`: it has none.
pub type DriveRow<'page> = (u8, Option<RowView<'page>>);

/// The rows of several drives' pages, key by key in order.
pub struct MergedRows<'pages, Rows: Iterator<Item = RowView<'pages>>> {
    pages: Vec<(u8, Peekable<Rows>)>,
}

/// The rows of all pages.
pub fn merged(pages: &[Page]) -> MergedRows<'_, impl Iterator<Item = RowView<'_>>> {
    MergedRows {
        pages: pages.iter().map(|page| (page.slot, page.rows.iter().peekable())).collect(),
    }
}

impl<'pages, Rows: Iterator<Item = RowView<'pages>>> MergedRows<'pages, Rows> {
    /// The smallest name left. Puts each drive's row into `answers`, in the order of the pages.
    pub fn next(&mut self, answers: &mut Vec<DriveRow<'pages>>) -> Option<&'pages [u8]> {
        let names = self.pages.iter_mut().filter_map(|(_, rows)| rows.peek().map(|row| row.name));
        let name = names.min()?;
        answers.clear();
        for (slot, rows) in &mut self.pages {
            answers.push((*slot, rows.next_if(|row| row.name == name)));
        }
        Some(name)
    }
}

/// The same, copied out of the pages.
pub fn to_states(answers: &[DriveRow<'_>]) -> Vec<(u8, KeyState)> {
    let state = |row: &RowView<'_>| row.state.to_state(Bytes::copy_from_slice);
    answers
        .iter()
        .map(|(slot, row)| (*slot, row.as_ref().map(state).unwrap_or_default()))
        .collect()
}

type Reply = LocalBoxFuture<'static, (u8, Result<Answer, CallError>)>;

/// Asks for all that a drive knows of the keys with a prefix, from a name on.
pub fn scan(operation: &Operation, prefix: &Bytes, from: Bytes, limit: usize) -> Request {
    Request::Scan {
        bucket: operation.key.bucket,
        space: operation.key.space,
        prefix: prefix.clone(),
        from,
        limit: u32::try_from(limit).unwrap_or(u32::MAX).max(1),
    }
}

/// Asks for what a list shows of them.
pub fn shown(operation: &Operation, prefix: &Bytes, (delimiter, shows): (&Bytes, Shows), from: Bytes, limit: usize) -> Request {
    Request::List {
        bucket: operation.key.bucket,
        space: operation.key.space,
        prefix: prefix.clone(),
        delimiter: delimiter.clone(),
        from,
        limit: u32::try_from(limit).unwrap_or(u32::MAX).max(1),
        shows,
    }
}

/// Asks one drive.
pub fn ask(operation: &Rc<Operation>, slot: u8, request: Request) -> Reply {
    let call = operation.call(slot, request);
    async move { (slot, call.await) }.boxed_local()
}

/// Pages of M drives that are not backfilling.
pub async fn clean_pages(operation: &Rc<Operation>, request: &Request) -> Result<Vec<Page>, StoreError> {
    let needed = operation.quorum.read();
    let mut slots: VecDeque<u8> = quorum_order(operation).into_iter().collect();
    let mut pending: FuturesUnordered<Reply> = FuturesUnordered::new();
    let mut pages: Vec<Page> = Vec::with_capacity(needed);
    for slot in slots.drain(..needed.min(slots.len())) {
        pending.push(ask(operation, slot, request.clone()));
    }
    while pages.len() < needed {
        let reply = {
            let alarm = pin!(
                operation
                    .coordinator
                    .runtime
                    .sleep(operation.hedge_delay().min(operation.deadline.remaining()))
            );
            match select(pending.next(), alarm).await {
                Either::Left((reply, _)) => reply,
                Either::Right(_) => None,
            }
        };
        if let Some((
            slot,
            Ok(Answer::Page {
                rows,
                covers,
                backfilling: false,
            }),
        )) = reply
        {
            pages.push(Page { slot, rows, covers });
            continue;
        }
        match slots.pop_front() {
            Some(slot) => pending.push(ask(operation, slot, request.clone())),
            None if pending.is_empty() || operation.deadline.remaining().is_zero() => {
                let (had, slots) = (pages.len(), operation.quorum.slots());
                return Err(operation.unavailable(&format!(
                    "list: {had} of {slots} drives returned a page, {needed} needed that are not backfilling"
                )));
            }
            None => {}
        }
    }
    Ok(pages)
}

/// Pages of at least `needed` drives, of which M are not backfilling, and the slots that are. It waits briefly for the other drives.
pub async fn all_pages(operation: &Rc<Operation>, request: &Request, needed: usize) -> Result<(Vec<Page>, SlotMask), StoreError> {
    let mut pending: FuturesUnordered<Reply> = operation.slots().map(|slot| ask(operation, slot, request.clone())).collect();
    let (mut pages, mut incomplete) = (Vec::new(), 0);
    let (runtime, read) = (&operation.coordinator.runtime, operation.quorum.read());
    loop {
        let (had, clean) = (pages.len(), pages.len() - count(incomplete));
        let has_enough = had >= needed && clean >= read;
        let reply = match has_enough {
            true => runtime.timeout(operation.hedge_delay(), pending.next()).await.ok().flatten(),
            false => pending.next().await,
        };
        match reply {
            Some((slot, Ok(Answer::Page { rows, covers, backfilling }))) => {
                incomplete |= if backfilling { bit(slot) } else { 0 };
                pages.push(Page { slot, rows, covers });
            }
            Some(_) => {}
            None if has_enough => return Ok((pages, incomplete)),
            None => {
                return Err(operation.unavailable(&format!(
                    "list: {had} drives returned a page, {needed} needed; {clean} are not backfilling, {read} needed"
                )));
            }
        }
    }
}

/// Up to which name all pages know all that there is; `None`: to the end.
pub fn common_cover(operation: &Rc<Operation>, pages: &[Page], from: &Bytes) -> Result<Option<Bytes>, StoreError> {
    let covers = pages.iter().filter_map(|page| match &page.covers {
        Covers::End => None,
        Covers::UpTo(name) => Some(name),
    });
    let cover = covers.min();
    if cover.is_some_and(|cover| cover < from) {
        return Err(operation.unavailable("list: a drive returned a page that ends before the requested range"));
    }
    Ok(cover.cloned())
}
