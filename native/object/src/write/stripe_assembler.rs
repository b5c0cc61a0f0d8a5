//! Assembles the pieces of a body, which have any length, into the data blocks of stripes.
//!
//! As long as pieces consist of whole blocks, they are not copied. Others are copied into aligned memory, which drives write without another
//! copy.

use bytes::Bytes;
use openlake_io::AlignedBuffer;

/// The bytes of a body that do not fill a stripe yet.
pub(crate) struct StripeAssembler {
    block_bytes: usize,
    data_blocks: usize,
    blocks: Vec<Bytes>,
    /// The start of the next block.
    partial: Option<AlignedBuffer>,
    /// A piece ended within a block. A slice of such a piece would keep more memory alive than the budget counts.
    copies: bool,
}

impl StripeAssembler {
    pub fn new(block_bytes: usize, data_blocks: usize) -> StripeAssembler {
        StripeAssembler {
            block_bytes,
            data_blocks,
            blocks: Vec::new(),
            partial: None,
            copies: false,
        }
    }

    /// Consumes `piece` until a stripe is full, and returns its blocks. `None`: all of the piece was consumed before.
    pub fn next_stripe(&mut self, piece: &mut Bytes) -> Option<Vec<Bytes>> {
        while self.blocks.len() < self.data_blocks {
            let block = self.next_block(piece)?;
            self.blocks.push(block);
        }
        Some(std::mem::take(&mut self.blocks))
    }

    fn next_block(&mut self, piece: &mut Bytes) -> Option<Bytes> {
        if piece.is_empty() {
            return None;
        }
        let block_bytes = self.block_bytes;
        self.copies |= piece.len() < block_bytes;
        if !self.copies {
            return Some(piece.split_to(block_bytes));
        }
        let partial = self.partial.get_or_insert_with(|| AlignedBuffer::with_stale_capacity(block_bytes));
        partial.append(&piece.split_to(piece.len().min(block_bytes - partial.len())));
        self.partial
            .take_if(|partial| partial.len() == block_bytes)
            .map(AlignedBuffer::freeze)
    }

    /// Whether all pieces were whole blocks, and the last one has ended a stripe. Nothing of the next stripe is in memory then.
    pub fn is_aligned(&self) -> bool {
        !self.copies && self.blocks.is_empty()
    }

    /// The last, short stripe of the body in one piece, because its blocks have another length.
    pub fn finish(mut self) -> Bytes {
        self.blocks.extend(self.partial.map(AlignedBuffer::freeze));
        if self.blocks.len() <= 1 {
            return self.blocks.pop().unwrap_or_default();
        }
        let mut stripe = AlignedBuffer::with_stale_capacity(self.blocks.iter().map(Bytes::len).sum());
        for block in &self.blocks {
            stripe.append(block);
        }
        stripe.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const BLOCK_BYTES: usize = 4096;

    proptest! {
        #[test]
        fn pieces_of_any_length_become_whole_stripes(lengths in prop::collection::vec(0..20_000usize, 0..12), data_blocks in 1..5usize) {
            let body: Bytes = (0..lengths.iter().sum()).map(|at: usize| (at % 251) as u8).collect();
            let (mut assembler, mut rest, mut seen) = (StripeAssembler::new(BLOCK_BYTES, data_blocks), body.clone(), Vec::new());
            for length in lengths {
                let mut piece = rest.split_to(length);
                while let Some(blocks) = assembler.next_stripe(&mut piece) {
                    prop_assert_eq!(blocks.iter().map(Bytes::len).collect::<Vec<_>>(), vec![BLOCK_BYTES; data_blocks]);
                    seen.extend(blocks);
                }
                prop_assert!(piece.is_empty());
            }
            let last = assembler.finish();
            prop_assert_eq!(last.len(), body.len() % (BLOCK_BYTES * data_blocks));
            seen.push(last);
            prop_assert!(seen.concat() == body);
        }
    }

    #[test]
    fn unaligned_pieces_are_not_kept() {
        let mut assembler = StripeAssembler::new(BLOCK_BYTES, 4);
        assembler.next_stripe(&mut Bytes::from(vec![1; 100]));
        let piece = Bytes::from(vec![2; 2 * BLOCK_BYTES]);
        assert_eq!(assembler.next_stripe(&mut piece.clone()), None);
        assert!(piece.is_unique());
    }

    #[test]
    fn a_wide_stripe_shares_the_memory_of_shorter_pieces() {
        let pieces = [1, 2].map(|byte| Bytes::from(vec![byte; 2 * BLOCK_BYTES]));
        let mut assembler = StripeAssembler::new(BLOCK_BYTES, 4);
        assert_eq!(assembler.next_stripe(&mut pieces[0].clone()), None);
        let blocks = assembler.next_stripe(&mut pieces[1].clone()).expect("a full stripe");
        assert_eq!(
            [blocks[0].as_ptr(), blocks[2].as_ptr()],
            pieces.each_ref().map(|piece| piece.as_ptr())
        );
    }
}
