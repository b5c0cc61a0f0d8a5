//! Fetches all stubs with a prefix. Fetches that a step leaves running go on at their nodes, and the next step joins them.

use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::{Skipped, Work, name_last};
use crate::link::coordination::job::{Outcome, Task};
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::step::{Progress, STEP};
use crate::metadata::link_mark::{is_stub, lacks_headers};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::Head;
use openlake_remote::Parts;
use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;

/// An object, or a part of one.
struct Piece {
    object: Rc<(Bytes, Head)>,
    /// 0: all of it.
    number: u16,
    /// Why the remote refuses it.
    refusal: Option<String>,
}

/// The parts of a large stub from `first_part` on, but at least its last one. Any other object is one piece.
fn pieces_of(key: Bytes, head: Head, first_part: u16) -> impl Iterator<Item = Piece> {
    let count = Parts::of(head.size).filter(|_| is_stub(&head)).map_or(0, Parts::count);
    let object = Rc::new((key, head));
    (first_part.min(count)..=count).map(move |number| Piece {
        object: object.clone(),
        number,
        refusal: None,
    })
}

impl Link {
    /// Returns whether all objects are stored, or skipped.
    pub async fn warm(&self, prefix: &str, progress: &mut Progress) -> Result<bool, StoreError> {
        let (most, before) = (self.remote().await?.max_requests(), (progress.objects, progress.count));
        self.window.set_most(most);
        // The reason of a held import outranks that of a skipped key.
        let hold = (progress.tally.losses() > 0).then_some(progress.refusal.clone());
        let runtime = &self.coordinator().runtime;
        let warmed = runtime.timeout(STEP, Box::pin(self.warm_all(prefix, most, progress))).await;
        if let Some(hold) = hold {
            progress.refusal = hold;
        }
        match warmed {
            Ok(Ok(())) => Ok(true),
            Ok(Err(failure)) if failure.cause == Cause::Superseded => {
                self.context.back_off(0).await;
                Ok(false)
            }
            // The next step meets the failure again, if it lasts.
            Ok(Err(failure)) if progress.objects == before.0 && progress.count <= before.1 => Err(failure.into()),
            Ok(Err(_)) | Err(_) => Ok(false),
        }
    }

    /// Fetches up to `most` pieces at once, and notes them in their order.
    async fn warm_all(&self, prefix: &str, most: usize, progress: &mut Progress) -> Result<(), Failure> {
        let (begun_version, parts_done) = (progress.version, progress.count as u16);
        // The listing runs ahead of `progress`, and leaves here why it has skipped a key.
        let unknown = RefCell::new(String::new());
        let note_unknown = |progress: &mut Progress| {
            if !unknown.borrow().is_empty() {
                progress.refusal = unknown.take();
            }
        };
        let pages = stream::try_unfold(Some(progress.after.clone()), async |after| match after {
            Some(after) => {
                let (page, skipped) = (self.page(prefix, &after).await?, Skipped::new(self, Work::Fetch));
                skipped.note_unknown(page.unknown);
                name_last(&skipped.finish().await?, &mut unknown.borrow_mut());
                Ok::<_, Failure>(Some((page.rows, page.end)))
            }
            None => Ok(None),
        });
        let objects = pages.map_ok(|rows| stream::iter(rows).map(Ok::<_, Failure>)).try_flatten();
        let objects = objects.map_ok(|(key, head)| self.with_headers(key, head)).try_buffered(most);
        let pieces = objects.map_ok(|(key, head)| {
            let first_part = if head.origin.clock == begun_version { parts_done + 1 } else { 1 };
            stream::iter(pieces_of(key, head, first_part)).map(Ok::<_, Failure>)
        });
        let mut fetched = pin!(pieces.try_flatten().map_ok(|piece| self.fetch_piece(piece)).try_buffered(most));
        while let Some(piece) = fetched.try_next().await? {
            note_unknown(progress);
            self.note_piece(piece, progress).await?;
        }
        note_unknown(progress);
        Ok(())
    }

    async fn note_piece(&self, Piece { object, number, refusal }: Piece, progress: &mut Progress) -> Result<(), Failure> {
        let (key, head) = &*object;
        if let Some(text) = refusal {
            progress.after = String::from_utf8_lossy(key).into_owned();
            progress.refusal = format!("{}: {text}", progress.after);
            progress.partial_bytes = 0;
            return Ok(());
        }
        let was_earlier_part_refused = progress.after.as_bytes() == key;
        if was_earlier_part_refused {
            return Ok(());
        }
        let parts = Parts::of(head.size).filter(|_| number > 0);
        if let Some(parts) = parts.filter(|parts| number < parts.count()) {
            progress.version = head.origin.clock;
            progress.count = number.into();
            progress.partial_bytes = parts.span(number).end;
            return Ok(());
        }
        self.finish_object((key, head), parts.is_some(), progress).await
    }

    /// After its last piece. An object that was fetched in parts is completed first.
    async fn finish_object(&self, (key, head): (&Bytes, &Head), has_parts: bool, progress: &mut Progress) -> Result<(), Failure> {
        let completed = match has_parts {
            true => self.run_joined(key, Task::Complete { stub: head.origin }).await,
            false => Ok(Outcome::Done),
        };
        // Any failure from here on begins the object again, as parts may have been evicted.
        (progress.version, progress.count, progress.partial_bytes) = (0, 0, 0);
        let name = String::from_utf8_lossy(key).into_owned();
        match completed {
            Err(failure) if failure.cause == Cause::Rejected => progress.refusal = format!("{name}: {}", failure.text),
            completed if has_parts && self.current(key).await?.is_some_and(|current| is_stub(&current)) => {
                return Err(completed.err().unwrap_or_else(Failure::superseded));
            }
            _ => {
                progress.objects += 1;
                progress.bytes += head.size;
            }
        }
        // Otherwise what was local already would give way to the rest.
        self.context.node.note_read(self.bucket.id, key, self.coordinator().wall_ms());
        progress.after = name;
        Ok(())
    }

    /// The upload of a large object needs its headers from the start.
    async fn with_headers(&self, key: Bytes, head: Head) -> Result<(Bytes, Head), Failure> {
        if !lacks_headers(&head) || Parts::of(head.size).is_none() {
            return Ok((key, head));
        }
        match self.window.run(1, self.run_joined(&key, Task::Refresh)).await {
            Err(failure) if !matches!(failure.cause, Cause::Rejected | Cause::Unavailable) => return Err(failure),
            // Its fetch reports why.
            refreshed if refreshed.is_err() || self.settings.remote_key(&key).is_err() => return Ok((key, head)),
            _ => {}
        }
        let head = self.current(&key).await?.filter(|head| head.size > 0 && !lacks_headers(head));
        Ok((key, head.ok_or_else(Failure::superseded)?))
    }

    async fn fetch_piece(&self, mut piece: Piece) -> Result<Piece, Failure> {
        let ((key, head), number) = (&*piece.object, piece.number);
        if !is_stub(head) {
            return Ok(piece);
        }
        let (stub, weight) = (head.origin, self.weight_of(head.size));
        match self.window.run(weight, self.run_joined(key, Task::Fetch { stub, number })).await {
            // An earlier step's fetch has ended meanwhile.
            Err(failure) if failure.cause == Cause::Superseded && self.current(key).await?.is_none_or(|head| !is_stub(&head)) => Ok(piece),
            fetched => {
                let skipped = Skipped::new(self, Work::Fetch);
                skipped.sift(key, Some(head), fetched).await?;
                piece.refusal = skipped.finish().await?.pop().map(|fault| fault.text);
                Ok(piece)
            }
        }
    }
}
