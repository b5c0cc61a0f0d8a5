//! Why work for a link failed.

use crate::error::{BodyError, StoreError};
use crate::read::version::ReadError;
use openlake_peer::{wire_enum, wire_struct};
use openlake_remote::{Fault, Overload, RemoteError};

/// A status shows the last of these that occurred in a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The key has another record by now, or the remote another object.
    Superseded,
    /// This cluster cannot do its part at present.
    Local,
    /// The node that had the job did not answer.
    Lost,
    Throttled,
    Unavailable,
    /// This key fails until someone acts.
    Rejected,
    /// All keys do.
    Denied,
    Suspended,
}

wire_enum!(Cause {
    1 => Superseded {}, 2 => Local {}, 3 => Lost {}, 4 => Throttled {}, 5 => Unavailable {}, 6 => Denied {}, 7 => Rejected {},
    8 => Suspended {},
});

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub cause: Cause,
    /// A request may still take effect at the remote.
    pub is_in_doubt: bool,
    pub text: String,
    /// The remote has returned wrong bytes. Only the node that has received them knows.
    pub is_damage: bool,
}

wire_struct!(Failure { cause, is_in_doubt, text; is_damage });

impl Failure {
    pub fn new(cause: Cause, text: impl Into<String>) -> Failure {
        Failure {
            cause,
            is_in_doubt: false,
            text: text.into(),
            is_damage: false,
        }
    }
    pub fn superseded() -> Failure {
        Failure::new(Cause::Superseded, "the object was changed during the transfer")
    }
    /// `source`: what the bytes were compared with.
    pub fn damage(source: &str) -> Failure {
        Failure {
            is_damage: true,
            ..Failure::new(Cause::Rejected, format!("the remote's bytes differ from {source}"))
        }
    }
    pub fn unknown_state(error: &StoreError) -> Failure {
        let text = format!("the drives cannot tell which version is current. Overwrite or delete the key if that lasts: {error}");
        Failure::new(Cause::Local, text)
    }
    /// Whether another attempt may succeed soon.
    pub fn is_transient(&self) -> bool {
        matches!(self.cause, Cause::Local | Cause::Lost | Cause::Throttled | Cause::Unavailable)
    }
}

impl Overload for Failure {
    fn is_overload(&self) -> bool {
        matches!(self.cause, Cause::Throttled | Cause::Unavailable)
    }
}

impl From<RemoteError> for Failure {
    fn from(error: RemoteError) -> Failure {
        let cause = match error.fault {
            Fault::NotFound | Fault::Changed => Cause::Superseded,
            Fault::Throttled => Cause::Throttled,
            Fault::Unavailable => Cause::Unavailable,
            Fault::Denied => Cause::Denied,
            Fault::Rejected => Cause::Rejected,
            Fault::Suspended => Cause::Suspended,
        };
        Failure {
            is_in_doubt: error.is_in_doubt,
            ..Failure::new(cause, error.text)
        }
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Failure {
        match error {
            StoreError::PreconditionFailed | StoreError::ConditionalConflict | StoreError::NoSuchUpload | StoreError::Moved => {
                Failure::superseded()
            }
            StoreError::Full => Failure::new(Cause::Local, "the cluster's drives are full"),
            error => Failure::new(Cause::Local, error.to_string()),
        }
    }
}

impl From<ReadError> for Failure {
    fn from(error: ReadError) -> Failure {
        match error {
            ReadError::Vanished => Failure::superseded(),
            ReadError::Failed(error) => error.into(),
        }
    }
}

/// Clients get a 503, also if the remote refuses the cluster: `AccessDenied` or a 404 would blame their own request. Only
/// a permanent fault of the key gives an error that they do not retry.
impl From<Failure> for StoreError {
    fn from(failure: Failure) -> StoreError {
        match failure.cause {
            Cause::Throttled => StoreError::Body(BodyError::new("SlowDown", failure.text)),
            Cause::Rejected => StoreError::Body(BodyError::new("InvalidObjectState", failure.text)),
            _ => StoreError::Unavailable(failure.text),
        }
    }
}
