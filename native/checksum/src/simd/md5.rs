//! The compression function of MD5, for any number of messages (RFC 1321 section 3.4).
//!
//! Each step needs the result `b` of the previous one, so the speed depends on the number of instructions between one `b` and the next.
//! Everything that does not depend on `b` is computed first. That leaves 4 instructions with ternary logic, and 4.5 on average in scalar
//! code. [`Word::pinned`] keeps the compiler from reassociating the sums into a longer chain.

use super::words::{BLOCK_BYTES, BLOCK_WORDS, Blocks, Word, Words, block_of};
use std::hint::black_box;

/// The integer part of 2^32 |sin(i)|, for i from 1 on.
#[rustfmt::skip]
const SINES: [u32; 64] = [
    0xd76a_a478, 0xe8c7_b756, 0x2420_70db, 0xc1bd_ceee, 0xf57c_0faf, 0x4787_c62a, 0xa830_4613, 0xfd46_9501,
    0x6980_98d8, 0x8b44_f7af, 0xffff_5bb1, 0x895c_d7be, 0x6b90_1122, 0xfd98_7193, 0xa679_438e, 0x49b4_0821,
    0xf61e_2562, 0xc040_b340, 0x265e_5a51, 0xe9b6_c7aa, 0xd62f_105d, 0x0244_1453, 0xd8a1_e681, 0xe7d3_fbc8,
    0x21e1_cde6, 0xc337_07d6, 0xf4d5_0d87, 0x455a_14ed, 0xa9e3_e905, 0xfcef_a3f8, 0x676f_02d9, 0x8d2a_4c8a,
    0xfffa_3942, 0x8771_f681, 0x6d9d_6122, 0xfde5_380c, 0xa4be_ea44, 0x4bde_cfa9, 0xf6bb_4b60, 0xbebf_bc70,
    0x289b_7ec6, 0xeaa1_27fa, 0xd4ef_3085, 0x0488_1d05, 0xd9d4_d039, 0xe6db_99e5, 0x1fa2_7cf8, 0xc4ac_5665,
    0xf429_2244, 0x432a_ff97, 0xab94_23a7, 0xfc93_a039, 0x655b_59c3, 0x8f0c_cc92, 0xffef_f47d, 0x8584_5dd1,
    0x6fa8_7e4f, 0xfe2c_e6e0, 0xa301_4314, 0x4e08_11a1, 0xf753_7e82, 0xbd3a_f235, 0x2ad7_d2bb, 0xeb86_d391,
];
/// Rotations of the steps of each round.
const ROTATIONS: [[i32; 4]; 4] = [[7, 12, 17, 22], [5, 9, 14, 20], [4, 11, 16, 23], [6, 10, 15, 21]];

/// The word of the block that a step uses.
const fn word_of(step: usize) -> usize {
    const START_AND_STRIDE: [(usize, usize); 4] = [(0, 1), (1, 5), (5, 3), (0, 7)];
    let (start, stride) = START_AND_STRIDE[step / 16];
    (start + step % 16 * stride) % 16
}

/// The states of a message, and its next blocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lane<'a> {
    pub md5: [u32; 4],
    /// `None` if it is not wanted.
    pub sha256: Option<[u32; 8]>,
    pub blocks: Blocks<'a>,
}

/// A scalar or vector register with one word of each of its messages.
pub(super) trait Register: Word {
    /// Loads a word for each lane.
    ///
    /// # Safety
    /// The CPU must have the type's instructions.
    unsafe fn from_lanes(words: &[u32; 16]) -> Self;
    fn to_lanes(self, words: &mut [u32; 16]);
    /// Loads block `index` of two messages, or of one for every lane: word w into register w.
    ///
    /// # Safety
    /// The CPU must have the type's instructions.
    unsafe fn load_block<const LANES: usize>(messages: &[Blocks<'_>; LANES], index: usize) -> [Self; BLOCK_WORDS];
}

impl Register for u32 {
    #[inline(always)]
    unsafe fn from_lanes(words: &[u32; 16]) -> u32 {
        words[0]
    }
    #[inline(always)]
    fn to_lanes(self, words: &mut [u32; 16]) {
        words[0] = self;
    }
    #[inline(always)]
    unsafe fn load_block<const LANES: usize>(messages: &[Blocks<'_>; LANES], index: usize) -> [u32; BLOCK_WORDS] {
        std::array::from_fn(|word| word_in(&messages[0][index], word))
    }
}

impl<W: Words> Register for W {
    #[inline(always)]
    unsafe fn from_lanes(words: &[u32; 16]) -> W {
        // SAFETY: no register has more than 16 lanes, and the caller promises the instructions.
        unsafe { W::load(words) }
    }
    #[inline(always)]
    fn to_lanes(self, words: &mut [u32; 16]) {
        self.store(words);
    }
    #[inline(always)]
    unsafe fn load_block<const LANES: usize>(messages: &[Blocks<'_>; LANES], index: usize) -> [W; BLOCK_WORDS] {
        // SAFETY: as the caller promises.
        unsafe {
            if LANES != 2 {
                return block_of(messages, index);
            }
            // Two messages need half the shuffles of a full transposition, which compete with the steps for execution ports.
            let mut words = [W::of_messages(messages, index, 0, 0); BLOCK_WORDS];
            for (quarter, words) in words.as_chunks_mut::<4>().0.iter_mut().enumerate() {
                let one = W::of_messages(messages, index, quarter, 0);
                let other = W::of_messages(messages, index, quarter, 1);
                let (low, high) = (one.low_words(other), one.high_words(other));
                *words = [low, low.high_pairs(low), high, high.high_pairs(high)];
            }
            words
        }
    }
}

#[inline(always)]
fn word_in(block: &[u8; BLOCK_BYTES], word: usize) -> u32 {
    u32::from_le_bytes(block.as_chunks().0[word])
}

/// One step: a = b + rotl(a + f(b, c, d) + word + sine). `step` must be a constant.
#[inline(always)]
fn step<W: Word, const TERNARY: bool>(state: &mut [W; 4], word: W, step: usize) {
    let [a, b, c, d] = *state;
    let early = a.add(word).add(a.all(SINES[step])).pinned();
    let not_d = d.xor(d.all(u32::MAX));
    let selects = TERNARY || W::HAS_BIT_SELECT;
    let sum = match step / 16 {
        0 if selects => early.add(b.choose(c, d)),
        0 => early.add(c.xor(d).pinned().and(b).xor(d)),
        1 if selects => early.add(d.choose(b, c)),
        // The halves of G have no bit in common, so they can be added separately. Pinned, `d` is copied instead of `b`.
        1 => early.add(not_d.and(c)).pinned().add(d.pinned().and(b)),
        2 if TERNARY => early.add(b.parity(c, d)),
        2 => early.add(c.xor(d).pinned().xor(b)),
        _ => early.add(b.or_not_xor(c, d)),
    };
    // Each word takes the role of the next one.
    *state = [d, sum.rotate_left(ROTATIONS[step / 16][step % 4]).add(b), b, c];
}

/// MD5 of `CHAINS * LANES` messages. Each chain has its own registers with `LANES` messages, and the steps of the chains alternate.
/// `TERNARY`: any function of three words is one instruction.
pub(super) struct Chains<'a, W, const LANES: usize, const CHAINS: usize, const TERNARY: bool> {
    messages: [[Blocks<'a>; LANES]; CHAINS],
    states: [[W; 4]; CHAINS],
    /// The states before the current block.
    before: [[W; 4]; CHAINS],
    /// The current block of chains with one message, which is read in place.
    blocks: [&'a [u8; BLOCK_BYTES]; CHAINS],
    /// The current block of chains with several messages.
    words: [[W; BLOCK_WORDS]; CHAINS],
}

impl<'a, W: Register, const LANES: usize, const CHAINS: usize, const TERNARY: bool> Chains<'a, W, LANES, CHAINS, TERNARY> {
    /// Takes the states of `lanes`, which have at least `count` blocks. Unused lanes compute the last message again.
    ///
    /// # Safety
    /// The CPU must have the instructions of `W`.
    #[inline(always)]
    pub(super) unsafe fn new(lanes: &[Lane<'a>], count: usize) -> Self {
        // SAFETY: as the caller promises.
        let zero = unsafe { W::from_lanes(&[0; 16]) };
        let mut messages: [[Blocks<'a>; LANES]; CHAINS] = [[&[]; LANES]; CHAINS];
        let mut states = [[zero; 4]; CHAINS];
        for (chain, (messages, state)) in messages.iter_mut().zip(&mut states).enumerate() {
            let mut rows = [[0; 16]; 4];
            for (number, message) in messages.iter_mut().enumerate() {
                let lane = &lanes[(chain * LANES + number).min(lanes.len() - 1)];
                *message = &lane.blocks[..count];
                for (row, word) in rows.iter_mut().zip(&lane.md5) {
                    row[number] = *word;
                }
            }
            for (register, row) in state.iter_mut().zip(&rows) {
                // SAFETY: as the caller promises.
                *register = unsafe { W::from_lanes(row) };
            }
        }
        Chains {
            messages,
            states,
            before: states,
            blocks: [&[0; BLOCK_BYTES]; CHAINS],
            words: [[zero; BLOCK_WORDS]; CHAINS],
        }
    }

    /// Block `index` of a message.
    #[inline(always)]
    pub(super) fn block(&self, message: usize, index: usize) -> &'a [u8; BLOCK_BYTES] {
        &self.messages[message / LANES][message % LANES][index]
    }

    #[inline(always)]
    pub(super) fn begin_block(&mut self, index: usize) {
        self.before = self.states;
        for chain in 0..CHAINS {
            if LANES == 1 {
                self.blocks[chain] = self.block(chain, index);
            } else {
                // SAFETY: the caller of `new` promised the instructions.
                self.words[chain] = unsafe { W::load_block(&self.messages[chain], index) };
            }
        }
    }

    /// One step of all messages. `number` must be a constant.
    #[inline(always)]
    fn step(&mut self, number: usize) {
        for chain in 0..CHAINS {
            let word = if LANES == 1 {
                if number.is_multiple_of(16) {
                    // Otherwise the compiler copies the words of the first round to the stack for the other rounds.
                    self.blocks[chain] = black_box(self.blocks[chain]);
                }
                let word = self.states[chain][0].all(word_in(self.blocks[chain], word_of(number)));
                // Pinned, the broadcast is part of the load. Otherwise it becomes a shuffle after the addition of the sine.
                if TERNARY { word.pinned() } else { word }
            } else {
                self.words[chain][word_of(number)]
            };
            step::<W, TERNARY>(&mut self.states[chain], word, number);
        }
    }

    /// Steps `2 * pair` and `2 * pair + 1`. `pair` must be a constant.
    #[inline(always)]
    pub(super) fn two_steps(&mut self, pair: usize) {
        self.step(2 * pair);
        self.step(2 * pair + 1);
    }

    #[inline(always)]
    pub(super) fn end_block(&mut self) {
        for chain in 0..CHAINS {
            for word in 0..4 {
                // Pinned, so that the compiler does not combine scalar states into a vector and split it again.
                self.states[chain][word] = self.states[chain][word].add(self.before[chain][word]).pinned();
            }
        }
    }

    /// Returns the states to `lanes`.
    #[inline(always)]
    pub(super) fn store(&self, lanes: &mut [Lane<'_>]) {
        for (chain, state) in self.states.iter().enumerate() {
            let mut rows = [[0; 16]; 4];
            for (row, register) in rows.iter_mut().zip(*state) {
                register.to_lanes(row);
            }
            for (number, lane) in lanes.iter_mut().skip(chain * LANES).take(LANES).enumerate() {
                for (word, row) in lane.md5.iter_mut().zip(&rows) {
                    *word = row[number];
                }
            }
        }
    }
}

/// Adds the blocks of 1 to `CHAINS * LANES` messages to their MD5 states. All have the same number of blocks.
///
/// # Safety
/// The CPU must have the instructions of `W`.
#[inline(always)]
pub(super) unsafe fn compress<W: Register, const LANES: usize, const CHAINS: usize, const TERNARY: bool>(lanes: &mut [Lane<'_>]) {
    let count = lanes[0].blocks.len();
    // SAFETY: as the caller promises.
    let mut chains = unsafe { Chains::<W, LANES, CHAINS, TERNARY>::new(lanes, count) };
    for index in 0..count {
        chains.begin_block(index);
        macro_rules! steps {
            ($($quad:literal)*) => {$(
                chains.two_steps(2 * $quad);
                chains.two_steps(2 * $quad + 1);
            )*};
        }
        steps!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
        chains.end_block();
    }
    chains.store(lanes);
}
