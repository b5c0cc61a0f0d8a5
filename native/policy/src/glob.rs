//! Matches `*` and `?` without backtracking, as tenants write the patterns and anonymous clients choose the texts.
//!
//! The stars split a pattern into segments. The first and the last are anchored; each other one is taken at its leftmost occurrence. The search
//! is linear in the text for a segment without `?`, and takes one step per 64 characters of the segment for one with `?` (Shift-And).

use std::collections::BTreeMap;

/// A pattern without variables.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Glob {
    /// Each of these is followed by a star.
    starred: Vec<Segment>,
    last: Segment,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Segment {
    /// `None` represents `?`.
    characters: Vec<Option<char>>,
    /// The characters other than `?`.
    literal: String,
    has_wildcard: bool,
}

impl Glob {
    /// Appends a character that matches itself.
    pub fn push(&mut self, character: char) {
        self.last.characters.push(Some(character));
        self.last.literal.push(character);
    }
    /// Appends `?`.
    pub fn push_any_character(&mut self) {
        self.last.characters.push(None);
        self.last.has_wildcard = true;
    }
    /// Appends `*`.
    pub fn push_any_text(&mut self) {
        if self.starred.is_empty() || !self.last.characters.is_empty() {
            self.starred.push(std::mem::take(&mut self.last));
        }
    }
    /// Whether the pattern matches the whole text.
    pub fn matches(&self, text: &str) -> bool {
        let Some((first, middle)) = self.starred.split_first() else {
            return self.last.strip_from_start(text) == Some("");
        };
        let between = first.strip_from_start(text).and_then(|rest| self.last.strip_from_end(rest));
        between.is_some_and(|between| middle.iter().try_fold(between, |rest, segment| segment.after_first(rest)).is_some())
    }
}

impl Segment {
    fn strip_from_start<'t>(&self, text: &'t str) -> Option<&'t str> {
        let mut rest = text.chars();
        let fits = self.characters.iter().all(|wanted| accepts(*wanted, rest.next()));
        fits.then_some(rest.as_str())
    }
    fn strip_from_end<'t>(&self, text: &'t str) -> Option<&'t str> {
        let mut rest = text.chars();
        let fits = self.characters.iter().rev().all(|wanted| accepts(*wanted, rest.next_back()));
        fits.then_some(rest.as_str())
    }
    /// The text after the leftmost occurrence of a segment that is not empty.
    fn after_first<'t>(&self, text: &'t str) -> Option<&'t str> {
        let length = self.characters.len();
        if length > text.len() {
            return None;
        }
        if !self.has_wildcard {
            return text.split_once(self.literal.as_str()).map(|(_, rest)| rest);
        }
        let empty = vec![0u64; length.div_ceil(64)];
        let (mut wildcards, mut positions) = (empty.clone(), BTreeMap::new());
        for (index, wanted) in self.characters.iter().enumerate() {
            let mask = match wanted {
                Some(character) => positions.entry(*character).or_insert_with(|| empty.clone()),
                None => &mut wildcards,
            };
            mask[index / 64] |= 1 << (index % 64);
        }
        // Bit N: the first N + 1 characters of the segment match the text up to here.
        let mut state = empty.clone();
        let mut rest = text.chars();
        while state[(length - 1) / 64] >> ((length - 1) % 64) & 1 == 0 {
            let own = positions.get(&rest.next()?).unwrap_or(&empty);
            let mut carry = 1;
            for ((word, own), wildcard) in state.iter_mut().zip(own).zip(&wildcards) {
                (*word, carry) = ((*word << 1 | carry) & (own | wildcard), *word >> 63);
            }
        }
        Some(rest.as_str())
    }
}

fn accepts(wanted: Option<char>, found: Option<char>) -> bool {
    found.is_some() && (wanted.is_none() || wanted == found)
}
