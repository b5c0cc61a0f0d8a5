//! Maps file system errors to S3 errors.

use openlake_object::{BodyError, StoreError};
use std::io::{Error, ErrorKind};

/// An S3 error with a text.
pub(crate) fn refusal(code: &'static str, text: impl Into<String>) -> StoreError {
    StoreError::Body(BodyError::new(code, text))
}

/// What a served folder does not have.
pub(crate) fn missing_feature(text: &str) -> StoreError {
    refusal("NotImplemented", format!("A served folder {text}."))
}

/// Whether there is nothing of this name, or nothing that is an object. A link is never followed, so it is none.
pub(crate) fn is_absent(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::InvalidFilename
    ) || openlake_io::is_symlink_error(error)
}

/// The error of a write, or of a read of something that is there.
pub(crate) fn fault(error: Error) -> StoreError {
    match error.kind() {
        ErrorKind::PermissionDenied => refusal("AccessDenied", "The permissions of the file or its folder do not allow this."),
        ErrorKind::ReadOnlyFilesystem => refusal("AccessDenied", "The file system of the folder is read-only."),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StoreError::Full,
        ErrorKind::InvalidFilename => refusal("KeyTooLongError", "The name is too long for the folder's file system."),
        ErrorKind::InvalidInput => StoreError::Invalid(format!("The name is invalid on the folder's file system: {error}.")),
        _ => StoreError::Unavailable(format!("File system error in the served folder: {error}")),
    }
}
