//! Where the shards of a payload are, and the grant to transfer them. Its text is one line:
//!
//! ```text
//! GRANT DATA PARITY BLOCK_SHIFT PAYLOAD FIRST LENGTH NODE:DRIVE ...      one holder for each shard, or - if it is unavailable
//! ```

use crate::span::{ShardMask, Span};
use crate::{MAX_BYTES, MAX_REQUEST_BYTES};
use openlake_erasure::{Geometry, MAX_SHARDS};
use std::fmt;

/// A drive that holds a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Holder {
    pub node: u32,
    pub drive: u32,
}

impl Holder {
    /// `NODE:DRIVE`.
    pub fn parse(word: &str) -> Option<Holder> {
        let (node, drive) = word.split_once(':')?;
        let (node, drive) = (node.parse().ok()?, drive.parse().ok()?);
        Some(Holder { node, drive })
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.node, self.drive)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// Opaque to clients.
    pub grant: String,
    pub span: Span,
    /// By shard.
    pub holders: Vec<Option<Holder>>,
}

impl ShardMap {
    /// `None`: the line is malformed.
    pub fn parse(line: &str) -> Option<ShardMap> {
        let mut words = line.split(' ');
        let grant = words.next().filter(|grant| grant.bytes().all(|byte| byte.is_ascii_graphic()))?;
        let mut small = || words.next()?.parse::<u8>().ok();
        let (data, parity, block_shift) = (small()?, small()?, small()?);
        let mut large = || words.next()?.parse::<u64>().ok().filter(|number| *number <= u64::MAX / 4);
        let (payload, first, length) = (large()?, large()?, large()?);
        let holder = |word: &str| if word == "-" { Some(None) } else { Holder::parse(word).map(Some) };
        let holders: Vec<Option<Holder>> = words.map(holder).collect::<Option<_>>()?;
        let geometry = Geometry::new(data, parity, block_shift, payload);
        let is_valid = holders.len() == geometry.slots()
            && holders.len() <= MAX_SHARDS
            && geometry.block() <= MAX_REQUEST_BYTES
            && (1..=MAX_BYTES).contains(&length)
            && first + length <= payload;
        let bytes = first..first + length;
        is_valid.then(|| ShardMap {
            grant: grant.to_owned(),
            span: Span { geometry, bytes },
            holders,
        })
    }

    /// The shards that have a holder which `is_usable`.
    pub fn shards_where(&self, mut is_usable: impl FnMut(Holder) -> bool) -> ShardMask {
        let usable = self
            .holders
            .iter()
            .enumerate()
            .filter(|(_, holder)| holder.is_some_and(&mut is_usable));
        usable.fold(0, |mask, (shard, _)| mask | 1 << shard)
    }
}

impl fmt::Display for ShardMap {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (data, parity, block_shift, payload) = self.span.geometry.parameters();
        let (grant, first, length) = (&self.grant, self.span.bytes.start, self.span.length());
        write!(out, "{grant} {data} {parity} {block_shift} {payload} {first} {length}")?;
        self.holders.iter().try_for_each(|holder| match holder {
            Some(holder) => write!(out, " {holder}"),
            None => out.write_str(" -"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_read_back_or_refused() {
        let line = "Zm9v 2 1 17 5000000 100 2000000 0:1 - 7:0";
        let map = ShardMap::parse(line).unwrap();
        assert_eq!((map.to_string().as_str(), map.shards_where(|_| true)), (line, 0b101));
        for (right, wrong) in [
            (" 7:0", ""),
            ("7:0", "7"),
            ("2000000", "4999901"),
            ("2000000", "0"),
            ("17", "23"),
            ("Zm9v", "a\rb"),
        ] {
            assert_eq!(ShardMap::parse(&line.replace(right, wrong)), None, "{wrong}");
        }
    }
}
