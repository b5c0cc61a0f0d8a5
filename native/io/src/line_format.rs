//! Decodes the line format in which the control plane stores bucket settings and policies.
//!
//! Each line is a keyword, optionally followed by a space and a value. In a value, `%` and the characters that would end it are
//! percent-encoded.

/// The keyword and the raw value of one line.
pub fn split(line: &str) -> (&str, &str) {
    line.split_once(' ').unwrap_or((line, ""))
}

/// The keyword and the raw value of each line.
pub fn lines(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().map(split)
}

/// The raw value of the first line with this keyword.
pub fn get<'t>(text: &'t str, keyword: &str) -> Option<&'t str> {
    lines(text).find_map(|(known, value)| (known == keyword).then_some(value))
}

/// Decodes a raw value. Returns `None` if it has a malformed escape or does not decode to UTF-8.
pub fn try_unescape(value: &str) -> Option<String> {
    String::from_utf8(crate::percent::decode(value.as_bytes())?).ok()
}

/// Decodes a raw value. A malformed value is returned unchanged.
pub fn unescape(value: &str) -> String {
    try_unescape(value).unwrap_or_else(|| value.to_owned())
}

#[cfg(test)]
mod tests;
