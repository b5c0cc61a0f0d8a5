//! Chunked bodies (RFC 9112, section 7.1), for readers of buffers and for readers of lines. The grammar is that of `openlake_io::chunked`.

use crate::malformed::Malformed;
use bytes::Bytes;
use openlake_io::chunked::{ChunkDecoder, Event};

#[derive(Debug, PartialEq, Eq)]
pub enum Next<Data> {
    Data(Data),
    /// More input is needed.
    Input,
    End,
}

/// Decodes input that arrives in pieces of any size.
#[derive(Default)]
pub struct Chunks(ChunkDecoder);

impl Chunks {
    /// Removes the next data, and the framing before it, from the front of `input`.
    pub fn next(&mut self, input: &mut Bytes) -> Result<Next<Bytes>, Malformed> {
        loop {
            match step(&mut self.0, input)? {
                Event::Data(data) => return Ok(Next::Data(data)),
                Event::Starved => return Ok(Next::Input),
                Event::End => return Ok(Next::End),
                Event::Chunk { .. } | Event::ChunkEnd | Event::Trailer(_) => {}
            }
        }
    }
}

/// Decodes only the lines between the data, so that the caller can receive the data directly into its destination.
#[derive(Default)]
pub struct ChunkLines {
    decoder: ChunkDecoder,
    follows_data: bool,
}

impl ChunkLines {
    /// Takes a line with its CRLF. `Data`: this many bytes follow it.
    pub fn next(&mut self, line: Vec<u8>) -> Result<Next<u64>, Malformed> {
        if std::mem::take(&mut self.follows_data) {
            let too_long = || Malformed::transient("a chunk is longer than its declared size");
            return (line == b"\r\n").then_some(Next::Input).ok_or_else(too_long);
        }
        Ok(match step(&mut self.decoder, &mut line.into())? {
            Event::Chunk { size: size @ 1.., .. } => {
                (self.decoder, self.follows_data) = (ChunkDecoder::new(), true);
                Next::Data(size)
            }
            Event::End => Next::End,
            _ => Next::Input,
        })
    }
}

fn step(decoder: &mut ChunkDecoder, input: &mut Bytes) -> Result<Event, Malformed> {
    decoder.next(input).map_err(|malformed| Malformed::transient(malformed.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_complete_only_with_its_last_byte() {
        for end in ["0\r\n\r\n", "0\r\nname: value\r\n\r\n"] {
            let encoded = format!("4\r\n\r\n\r\n\r\na;note\r\n0123456789\r\n{end}").into_bytes();
            let (mut chunks, mut body) = (Chunks::default(), Vec::new());
            for (index, byte) in encoded.iter().enumerate() {
                match chunks.next(&mut vec![*byte].into()).unwrap() {
                    Next::Data(data) => body.extend(data),
                    next => assert_eq!(next == Next::End, index == encoded.len() - 1),
                }
            }
            assert_eq!(body, b"\r\n\r\n0123456789");
        }
    }

    #[test]
    fn lines_announce_the_data_between_them() {
        let read = |lines: &[&str]| {
            let mut chunks = ChunkLines::default();
            lines
                .iter()
                .map(|line| chunks.next(line.as_bytes().to_vec()))
                .collect::<Result<Vec<_>, _>>()
        };
        let expected = [Next::Data(10), Next::Input, Next::Input, Next::Input, Next::End];
        assert_eq!(read(&["a;note\r\n", "\r\n", "0\r\n", "name: value\r\n", "\r\n"]).unwrap(), expected);
        for lines in [&["size\r\n"][..], &["\r\n"], &["1\r\n", "0\r\n"]] {
            assert!(read(lines).is_err(), "{lines:?}");
        }
    }
}
