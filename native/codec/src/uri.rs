//! Percent-encoding as Signature Version 4 requires it: everything but the unreserved characters of RFC 3986.

use openlake_io::percent::{RESERVED, RESERVED_IN_PATHS};
use percent_encoding::utf8_percent_encode;

pub fn encode_value(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

pub fn encode_key(key: &str) -> String {
    utf8_percent_encode(key, RESERVED_IN_PATHS).to_string()
}

/// The parameters of a request, encoded and sorted by name.
#[derive(Clone, Default)]
pub struct Query(Vec<String>);

impl Query {
    pub fn add(&mut self, name: &str, value: &str) {
        let index = self.0.partition_point(|other| other.split('=').next() < Some(name));
        self.0.insert(index, format!("{name}={}", encode_value(value)));
    }

    /// Without `?`.
    pub fn text(&self) -> String {
        self.0.join("&")
    }

    /// The inverse of [`Query::text`].
    pub(crate) fn of_text(text: &str) -> Query {
        Query(text.split_terminator('&').map(str::to_owned).collect())
    }
}
