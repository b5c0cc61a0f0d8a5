//! The target of a request: bucket, key and query.
//!
//! Keys are opaque: `../x`, `a//b`, `a/` and `a` are four different keys, and paths are never normalized. Percent escapes are decoded once,
//! as RFC 3986 requires. `+` is a plus in paths and a space in queries.

use crate::errors::{Failure, code};
use crate::message::encoding::{percent_decode, query_decode};
use crate::objects::RESERVED_PREFIX;
use bytes::Bytes;
use std::borrow::Cow;

/// Longest key in bytes, as in S3.
const KEY_BYTES: usize = 1024;

/// Bucket and key that a path names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Address {
    /// `None`: the path is `/`, which means the service.
    pub bucket: Option<String>,
    /// UTF-8, 1 to 1,024 bytes. `None`: the path means the bucket.
    pub key: Option<Bytes>,
}

/// Splits a target into path and query, without decoding them.
pub(crate) fn split_target(target: &str) -> Result<(&str, &str), Failure> {
    if !target.starts_with('/') {
        return Err(Failure::new(
            code::InvalidURI,
            "The request target must be a path that starts with '/'.",
        ));
    }
    if target.contains('#') {
        return Err(Failure::new(code::InvalidURI, "The request target contains a fragment."));
    }
    Ok(target.split_once('?').unwrap_or((target, "")))
}

/// Converts a virtual-hosted-style request to its path-style path: if `host` is a subdomain of one of `domains`, that bucket name is
/// prepended.
pub(crate) fn path_style<'r>(host: Option<&str>, path: &'r str, domains: &[String]) -> Cow<'r, str> {
    match host.and_then(|host| bucket_of_host(host, domains)) {
        Some(bucket) => Cow::Owned(["/", &bucket, path].concat()),
        None => Cow::Borrowed(path),
    }
}

/// The undecoded bucket name of a path-style path, or empty if there is none.
pub(crate) fn bucket_of_path(path: &str) -> &str {
    let path = path.strip_prefix('/').unwrap_or(path);
    path.split_once('/').map_or(path, |(bucket, _)| bucket)
}

/// `Host` without the bucket name, for path-style URLs.
pub(crate) fn endpoint<'r>(host: &'r str, domains: &[String]) -> &'r str {
    let labels = bucket_of_host(host, domains).map_or(0, |bucket| bucket.len() + 1);
    host.get(labels..).unwrap_or(host)
}

/// Reserved buckets hold the cluster's own records, and no request may name one.
pub(crate) fn refuse_reserved(bucket: &str) -> Result<(), Failure> {
    if !bucket.starts_with(RESERVED_PREFIX) {
        return Ok(());
    }
    Err(Failure::new(
        code::AccessDenied,
        "Bucket names that begin with .openlake are reserved for the cluster itself.",
    ))
}

impl Address {
    /// Reads a path in path style.
    pub(crate) fn parse(path: &str) -> Result<Address, Failure> {
        let path = path.strip_prefix('/').unwrap_or(path);
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        let bucket = decode(bucket)?;
        refuse_reserved(&bucket)?;
        let key = Bytes::from(decode(key)?);
        check_key(&key)?;
        if bucket.is_empty() {
            return match key.is_empty() {
                true => Ok(Address::default()),
                false => Err(Failure::new(code::InvalidURI, "The path names a key without a bucket.")),
            };
        }
        Ok(Address {
            bucket: Some(bucket),
            key: Some(key).filter(|key| !key.is_empty()),
        })
    }
}

/// Refuses a key that is too long.
pub(crate) fn check_key(key: &[u8]) -> Result<(), Failure> {
    if key.len() <= KEY_BYTES {
        return Ok(());
    }
    let message = format!("The key has {} bytes; at most {KEY_BYTES} are allowed.", key.len());
    Err(Failure::new(code::KeyTooLongError, message))
}

/// The bucket of a website host: the host is a subdomain of one of `websites`, or equals one. `domains` are S3 endpoints, which take
/// precedence unless a longer website domain matches.
pub(crate) fn website_of_host(host: &str, domains: &[String], websites: &[String]) -> Option<String> {
    if websites.is_empty() {
        return None;
    }
    let bucket = in_front(host, websites)?;
    let is_nearer = in_front(host, domains).is_none_or(|other| bucket.len() < other.len());
    is_nearer.then(|| if bucket.is_empty() { name_of(host) } else { bucket })
}

fn bucket_of_host(host: &str, domains: &[String]) -> Option<String> {
    in_front(host, domains).filter(|bucket| !bucket.is_empty())
}

/// The subdomain before the longest matching domain.
fn in_front(host: &str, domains: &[String]) -> Option<String> {
    if domains.is_empty() {
        return None;
    }
    let name = name_of(host);
    let in_front = |domain: &String| match name.strip_suffix(domain.as_str())? {
        "" => Some(""),
        labels => labels.strip_suffix('.'),
    };
    let fitting = domains.iter().filter_map(in_front);
    fitting.min_by_key(|labels| labels.len()).map(str::to_owned)
}

/// A host without its port, in lower case. A full stop at the end spares searches in DNS, and means the same host.
pub(crate) fn name_of(host: &str) -> String {
    // The last colon may be inside an IPv6 address.
    let with_port = host.rsplit_once(':').filter(|_| !host.ends_with(']'));
    let mut name = with_port.map_or(host, |(name, _)| name).to_ascii_lowercase();
    if name.ends_with('.') {
        name.pop();
    }
    name
}

/// Percent-decodes text, which must be UTF-8.
pub(crate) fn decode(text: &str) -> Result<String, Failure> {
    if !text.contains('%') {
        return Ok(text.to_owned());
    }
    to_text(percent_decode(text.as_bytes()))
}

fn decode_in_query(text: &str) -> Result<String, Failure> {
    if !text.contains(['%', '+']) {
        return Ok(text.to_owned());
    }
    to_text(query_decode(text.as_bytes()))
}

fn to_text(decoded: Option<Vec<u8>>) -> Result<String, Failure> {
    let bytes = decoded.ok_or_else(|| Failure::new(code::InvalidURI, "A '%' is not followed by two hex digits."))?;
    String::from_utf8(bytes).map_err(|_| Failure::new(code::InvalidURI, "The URI does not decode to UTF-8."))
}

/// A decoded query, in its order. A parameter without `=` has an empty value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Query {
    pub pairs: Vec<(String, String)>,
}

impl Query {
    /// Decodes what follows `?`.
    pub(crate) fn parse(text: &str) -> Result<Query, Failure> {
        let mut pairs = Vec::new();
        for pair in text.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            pairs.push((decode_in_query(name)?, decode_in_query(value)?));
        }
        Ok(Query { pairs })
    }
    /// The first value of a name; case matters.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
    /// Removes a parameter and returns its value; case matters.
    pub(crate) fn take(&mut self, name: &str) -> Option<String> {
        let place = self.pairs.iter().position(|(known, _)| known == name)?;
        Some(self.pairs.remove(place).1)
    }
    /// The first value of a name in any case, as for the parameters of a presigned URL.
    pub(crate) fn get_any_case(&self, name: &str) -> Option<&str> {
        self.pairs
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }
}

/// S3 ignores parameters that begin with `x-`. SDKs add one with the operation's name, people others for their logs.
pub(crate) fn is_ignored(name: &str) -> bool {
    name.get(..2).is_some_and(|beginning| beginning.eq_ignore_ascii_case("x-"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn address(path: &str) -> Result<(Option<String>, Option<String>), &'static str> {
        let parsed = Address::parse(path).map_err(|failure| failure.code)?;
        Ok((parsed.bucket, parsed.key.map(|key| String::from_utf8(key.to_vec()).unwrap())))
    }

    #[test]
    fn keys_are_never_normalised() {
        for (path, bucket, key) in [
            ("/", None, None),
            ("/b", Some("b"), None),
            ("/b/", Some("b"), None),
            ("/b/k", Some("b"), Some("k")),
            ("/b//", Some("b"), Some("/")),
            ("/b/a//b", Some("b"), Some("a//b")),
            ("/b/a/", Some("b"), Some("a/")),
            ("/b/../x", Some("b"), Some("../x")),
            ("/b/%2E%2E/x", Some("b"), Some("../x")),
            ("/b/a+b%20c%2Bd", Some("b"), Some("a+b c+d")),
            ("/b/%25zz", Some("b"), Some("%zz")),
            ("/b/%E2%82%AC", Some("b"), Some("€")),
            ("/-/dead", Some("-"), Some("dead")),
        ] {
            assert_eq!(address(path), Ok((bucket.map(str::to_owned), key.map(str::to_owned))), "{path}");
        }
    }

    #[test]
    fn impossible_addresses_are_refused() {
        for (path, code) in [
            ("/b/%", "InvalidURI"),
            ("/b/%f", "InvalidURI"),
            ("/b/%ff", "InvalidURI"),
            ("/%c3/k", "InvalidURI"),
            ("//k", "InvalidURI"),
            ("/.openlake", "AccessDenied"),
            ("/.openlake/cluster", "AccessDenied"),
            ("/%2eopenlake/cluster", "AccessDenied"),
        ] {
            assert_eq!(address(path), Err(code), "{path}");
        }
        assert!(address(&format!("/b/{}", "k".repeat(1024))).is_ok());
        assert_eq!(address(&format!("/b/{}", "k".repeat(1025))), Err("KeyTooLongError"));
        assert_eq!(
            address(&format!("/b/{}", "%6b".repeat(1024))).map(|(_, key)| key.map(|key| key.len())),
            Ok(Some(1024))
        );
        for target in ["", "*", "?x", "ftp://h/b", "/b#f"] {
            assert!(split_target(target).is_err(), "{target}");
        }
    }

    #[test]
    fn virtual_hosted_style_names_the_bucket() {
        let domains = ["example.org", "s3.example.org", "localhost"].map(str::to_owned);
        for (host, path) in [
            ("models.s3.example.org:9000", "/models/a/b"),
            ("Models.S3.Example.org", "/models/a/b"),
            ("models.s3.example.org.:9000", "/models/a/b"),
            ("my.models.localhost:9000", "/my.models/a/b"),
            ("s3.example.org", "/a/b"),
            ("localhost:9000", "/a/b"),
            (".localhost:9000", "/a/b"),
            ("notlocalhost", "/a/b"),
            ("127.0.0.1:9000", "/a/b"),
            ("[::1]:9000", "/a/b"),
        ] {
            assert_eq!(path_style(Some(host), "/a/b", &domains), path, "{host}");
        }
        assert_eq!(path_style(Some("b.localhost"), "/", &domains), "/b/");
        assert_eq!(endpoint("my.models.localhost:9000", &domains), "localhost:9000");
        assert_eq!(endpoint("localhost:9000", &domains), "localhost:9000");
        assert_eq!(path_style(None, "/a/b", &domains), "/a/b");
    }

    #[test]
    fn a_website_has_the_nearest_domain_that_fits() {
        let domains = ["example.com", "s3.example.org", "localhost"].map(str::to_owned);
        let websites = ["web.example.com", "example.org", "www.example.net"].map(str::to_owned);
        for (host, bucket) in [
            ("docs.web.example.com:9000", Some("docs")),
            ("Docs.Web.Example.com.", Some("docs")),
            ("www.docs.example.org", Some("www.docs")),
            ("www.example.net", Some("www.example.net")),
            ("docs.example.com", None),
            ("s3.example.org", None),
            ("docs.s3.example.org", None),
            ("notexample.org", None),
            ("localhost:9000", None),
        ] {
            assert_eq!(website_of_host(host, &domains, &websites).as_deref(), bucket, "{host}");
            assert_eq!(website_of_host(host, &domains, &[]), None, "{host}");
        }
    }

    #[test]
    fn queries_are_read_in_order() {
        let query = Query::parse("acl&a=1&&b=x%20y+z%2B&a=2=3").unwrap();
        let expected = [("acl", ""), ("a", "1"), ("b", "x y z+"), ("a", "2=3")];
        assert_eq!(query.pairs, expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert!(Query::parse("a=%").is_err());
    }

    proptest! {
        #[test]
        fn any_key_survives_percent_coding(key in "\\PC{1,60}") {
            let mut path = b"/b/".to_vec();
            crate::message::encoding::push_percent_encoded(&mut path, key.as_bytes(), true);
            prop_assert_eq!(address(std::str::from_utf8(&path).unwrap()), Ok((Some("b".to_owned()), Some(key))));
        }
    }
}
