//! A prefilter that skips most statements about other resources by comparing 16 bytes of the ARN.

/// The prefix that all bucket and object ARNs share, which is skipped.
const SHARED: usize = "arn:aws:s3:::".len();
const BYTES: usize = 16;

/// A few bytes of a text. Behind its end there are zeros.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PrefixKey(u128);

/// The prefix bits that all texts matching a set of patterns share. False positives are possible.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PrefixFilter {
    /// The bits that are always the same.
    fixed: u128,
    bits: u128,
}

impl PrefixKey {
    pub fn of(text: &str) -> PrefixKey {
        let rest = text.as_bytes().get(SHARED..).unwrap_or_default();
        PrefixKey(match rest.first_chunk::<BYTES>() {
            Some(bytes) => u128::from_le_bytes(*bytes),
            None => rest.iter().rev().fold(0, |bits, byte| bits << 8 | u128::from(*byte)),
        })
    }
}

impl PrefixFilter {
    /// Any text.
    pub const NONE: PrefixFilter = PrefixFilter { fixed: 0, bits: 0 };

    /// Every text that begins so.
    pub fn of_prefix(beginning: &str) -> PrefixFilter {
        let known = beginning.len().saturating_sub(SHARED).min(BYTES);
        let fixed = u128::MAX.checked_shr(8 * (BYTES - known) as u32).unwrap_or(0);
        PrefixFilter {
            fixed,
            bits: PrefixKey::of(beginning).0 & fixed,
        }
    }
    /// Texts of either kind.
    pub fn or(self, other: PrefixFilter) -> PrefixFilter {
        let fixed = self.fixed & other.fixed & !(self.bits ^ other.bits);
        PrefixFilter {
            fixed,
            bits: self.bits & fixed,
        }
    }
    /// False: no pattern describes the text.
    pub fn may_match(self, seen: PrefixKey) -> bool {
        seen.0 & self.fixed == self.bits
    }
}
