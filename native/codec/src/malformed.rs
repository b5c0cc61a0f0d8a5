//! Why a response cannot be read.

use std::{fmt, io};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed {
    pub text: String,
    /// The server has sent a whole document, so a retry would get the same. Otherwise it may be cut off, or a proxy's page.
    pub is_permanent: bool,
}

impl Malformed {
    pub(crate) fn transient(text: impl Into<String>) -> Malformed {
        Malformed {
            text: text.into(),
            is_permanent: false,
        }
    }

    pub(crate) fn permanent(text: impl Into<String>) -> Malformed {
        Malformed {
            text: text.into(),
            is_permanent: true,
        }
    }
}

impl fmt::Display for Malformed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl From<Malformed> for io::Error {
    fn from(malformed: Malformed) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, malformed.text)
    }
}
