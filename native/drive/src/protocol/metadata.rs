//! Reads the pairs of a record's metadata, whose format `native/object/src/metadata.rs` describes, and the few that drives act on.

/// The mark of a record that a linked bucket's remote has too. Its value begins with the link's id as 16 hex digits and a space.
pub const LINK_MARK: &str = "openlake-remote";
/// In an object that was fetched from a remote: its ETag, whose part count says nothing about how it is stored.
pub const FETCHED: &str = "openlake-fetched";

/// The value of a name. Each read of an object looks for several, so only what is found is read as text.
pub fn value_of<'bytes>(bytes: &'bytes [u8], name: &str) -> Option<&'bytes str> {
    let mut rest = fields_of(bytes);
    loop {
        let (known, value) = (take_field(&mut rest)?, take_field(&mut rest)?);
        if known == name.as_bytes() {
            return std::str::from_utf8(value).ok();
        }
    }
}

/// Names and values, as far as they can be read.
pub fn pairs_of(bytes: &[u8]) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = fields_of(bytes);
    std::iter::from_fn(move || Some((take_text(&mut rest)?, take_text(&mut rest)?)))
}

/// The link's id in the value of a [`LINK_MARK`], and the rest.
pub fn split_link_mark(mark: &str) -> Option<(u64, &str)> {
    let (link, rest) = mark.split_once(' ')?;
    Some((u64::from_str_radix(link, 16).ok()?, rest))
}

/// Whether this value of a [`LINK_MARK`] makes a record a stub, which has an object's attributes but not its data.
pub fn is_stub_mark(mark: &str) -> bool {
    split_link_mark(mark).is_some_and(|(_, rest)| !rest.starts_with("clean"))
}

/// All that follows the version, if it is one that is known here.
fn fields_of(bytes: &[u8]) -> &[u8] {
    match bytes.split_first() {
        Some((1, rest)) => rest,
        _ => &[],
    }
}

fn take_text<'bytes>(rest: &mut &'bytes [u8]) -> Option<&'bytes str> {
    std::str::from_utf8(take_field(rest)?).ok()
}

fn take_field<'bytes>(rest: &mut &'bytes [u8]) -> Option<&'bytes [u8]> {
    let (length, after) = rest.split_first_chunk::<2>()?;
    let (field, after) = after.split_at_checked(u16::from_le_bytes(*length) as usize)?;
    *rest = after;
    Some(field)
}
