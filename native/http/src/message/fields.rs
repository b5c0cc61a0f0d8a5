//! The headers of a request. In a presigned URL, the signer may have put headers into the query instead, and in an HTML form they are
//! fields; they are read as if they had been sent as headers.

use crate::message::encoding::base64;
use crate::message::uri::Query;
use openlake_checksum::{Algorithm, Hasher};

/// Query parameters that only carry a signature of version 4.
const SIGV4_PARAMETERS: [&str; 8] = [
    "x-amz-algorithm",
    "x-amz-credential",
    "x-amz-date",
    "x-amz-expires",
    "x-amz-signedheaders",
    "x-amz-signature",
    "x-amz-security-token",
    "x-amz-content-sha256",
];

/// Lower-case names and values. A header that was sent wins over one of that name in the query.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fields<'r> {
    sent: &'r [(&'r str, &'r str)],
    hoisted: Vec<(String, String)>,
}

impl<'r> Fields<'r> {
    /// The headers that were sent.
    pub(crate) fn new(sent: &'r [(&'r str, &'r str)]) -> Fields<'r> {
        Fields { sent, hoisted: Vec::new() }
    }
    /// The headers that were sent and those in the query of a SigV4 URL. These leave `query`, and so do the parameters of the signature.
    pub(crate) fn presigned(sent: &'r [(&'r str, &'r str)], query: &mut Query) -> Fields<'r> {
        let mut fields = Fields::hoisted(sent, query, &[]);
        fields.hoisted.retain(|(name, _)| !SIGV4_PARAMETERS.contains(&name.as_str()));
        fields
    }
    /// The sent headers plus all `x-amz-` parameters, which are removed from `query`. `others` lists more parameters that represent
    /// headers.
    pub(crate) fn hoisted(sent: &'r [(&'r str, &'r str)], query: &mut Query, others: &[&str]) -> Fields<'r> {
        let mut hoisted = Vec::new();
        query.pairs.retain_mut(|(name, value)| {
            let lower = name.to_ascii_lowercase();
            if !lower.starts_with("x-amz-") && !others.contains(&lower.as_str()) {
                return true;
            }
            if sent.iter().all(|(name, _)| *name != lower) {
                hoisted.push((lower, std::mem::take(value)));
            }
            false
        });
        Fields { sent, hoisted }
    }
    /// The fields of a form, with lowercase names.
    pub(crate) fn of_form(fields: Vec<(String, String)>) -> Fields<'r> {
        Fields {
            sent: &[],
            hoisted: fields,
        }
    }
    /// Removes the checksum of an empty body if it came from the query. SDKs presign an upload before they know its body, and sign the
    /// checksum of an empty one. Any other checksum is intentional.
    pub(crate) fn forget_checksum_of_nothing(&mut self) {
        let is_of_nothing = |(name, value): &(String, String)| {
            let algorithm = Algorithm::from_header(name).filter(|algorithm| algorithm.header_name() == name);
            algorithm.is_some_and(|algorithm| base64(&Hasher::new(algorithm).finish()) == *value)
        };
        if self.hoisted.iter().any(is_of_nothing) {
            self.hoisted
                .retain(|pair| !is_of_nothing(pair) && pair.0 != "x-amz-sdk-checksum-algorithm");
        }
    }
    /// The first value of a lower-case name.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.iter().find(|(known, _)| *known == name).map(|(_, value)| value)
    }
    /// All names and values.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let hoisted = self.hoisted.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        self.sent.iter().copied().chain(hoisted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hoisted_headers_leave_the_query() {
        let mut query =
            Query::parse("X-Amz-Algorithm=a&x-id=PutObject&X-Amz-Meta-Colour=red&x-amz-checksum-crc32=AAAA&uploadId=u&X-Amz-Signature=s")
                .unwrap();
        let sent = [("host", "h"), ("x-amz-meta-colour", "blue")];
        let fields = Fields::presigned(&sent, &mut query);
        let left: Vec<&str> = query.pairs.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(left, ["x-id", "uploadId"]);
        assert_eq!(fields.get("x-amz-checksum-crc32"), Some("AAAA"));
        let colours: Vec<&str> = fields
            .iter()
            .filter(|(name, _)| *name == "x-amz-meta-colour")
            .map(|(_, value)| value)
            .collect();
        assert_eq!(colours, ["blue"]);
        assert_eq!(fields.get("x-amz-signature"), None);
    }
}
