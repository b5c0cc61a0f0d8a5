//! Session tokens of temporary credentials. A token is self-contained and signed with a secret key of the root user, so it is not stored
//! and every node can validate it. Replacing the root keys ends all sessions. `node/identity/session-token.ts` issues the tokens.
//!
//! ```text
//! token        BASE64(text) . HEX(HMAC-SHA256(session key, text))
//! session key  HMAC-SHA256(secret key of the root user, "openlake session")
//! secret key   the first 40 digits of HEX(HMAC-SHA256(session key, "secret " access key))
//! ```
//!
//! The text has one keyword and value per line. `limited` is followed by the statements of the session policy:
//!
//! ```text
//! record role.ci              whose permissions the session has: a role, `key.ACCESSKEY` for a user, or `root`
//! id AROA...                  that of the role, as another one may get its name
//! key ASIA...                 the access key that the token belongs to
//! until 1798027200            seconds since 1970
//! name today                  the role session name
//! source AIDA...              the user who assumed the role, or the first role of a chain
//! limited
//! allow
//! action s3:getobject
//! resource *
//! ```

use crate::Identity;
use crate::auth::constant_time::is_equal_in_constant_time;
use crate::auth::keys::Keys;
use crate::errors::{Failure, code};
use crate::message::encoding::{from_base64, hex};
use foldhash::HashMap;
use openlake_checksum::sha256::hmac;
use openlake_policy::{Policy, Record};
use std::cell::RefCell;
use std::rc::Rc;

const PURPOSE: &[u8] = b"openlake session";
const SECRET_DIGITS: usize = 40;
/// The maximum number of cached tokens. Each has up to 8 KiB.
const MAX_TOKENS: usize = 1024;

/// The record name in sessions of the root user. No such record exists, because every node has the root keys.
pub(crate) const OF_OWNER: &str = "root";

/// A valid session.
pub(crate) struct Session {
    /// The identity whose permissions it has.
    pub record: String,
    pub id: Option<String>,
    pub name: Option<String>,
    /// The id of the user with whom a role session ends.
    pub source_user: Option<String>,
    /// The session policy, decoded and as it is stored.
    pub policy: Option<(Policy, String)>,
    /// Only its own key pair.
    pub keys: Keys,
    until_seconds: u64,
}

/// The token cache for one set of root keys. Validating a token and deriving its signing key takes seven HMACs, and a client sends the same
/// token with every request.
#[derive(Default)]
pub(crate) struct KnownTokens(RefCell<HashMap<String, Rc<Session>>>);

impl KnownTokens {
    /// Validates a session token for this access key.
    pub(crate) fn read(&self, token: &str, access_key: &str, owner: &Keys, now_seconds: u64) -> Result<Rc<Session>, Failure> {
        let mut known = self.0.borrow_mut();
        let is_good = |session: &&Rc<Session>| session.until_seconds > now_seconds && session.keys.has(access_key);
        if let Some(session) = known.get(token).filter(is_good) {
            return Ok(session.clone());
        }
        let session = Rc::new(read(token, access_key, owner, now_seconds)?);
        if known.len() >= MAX_TOKENS {
            known.clear();
        }
        known.insert(token.to_owned(), session.clone());
        Ok(session)
    }
}

fn read(token: &str, access_key: &str, owner: &Keys, now_seconds: u64) -> Result<Session, Failure> {
    let invalid = || Failure::plain(code::InvalidToken);
    let (text, mac) = token.split_once('.').ok_or_else(invalid)?;
    let text = from_base64(text).ok_or_else(invalid)?;
    let signed = |key: &[u8; 32]| is_equal_in_constant_time(hex(&hmac(key, &text)).as_bytes(), mac.as_bytes());
    let session_key = owner
        .secrets()
        .map(|secret| hmac(secret, PURPOSE))
        .find(signed)
        .ok_or_else(invalid)?;
    let text = std::str::from_utf8(&text).map_err(|_| invalid())?;
    let decoded = Record::decode(text).map_err(|_| invalid())?;
    let [record, key, until, id, name] = ["record", "key", "until", "id", "name"].map(|keyword| decoded.get(keyword));
    let (Some(record), Some(key), Some(Ok(until))) = (record, key, until.map(str::parse::<u64>)) else {
        return Err(invalid());
    };
    if key != access_key {
        return Err(invalid());
    }
    if until <= now_seconds {
        return Err(Failure::plain(code::ExpiredToken));
    }
    let mut secret_key = hex(&hmac(&session_key, ["secret ", key].concat().as_bytes()));
    secret_key.truncate(SECRET_DIGITS);
    Ok(Session {
        record: record.to_owned(),
        id: id.map(str::to_owned),
        name: name.map(str::to_owned),
        source_user: decoded.get("source").map(str::to_owned),
        policy: decoded
            .get("limited")
            .map(|_| (decoded.policy, decoded.encoded_statements.to_owned())),
        keys: Keys::of_session(Identity {
            access_key: key.to_owned(),
            secret_key,
        }),
        until_seconds: until,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::encoding::base64;

    fn owner() -> Keys {
        Keys::of(["old", "new"].map(|secret| Identity {
            access_key: secret.to_owned(),
            secret_key: secret.to_owned(),
        }))
    }

    /// The same as in `test/node/identity/session-token.test.ts`.
    const TOKEN: &str = "cmVjb3JkIHJvbGUuY2kKa2V5IEFTSUFYCnVudGlsIDIwMDAKbGltaXRlZAphbGxvdwphY3Rpb24gczM6Z2V0b2JqZWN0CnJlc291cmNlICoK";

    fn token(secret: &str) -> String {
        let text = from_base64(TOKEN).expect("base64");
        let key = hmac(secret.as_bytes(), PURPOSE);
        [TOKEN, ".", &hex(&hmac(&key, &text))].concat()
    }

    #[test]
    fn the_control_plane_makes_the_same() {
        let mac = "090a2bd6b9c8507b2594371a331501a3a435ab383f9d75569540dcdbefdabf41";
        assert_eq!(token("new"), [TOKEN, ".", mac].concat());
        let session = read(&token("new"), "ASIAX", &owner(), 0).expect("a token");
        let secrets: Vec<&[u8]> = session.keys.secrets().collect();
        assert_eq!(secrets, [b"b0fbf66d49ad0c14cf695607ffb47dffd40637a4"]);
    }

    #[test]
    fn a_token_is_good_for_its_key_and_its_time() {
        for secret in ["old", "new"] {
            let session = read(&token(secret), "ASIAX", &owner(), 1999).expect("a token");
            assert_eq!(session.record, "role.ci");
            assert!(session.policy.is_some() && session.keys.has("ASIAX"));
        }
        let known = KnownTokens::default();
        let refused = |token: &str, key, now| known.read(token, key, &owner(), now).map(|_| ()).map_err(|failure| failure.code);
        assert_eq!(refused(&token("new"), "ASIAX", 1999), Ok(()), "from here on it is remembered");
        assert_eq!(refused(&token("new"), "ASIAX", 2000), Err("ExpiredToken"));
        assert_eq!(refused(&token("new"), "ASIAY", 1999), Err("InvalidToken"));
        assert_eq!(refused(&token("other"), "ASIAX", 1999), Err("InvalidToken"));
        let longer = base64(b"record role.admin\nkey ASIAX\nuntil 9999\n");
        let forged = token("new").replace(TOKEN, &longer);
        assert_eq!(refused(&forged, "ASIAX", 1999), Err("InvalidToken"));
        for broken in ["", ".", "x", TOKEN] {
            assert_eq!(refused(broken, "ASIAX", 1999), Err("InvalidToken"), "{broken}");
        }
    }
}
