//! The access keys that may sign. A derived signing key costs four HMACs, so it is cached for its day.

use crate::errors::{Failure, code};
use crate::{Identity, Tables};
use foldhash::HashMap;
use openlake_checksum::sha256::{HmacKey, hmac};
use std::cell::RefCell;
use std::rc::Rc;

/// The service in whose scope S3 requests are signed.
pub(crate) const SERVICE: &str = "s3";
/// The services of IAM and STS requests.
pub(crate) const QUERY_SERVICES: [&str; 2] = ["iam", "sts"];

/// The key pairs of one version of the tables.
pub(crate) struct Keys {
    by_access_key: HashMap<String, Key>,
    /// The keys belong to a validated session token.
    pub of_session: bool,
}

/// One key pair.
pub(crate) struct Key {
    identity: Identity,
    /// Two, because requests of two days arrive around midnight.
    scopes: RefCell<[Option<Scope>; 2]>,
}

impl Key {
    /// The secret key.
    pub(crate) fn secret(&self) -> &[u8] {
        self.identity.secret_key.as_bytes()
    }
}

/// The signing key of one day and region.
struct Scope {
    date: String,
    region: String,
    service: String,
    signing_key: Rc<HmacKey>,
}

impl Keys {
    /// The key pairs of `tables`. New tables begin without signing keys, so a changed secret counts at once.
    pub(crate) fn new(tables: &Tables) -> Keys {
        Keys::of(tables.identities.iter().cloned())
    }
    /// These key pairs.
    pub(crate) fn of(identities: impl IntoIterator<Item = Identity>) -> Keys {
        let key = |identity: Identity| {
            (
                identity.access_key.clone(),
                Key {
                    identity,
                    scopes: RefCell::default(),
                },
            )
        };
        Keys {
            by_access_key: identities.into_iter().map(key).collect(),
            of_session: false,
        }
    }
    /// Finds a key pair by its access key.
    pub(crate) fn get(&self, access_key: &str) -> Result<&Key, Failure> {
        let unknown = || Failure::plain(code::InvalidAccessKeyId).with_element("AWSAccessKeyId", access_key.to_owned());
        self.by_access_key.get(access_key).ok_or_else(unknown)
    }
    /// The key pair of a session.
    pub(crate) fn of_session(identity: Identity) -> Keys {
        Keys {
            of_session: true,
            ..Keys::of([identity])
        }
    }
    /// All secret keys.
    pub(crate) fn secrets(&self) -> impl Iterator<Item = &[u8]> {
        self.by_access_key.values().map(Key::secret)
    }
    /// Whether an access key is one of them.
    pub(crate) fn has(&self, access_key: &str) -> bool {
        self.by_access_key.contains_key(access_key)
    }
    /// The signing key of a scope (date, region, service): a chain of HMACs over these and `aws4_request`. Any region will do. It is part
    /// of what is signed, and many tools for stores like this one name a region of their own, like `minio`.
    pub(crate) fn signing_key(&self, key: &Key, date: &str, region: &str, service: &str) -> Rc<HmacKey> {
        let mut scopes = key.scopes.borrow_mut();
        let known = scopes
            .iter()
            .flatten()
            .find(|scope| scope.date == date && scope.region == region && scope.service == service);
        if let Some(scope) = known {
            return scope.signing_key.clone();
        }
        let secret = format!("AWS4{}", key.identity.secret_key);
        let mut hash = hmac(secret.as_bytes(), date.as_bytes());
        for part in [region, service] {
            hash = hmac(&hash, part.as_bytes());
        }
        let signing_key = Rc::new(HmacKey::new(&hmac(&hash, b"aws4_request")));
        scopes.swap(0, 1);
        scopes[0] = Some(Scope {
            date: date.to_owned(),
            region: region.to_owned(),
            service: service.to_owned(),
            signing_key: signing_key.clone(),
        });
        signing_key
    }
}
