//! One word of several messages in one register, so that an instruction works on all of them. There is a type for each length of register
//! in `words_x86` and `words_neon`.
//!
//! All functions are inlined into one that is compiled for the right instructions. There the compiler can also use single instructions for
//! several operations, such as rotations with AVX-512. Closures may be compiled for any CPU instead, which is slower than the digest
//! itself, so there are loops here.

/// The block size of MD5 and SHA-256.
pub(crate) const BLOCK_BYTES: usize = 64;
/// Words of a block.
pub(crate) const BLOCK_WORDS: usize = 16;
/// The blocks of a message.
pub(crate) type Blocks<'a> = &'a [[u8; BLOCK_BYTES]];

/// Operations on a word, or on the same word of several messages. Numbers of bits must be constants.
pub(crate) trait Word: Copy {
    /// Whether one instruction selects bits from two words by a third.
    const HAS_BIT_SELECT: bool = false;
    /// The same value, through an empty assembly statement. The compiler cannot combine the operations before it with those after it, and
    /// keeps such statements in order.
    fn pinned(self) -> Self;
    /// The same word for every message.
    fn all(self, word: u32) -> Self;
    fn add(self, other: Self) -> Self;
    fn xor(self, other: Self) -> Self;
    fn and(self, other: Self) -> Self;
    fn or(self, other: Self) -> Self;
    fn shift_left(self, bits: i32) -> Self;
    fn shift_right(self, bits: i32) -> Self;
    /// Reverses the bytes of each word.
    fn swap_bytes(self) -> Self;
    /// Rotates left by 1 to 31 bits.
    #[inline(always)]
    fn rotate_left(self, bits: i32) -> Self {
        self.shift_left(bits).or(self.shift_right(32 - bits))
    }
    /// The exclusive or of three words.
    #[inline(always)]
    fn parity(self, second: Self, third: Self) -> Self {
        self.xor(second).xor(third)
    }
    /// The bits of `second` where this word has ones, and otherwise those of `third`.
    #[inline(always)]
    fn choose(self, second: Self, third: Self) -> Self {
        self.and(second.xor(third)).xor(third)
    }
    /// The bits that at least two words have. The next round of SHA-256 uses `self ^ second` as its `second ^ third`.
    #[inline(always)]
    fn majority(self, second: Self, third: Self) -> Self {
        self.xor(second).and(second.xor(third)).xor(second)
    }
    /// The function I of MD5.
    #[inline(always)]
    fn or_not_xor(self, second: Self, third: Self) -> Self {
        third.xor(third.all(u32::MAX)).or(self).xor(second)
    }
}

/// One word of each of `LANES` messages. Values only come from `load` and `of_messages`, so the CPU has the instructions.
pub(crate) trait Words: Word {
    const LANES: usize;
    /// Loads `LANES` words.
    ///
    /// # Safety
    /// `words` must have that many, and the CPU must have the type's instructions.
    unsafe fn load(words: &[u32]) -> Self;
    /// Stores `LANES` words.
    fn store(self, words: &mut [u32]);
    /// Loads four words of block `index`, from word `4 * quarter` on. Each 128 bits, number p, get those of message `4 * p + row`.
    ///
    /// # Safety
    /// The CPU must have the type's instructions.
    unsafe fn of_messages(messages: &[Blocks<'_>], index: usize, quarter: usize, row: usize) -> Self;
    /// Words 0 and 1 of each 128 bits of both, alternating: a0 b0 a1 b1.
    fn low_words(self, other: Self) -> Self;
    /// The same with words 2 and 3.
    fn high_words(self, other: Self) -> Self;
    /// The first two words of each 128 bits of both.
    fn low_pairs(self, other: Self) -> Self;
    /// The last two words of each 128 bits of both.
    fn high_pairs(self, other: Self) -> Self;
}

/// Transposes the four rows of 4 words that each 128 bits of the registers form.
#[inline(always)]
pub(super) fn transposed<W: Words>([a, b, c, d]: [W; 4]) -> [W; 4] {
    let (ab, cd) = (a.low_words(b), c.low_words(d));
    let (ab_high, cd_high) = (a.high_words(b), c.high_words(d));
    [
        ab.low_pairs(cd),
        ab.high_pairs(cd),
        ab_high.low_pairs(cd_high),
        ab_high.high_pairs(cd_high),
    ]
}

/// Loads block `index` of all messages: word w into register w.
///
/// # Safety
/// The CPU must have the type's instructions.
#[inline(always)]
pub(super) unsafe fn block_of<W: Words>(messages: &[Blocks<'_>], index: usize) -> [W; BLOCK_WORDS] {
    // SAFETY: as the caller promises.
    let mut words = [unsafe { W::of_messages(messages, index, 0, 0) }; BLOCK_WORDS];
    for (quarter, registers) in words.as_chunks_mut::<4>().0.iter_mut().enumerate() {
        for (row, register) in registers.iter_mut().enumerate() {
            // SAFETY: as the caller promises.
            *register = unsafe { W::of_messages(messages, index, quarter, row) };
        }
        *registers = transposed(*registers);
    }
    words
}

impl Word for u32 {
    #[inline(always)]
    #[allow(unused_mut, reason = "other architectures have no assembly statement")]
    fn pinned(mut self) -> u32 {
        #[cfg(target_arch = "x86_64")]
        // SAFETY: there is no instruction.
        unsafe {
            std::arch::asm!("/* {0:e} */", inout(reg) self, options(nomem, nostack, preserves_flags));
        }
        #[cfg(target_arch = "aarch64")]
        // SAFETY: there is no instruction.
        unsafe {
            std::arch::asm!("/* {0:w} */", inout(reg) self, options(nomem, nostack, preserves_flags));
        }
        self
    }
    #[inline(always)]
    fn all(self, word: u32) -> u32 {
        word
    }
    #[inline(always)]
    fn add(self, other: u32) -> u32 {
        self.wrapping_add(other)
    }
    #[inline(always)]
    fn xor(self, other: u32) -> u32 {
        self ^ other
    }
    #[inline(always)]
    fn and(self, other: u32) -> u32 {
        self & other
    }
    #[inline(always)]
    fn or(self, other: u32) -> u32 {
        self | other
    }
    #[inline(always)]
    fn shift_left(self, bits: i32) -> u32 {
        self << bits
    }
    #[inline(always)]
    fn shift_right(self, bits: i32) -> u32 {
        self >> bits
    }
    #[inline(always)]
    fn swap_bytes(self) -> u32 {
        u32::swap_bytes(self)
    }
    #[inline(always)]
    fn rotate_left(self, bits: i32) -> u32 {
        u32::rotate_left(self, bits.cast_unsigned())
    }
}
