//! Short-lived strings of a request. Their memory is reused immediately, so unlike the allocator's it is usually in the CPU cache.

use std::cell::RefCell;

thread_local! {
    /// Grows to the most that this thread has needed at once.
    static SPARE: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// A text that was put together. Not to be kept while a request waits.
pub(crate) struct ShortText(String);

impl ShortText {
    #[inline]
    pub(crate) fn joined(parts: &[&str]) -> ShortText {
        let mut text = SPARE.with_borrow_mut(Vec::pop).unwrap_or_default();
        text.clear();
        parts.iter().for_each(|part| text.push_str(part));
        ShortText(text)
    }
    #[inline]
    pub(crate) fn lower_case(text: &str) -> ShortText {
        let mut lower = ShortText::joined(&[text]);
        lower.0.make_ascii_lowercase();
        lower
    }
    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

impl Drop for ShortText {
    #[inline]
    fn drop(&mut self) {
        SPARE.with_borrow_mut(|spare| spare.push(std::mem::take(&mut self.0)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_equals_a_string_whatever_the_buffer_held_before(parts in vec(".{0,100}", 0..5)) {
            let whole = parts.concat();
            let joined = ShortText::joined(&parts.iter().map(String::as_str).collect::<Vec<_>>());
            prop_assert_eq!(joined.as_str(), whole.as_str());
            let lower = ShortText::lower_case(&whole);
            prop_assert_eq!(lower.as_str(), whole.to_ascii_lowercase());
        }
    }
}
