//! Which file belongs to a key. Keys that no file can have are refused here, so that nothing else has to know them.

use openlake_object::{BodyError, StoreError};

/// Names that begin so belong to OpenLake: what this crate keeps for itself, and the data of local clusters with its keys.
pub(crate) const RESERVED: &[u8] = b".openlake";
/// The limit of all common file systems.
const NAME_BYTES: usize = 255;
/// S3's own limit.
pub(crate) const KEY_BYTES: usize = 1024;

/// The path of a key's file: folders from the top down, and its name in the last one.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Place<'key> {
    pub folders: Vec<&'key [u8]>,
    pub name: &'key [u8],
    /// The key ends with a slash: it names the folder itself.
    pub is_folder: bool,
}

impl<'key> Place<'key> {
    /// The place for a new object.
    pub(crate) fn of_new(key: &'key [u8]) -> Result<Place<'key>, StoreError> {
        match key.len() {
            0..=KEY_BYTES => Place::of(key),
            length => {
                let text = format!("The key has {length} bytes; keys have at most {KEY_BYTES}.");
                Err(StoreError::Body(BodyError::new("KeyTooLongError", text)))
            }
        }
    }
    /// The place of a key, or why it has none.
    pub(crate) fn of(key: &'key [u8]) -> Result<Place<'key>, StoreError> {
        let (path, is_folder) = match key.strip_suffix(b"/") {
            Some(path) => (path, true),
            None => (key, false),
        };
        let mut folders = path.split(|byte| *byte == b'/').map(checked).collect::<Result<Vec<_>, _>>()?;
        let name = folders.pop().unwrap_or_default();
        Ok(Place { folders, name, is_folder })
    }
}

/// Whether a list shows what has this name in a folder. Others could not be asked for: keys are UTF-8.
pub(crate) fn is_shown(name: &[u8]) -> bool {
    !name.starts_with(RESERVED) && std::str::from_utf8(name).is_ok()
}

fn checked(name: &[u8]) -> Result<&[u8], StoreError> {
    let refuse = |reason: &str| {
        let text = format!(
            "The key segment '{}' cannot be stored in a served folder: {reason}.",
            String::from_utf8_lossy(name)
        );
        Err(StoreError::Invalid(text))
    };
    match name {
        b"" => Err(StoreError::Invalid(
            "The key has a leading or double slash; in a served folder every segment needs a name.".to_owned(),
        )),
        b"." | b".." => refuse("it is not a valid file name"),
        _ if name.contains(&0) => refuse("file names cannot contain NUL bytes"),
        _ if name.starts_with(RESERVED) => refuse("names that begin with .openlake are reserved"),
        _ if name.len() > NAME_BYTES => {
            let text = format!("A key segment has {} bytes; the limit for file names is {NAME_BYTES}.", name.len());
            Err(StoreError::Body(BodyError::new("KeyTooLongError", text)))
        }
        _ => Ok(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_a_path_below_the_folder_or_nothing() {
        let place = Place::of(b"a/b c/d.txt").expect("a good key");
        assert_eq!(
            (place.folders, place.name, place.is_folder),
            (vec![&b"a"[..], b"b c"], &b"d.txt"[..], false)
        );
        let place = Place::of(b"a/b/").expect("a folder");
        assert_eq!((place.folders, place.name, place.is_folder), (vec![&b"a"[..]], &b"b"[..], true));
        for key in [
            "",
            "/",
            "/a",
            "a//b",
            "a//",
            ".",
            "..",
            "../a",
            "a/../b",
            "a/./b",
            "a/..",
            "./",
            "a\0b",
            ".openlake/env",
            "a/.openlake-x",
        ] {
            assert!(Place::of(key.as_bytes()).is_err(), "{key:?}");
        }
        for key in ["...", ".a", "a..", "-", "é", " "] {
            assert!(Place::of(key.as_bytes()).is_ok(), "{key:?}");
        }
    }

    #[test]
    fn names_are_as_long_as_a_file_system_takes() {
        assert!(Place::of(&[b'a'; 255]).is_ok());
        let refused = Place::of(&[b'a'; 256]);
        assert!(matches!(refused, Err(StoreError::Body(error)) if error.code == "KeyTooLongError"));
        let deep = "folder/".repeat(200) + "a";
        assert!(Place::of(deep.as_bytes()).is_ok() && Place::of_new(deep.as_bytes()).is_err());
    }
}
