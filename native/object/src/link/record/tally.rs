//! What a pass over both listings has found (linked-buckets.md, "Imports").

use crate::link::record::difference::is_loss;
use crate::link::record::state::KeyNote;
use openlake_peer::wire_struct;

const MAX_EXAMPLES: usize = 10;
/// A continuation token carries the examples.
const MAX_EXAMPLE_BYTES: usize = 1024;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// The guarded objects.
    pub local: u64,
    pub first_spare: [u8; 8],
    /// Of those, the ones that the remote lacks, and the ones that it has replaced.
    pub missing: u64,
    pub second_spare: [u8; 8],
    pub replaced: u64,
    /// Differences that no import would follow.
    pub others: u64,
    pub examples: Vec<KeyNote>,
    /// Where the second pass of a repair begins; `None`: none is needed.
    pub second_pass_after: Option<String>,
    pub is_second_pass: bool,
    /// The pass did not begin with the first key, so its counts are too low.
    pub is_partial: bool,
}

wire_struct!(Tally {
    local,
    first_spare,
    missing,
    second_spare,
    replaced,
    others,
    examples,
    second_pass_after,
    is_second_pass,
    is_partial
});

impl Tally {
    pub fn losses(&self) -> u64 {
        self.missing + self.replaced
    }
    pub fn differences(&self) -> u64 {
        self.losses() + self.others
    }
    /// What remains once an import has followed the remote.
    pub fn without_losses(&self) -> Tally {
        Tally {
            local: self.local,
            others: self.others,
            examples: self.examples.iter().filter(|note| !is_loss(&note.text)).cloned().collect(),
            ..Tally::default()
        }
    }
    pub fn add_example(&mut self, key: &[u8], text: &str) {
        let bytes: usize = self.examples.iter().map(|note| note.key.len() + note.text.len()).sum();
        if self.examples.is_empty() || self.examples.len() < MAX_EXAMPLES && bytes + key.len() + text.len() <= MAX_EXAMPLE_BYTES {
            self.examples.push(KeyNote::new(key, text));
        }
    }
    /// Such as "3 of 9 objects, such as a/b: it lacks 2, and has other versions of 1".
    pub fn in_words(&self) -> String {
        let example = self.examples.first().map(|note| format!(", such as {}", note.key));
        format!(
            "{} of {} objects{}: it lacks {}, and has other versions of {}",
            self.losses(),
            self.local,
            example.unwrap_or_default(),
            self.missing,
            self.replaced
        )
    }
}
