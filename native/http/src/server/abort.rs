//! Tells why a response ended before the end of its body.

use crate::metrics::aborts::AbortCause;
use crate::transport::output::SendError;
use openlake_object::StoreError;

pub(super) fn cause_of(error: &SendError) -> AbortCause {
    match error {
        SendError::Closed => AbortCause::ClientClosed,
        SendError::TimedOut | SendError::GaveWay => AbortCause::ClientSlow,
        SendError::WrongLength => AbortCause::Internal,
        SendError::Vanished => AbortCause::Overwritten,
        SendError::Read(error) if **error == StoreError::Busy => AbortCause::Memory,
        SendError::Read(_) => AbortCause::Unavailable,
    }
}

pub(super) fn reason_of(error: &SendError) -> String {
    match error {
        SendError::Closed => "the connection was closed".to_owned(),
        SendError::TimedOut => "the client read nothing for too long".to_owned(),
        SendError::GaveWay => "the client read too slowly while other requests waited for memory".to_owned(),
        SendError::Vanished => "the version was overwritten or deleted, and is no longer stored".to_owned(),
        SendError::WrongLength => "the object's data does not match its size".to_owned(),
        SendError::Read(error) if **error == StoreError::Busy => "no memory was free to continue".to_owned(),
        SendError::Read(error) => error.to_string(),
    }
}
