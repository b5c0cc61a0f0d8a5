//! A piece of a range of keys as the runs have it: its blocks are read at once, then walked through without waiting.
//!
//! The walk may jump, and a piece may lack blocks that it was expected to jump over. So it reaches as far as the walk comes: to the first
//! key that may be in a block that was not read.

use crate::device::io::DriveIo;
use crate::index::part_walk::{Part, PartWalk, Position};
use crate::index::piece_plan::{Wanted, plan_piece};
use crate::index::run::{Run, RunError};
use std::rc::Rc;

/// Blocks of several runs.
pub(crate) struct Piece {
    /// Newest run first.
    parts: Vec<Part>,
    /// Rows in them, about.
    pub rows: usize,
}

/// The position of a walk.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next<'walk> {
    /// At a key and its value, the newest run's; an empty one means that the key was removed.
    Row(&'walk [u8], &'walk [u8]),
    /// What the runs have from this key on was not read.
    Unread(&'walk [u8]),
    /// Behind all.
    End,
}

impl Piece {
    /// Reads what is wanted, but not more than some hundred KiB. `runs`: newest first.
    pub async fn read(runs: &[Rc<Run>], io: &DriveIo, wanted: &Wanted<'_>) -> Result<Piece, RunError> {
        let plan = plan_piece(runs, wanted);
        let reads = runs.iter().zip(plan.blocks).map(|(run, numbers)| async move {
            let blocks = run.read_chosen(io, &numbers).await?;
            Ok::<Part, RunError>(Part {
                run: run.clone(),
                numbers,
                blocks,
            })
        });
        Ok(Piece {
            parts: futures_util::future::try_join_all(reads).await?,
            rows: plan.rows,
        })
    }
    /// A walk that starts at the first key at or above `from`, and ends before `to`.
    pub fn walk<'piece>(&'piece self, from: &[u8], to: &'piece [u8]) -> Result<PieceWalk<'piece>, RunError> {
        let mut walk = PieceWalk {
            walks: self.parts.iter().map(PartWalk::new).collect(),
            order: Vec::with_capacity(self.parts.len()),
            to,
        };
        for number in 0..walk.walks.len() {
            walk.seek(number, from)?;
        }
        Ok(walk)
    }
}

/// The way through a piece in the order of keys.
pub(crate) struct PieceWalk<'piece> {
    /// Newest run first.
    walks: Vec<PartWalk<'piece>>,
    /// Walks that are not at their end: by key, what is unread first, then the newest run; the next one last.
    order: Vec<usize>,
    to: &'piece [u8],
}

impl PieceWalk<'_> {
    /// The current position.
    pub fn next(&self) -> Next<'_> {
        let first = self.order.last().and_then(|first| self.walks.get(*first));
        match first.map(PartWalk::position) {
            Some(Position::Entry(key, value)) if key < self.to => Next::Row(key, value),
            Some(Position::Unread(key)) if key < self.to => Next::Unread(key),
            _ => Next::End,
        }
    }
    /// Goes to the next key, if it is at one.
    pub fn advance(&mut self) -> Result<(), RunError> {
        let Some(first) = self.order.pop() else { return Ok(()) };
        // Older values of the same key go with it.
        while let Some(next) = self.order.pop_if(|next| key_of(&self.walks, *next) == key_of(&self.walks, first)) {
            self.step(next)?;
        }
        self.step(first)
    }
    /// Goes to the first key at or above `key`, if that is ahead.
    pub fn skip_to(&mut self, key: &[u8]) -> Result<(), RunError> {
        while let Some(walk) = self.order.pop_if(|walk| key_of(&self.walks, *walk) < Some(key)) {
            self.seek(walk, key)?;
        }
        Ok(())
    }
    fn step(&mut self, walk: usize) -> Result<(), RunError> {
        self.walks.get_mut(walk).map_or(Ok(()), PartWalk::advance)?;
        self.place(walk);
        Ok(())
    }
    fn seek(&mut self, walk: usize, key: &[u8]) -> Result<(), RunError> {
        self.walks.get_mut(walk).map_or(Ok(()), |walk| walk.seek(key))?;
        self.place(walk);
        Ok(())
    }
    fn place(&mut self, walk: usize) {
        let rank = |walk: usize| {
            self.walks
                .get(walk)
                .and_then(|found| Some((found.key()?, found.is_at_entry(), walk)))
        };
        let Some(own) = rank(walk) else { return };
        // Mostly it stays the next one.
        let at = match self.order.last() {
            Some(last) if rank(*last) < Some(own) => self.order.partition_point(|other| rank(*other) > Some(own)),
            _ => self.order.len(),
        };
        self.order.insert(at, walk);
    }
}

fn key_of<'walks>(walks: &'walks [PartWalk<'_>], walk: usize) -> Option<&'walks [u8]> {
    walks.get(walk).and_then(PartWalk::key)
}
