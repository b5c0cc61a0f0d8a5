//! The version of an object that a request names.

use crate::errors::Failure;
use openlake_object::{NoVersionId, VersionId};

/// The query parameter that names it.
pub(crate) const PARAMETER: &str = "versionId";
/// Replaces IDs in other stores' formats. No version has it.
const OF_NONE: &str = "00000000000000000000000000000000";

/// Parses a version ID. IDs in other stores' formats are accepted too, so that a migrated client gets NoSuchVersion.
pub(crate) fn read(text: &str) -> Result<VersionId, Failure> {
    let refuse = |message: &str| Err(Failure::argument(PARAMETER, text, message));
    if text.is_empty() {
        return refuse("Version id cannot be the empty string");
    }
    match text.parse() {
        Err(NoVersionId) if is_foreign(text) => OF_NONE.parse().or_else(|NoVersionId| refuse("Invalid version id specified")),
        Err(NoVersionId) => refuse("Invalid version id specified"),
        Ok(version) => Ok(version),
    }
}

/// Like `read`, for the control plane. The error is an S3 code and a message.
pub fn read_version(text: &str) -> Result<VersionId, (&'static str, String)> {
    read(text).map_err(|failure| (failure.code, failure.message))
}

/// Whether a text is like the ids of AWS (32 characters), of MinIO (UUIDs), or of stores that number by time (26 characters).
fn is_foreign(text: &str) -> bool {
    (24..=64).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_other_stores_name_no_version_and_anything_else_is_refused() {
        let own = "0192f0c1000000010000000200000003";
        assert_eq!(read("null"), Ok(VersionId::Null));
        assert_eq!(read(own).map(|version| version.to_string()), Ok(own.to_owned()));
        for foreign in [
            "psM2sYY4.o1501dSx8wMvnkOzSBB.V4a",
            "01BX5ZZKBKACTAV9WEVGEMMVRZ",
            "5fb2a3ec-9bd4-4d2b-8e0a-0e1a2b3c4d5e",
        ] {
            assert_eq!(read(foreign), read(OF_NONE), "{foreign}");
        }
        for text in ["", "abc", "NULL", "invalid_versionId", "../../secret.txt", &"a".repeat(65)] {
            let failure = read(text).expect_err(text);
            assert_eq!(failure.code, "InvalidArgument", "{text}");
            assert!(failure.elements.contains(&("ArgumentValue", text.to_owned())), "{text}");
        }
    }
}
