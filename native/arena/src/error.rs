//! The error of CUDA, libfabric or an allocation.

use openlake_fabric::FabricError;

#[derive(Clone, Debug)]
pub struct ArenaError(pub String);

pub(crate) type Result<T> = std::result::Result<T, ArenaError>;

impl From<FabricError> for ArenaError {
    fn from(error: FabricError) -> ArenaError {
        ArenaError(error.0)
    }
}

pub(crate) fn fail<T>(message: impl Into<String>) -> Result<T> {
    Err(ArenaError(message.into()))
}

/// Runs while a wait lasts. Its error ends the wait.
pub type Check<'a, E> = &'a dyn Fn() -> std::result::Result<(), E>;
