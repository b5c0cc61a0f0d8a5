//! A cursor over those blocks of one run that were read.

use crate::index::block::{Block, BlockPosition};
use crate::index::run::{Run, RunError};
use std::rc::Rc;

/// Blocks that were read of a run.
pub(super) struct Part {
    pub run: Rc<Run>,
    /// Rising.
    pub numbers: Vec<usize>,
    pub blocks: Vec<Block>,
}

/// Positioned at an entry, before unread blocks, or past the run.
pub(super) struct PartWalk<'piece> {
    part: &'piece Part,
    /// The current block.
    at: usize,
    block: Option<&'piece Block>,
    position: BlockPosition,
    /// Nothing is known from here on, if the cursor is in no block.
    unread: Option<Vec<u8>>,
}

/// What is at its place.
pub(super) enum Position<'walk> {
    /// A key and its value.
    Entry(&'walk [u8], &'walk [u8]),
    /// From this key on nothing is known.
    Unread(&'walk [u8]),
    End,
}

impl<'piece> PartWalk<'piece> {
    /// A cursor without a position.
    pub fn new(part: &'piece Part) -> PartWalk<'piece> {
        PartWalk {
            part,
            at: 0,
            block: None,
            position: BlockPosition::default(),
            unread: None,
        }
    }
    /// The current position.
    pub fn position(&self) -> Position<'_> {
        match (self.block, &self.unread) {
            (Some(block), _) => Position::Entry(self.position.key(), self.position.value_in(block)),
            (None, Some(key)) => Position::Unread(key),
            (None, None) => Position::End,
        }
    }
    /// The key of that.
    pub fn key(&self) -> Option<&[u8]> {
        match self.block {
            Some(_) => Some(self.position.key()),
            None => self.unread.as_deref(),
        }
    }
    /// Whether it is at an entry.
    pub fn is_at_entry(&self) -> bool {
        self.block.is_some()
    }
    /// Goes to the next entry.
    pub fn advance(&mut self) -> Result<(), RunError> {
        let Some(block) = self.block else { return Ok(()) };
        let number = self.number();
        match block.advance(&mut self.position) {
            Some(true) => Ok(()),
            Some(false) => self.enter(number + 1, &[]),
            None => Err(self.part.run.damaged(number)),
        }
    }
    /// Goes ahead to the first entry at or above `key`.
    pub fn seek(&mut self, key: &[u8]) -> Result<(), RunError> {
        let Part { run, numbers, .. } = self.part;
        let begins_below = |number: usize| run.fence(number).is_some_and(|fence| fence <= key);
        if self.block.is_some() {
            // Mostly it is not far.
            self.at += numbers.iter().skip(self.at + 1).take_while(|number| begins_below(**number)).count();
            let number = self.number();
            if numbers.get(self.at + 1) == Some(&(number + 1)) || !begins_below(number + 1) {
                return self.enter(number, key);
            }
        }
        if run.ends_before(key) {
            (self.block, self.unread) = (None, None);
            return Ok(());
        }
        self.enter(run.block_from(key), key)
    }
    fn number(&self) -> usize {
        self.part.numbers.get(self.at).copied().unwrap_or_default()
    }
    /// Moves to the first entry at or above `key` from a block on.
    fn enter(&mut self, first: usize, key: &[u8]) -> Result<(), RunError> {
        let Part { run, numbers, blocks } = self.part;
        (self.block, self.unread) = (None, None);
        for number in first.. {
            let Some(fence) = run.fence(number) else { break };
            self.at += numbers.iter().skip(self.at).take_while(|read| **read < number).count();
            let Some(block) = blocks.get(self.at).filter(|_| self.number() == number) else {
                self.unread = Some(fence.max(key).to_vec());
                break;
            };
            if block.seek(key, &mut self.position).ok_or_else(|| run.damaged(number))? {
                self.block = Some(block);
                break;
            }
        }
        Ok(())
    }
}
