//! Decodes multipart/form-data, the body of an HTML form (RFC 7578, RFC 2046 section 5.1).
//!
//! ```text
//! delimiter    CRLF "--" boundary, blanks, CRLF        the first one may lack the CRLF in front
//! part         header lines, an empty line, content up to the next delimiter
//! end          CRLF "--" boundary "--"                 what follows means nothing
//! ```
//!
//! A line that only begins like a delimiter belongs to the content. The last byte of a content is returned when the delimiter behind it was
//! seen, so `PartEnd` follows it without further input.

mod header;
#[cfg(test)]
mod tests;

pub(crate) use header::{Malformed, Part, boundary_of};

use bytes::{Buf, Bytes, BytesMut};

/// The maximum whitespace after a boundary, which mail gateways add. A line with more is content.
const PADDING_BYTES: usize = 64;

/// What was decoded. Each part gives `Part`, its `Data` in pieces, and `PartEnd`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    Part(Part),
    Data(Bytes),
    PartEnd,
    /// The end of the form.
    End,
    /// More input is needed.
    Starved,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// Before the first part.
    Preamble,
    Header,
    Content,
    PartEnd {
        is_last: bool,
    },
    Done,
}

/// The classification of a possible delimiter, by the bytes that follow it.
enum Line {
    /// A delimiter with this many remaining bytes. Another part follows.
    Delimiter(usize),
    End,
    Content,
    /// More input is needed.
    Open,
}

/// The decoder. Give it bytes, and call `next` until it needs more.
pub(crate) struct FormDecoder {
    delimiter: Vec<u8>,
    input: Bytes,
    state: State,
}

impl FormDecoder {
    /// A decoder at the start of a body.
    pub(crate) fn new(boundary: &str) -> FormDecoder {
        FormDecoder {
            delimiter: [b"\r\n--", boundary.as_bytes()].concat(),
            // This prefix lets the first delimiter be parsed like all others.
            input: Bytes::from_static(b"\r\n"),
            state: State::Preamble,
        }
    }

    /// Appends more of the body.
    pub(crate) fn push(&mut self, bytes: Bytes) {
        if self.input.is_empty() {
            self.input = bytes;
            return;
        }
        let mut joined = BytesMut::with_capacity(self.input.len() + bytes.len());
        joined.extend_from_slice(&self.input);
        joined.extend_from_slice(&bytes);
        self.input = joined.freeze();
    }

    /// The number of buffered bytes.
    pub(crate) fn held(&self) -> usize {
        self.input.len()
    }

    /// Decodes the next event.
    pub(crate) fn next(&mut self) -> Result<Event, Malformed> {
        let after = |is_last| if is_last { State::Done } else { State::Header };
        loop {
            match self.state {
                State::Preamble | State::Content => {
                    let is_content = self.state == State::Content;
                    let (length, delimiter) = self.find_delimiter();
                    let data = self.input.split_to(length);
                    if let Some((length, is_last)) = delimiter {
                        self.input.advance(length);
                        self.state = if is_content { State::PartEnd { is_last } } else { after(is_last) };
                    }
                    if is_content && !data.is_empty() {
                        return Ok(Event::Data(data));
                    }
                    if delimiter.is_none() {
                        return Ok(Event::Starved);
                    }
                }
                State::Header => {
                    let Some(length) = header::length(&self.input) else {
                        return Ok(Event::Starved);
                    };
                    self.state = State::Content;
                    return Part::parse(&self.input.split_to(length)).map(Event::Part);
                }
                State::PartEnd { is_last } => {
                    self.state = after(is_last);
                    return Ok(Event::PartEnd);
                }
                State::Done => return Ok(Event::End),
            }
        }
    }

    /// The length of the input that is certainly content, and the delimiter after it: its length, and whether it ends the form.
    fn find_delimiter(&self) -> (usize, Option<(usize, bool)>) {
        let length = self.delimiter.len();
        let mut start = 0;
        while let Some(skipped) = self.input.iter().skip(start).position(|byte| *byte == b'\r') {
            start += skipped;
            let behind = self.input.get(start..).and_then(|input| input.strip_prefix(&self.delimiter[..]));
            match behind.map_or(Line::Content, read_line) {
                Line::Delimiter(rest) => return (start, Some((length + rest, false))),
                Line::End => return (start, Some((length + 2, true))),
                Line::Open => return (start.saturating_sub(1), None),
                Line::Content => start += 1,
            }
        }
        (self.input.len().saturating_sub(length), None)
    }
}

fn read_line(behind: &[u8]) -> Line {
    let padding = behind.iter().take_while(|byte| matches!(byte, b' ' | b'\t')).count();
    match behind.get(padding..).unwrap_or_default() {
        [b'-', b'-', ..] if padding == 0 => Line::End,
        [b'\r', b'\n', ..] if padding <= PADDING_BYTES => Line::Delimiter(padding + 2),
        [] | [b'\r'] if padding <= PADDING_BYTES => Line::Open,
        [b'-'] if padding == 0 => Line::Open,
        _ => Line::Content,
    }
}
