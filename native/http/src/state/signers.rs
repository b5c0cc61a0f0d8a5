//! The signer cache for users and roles. Each access key and each role has a record, which is a hidden bucket with the setting `signer`
//! (`node/identity`). A core reads a record on first use, and again after it changes:
//!
//! ```text
//! as-of 17            the change of the identities that it follows from
//! access-mark 12      since which change only its rate limit has changed; absent: the same as `as-of`
//! user alice          or `role NAME`
//! id AIDA...          never changes; a recreated role has a new one
//! path /staff/
//! legacy-name alice   the name in policies without bindings, if it is not the current one; may be empty
//! tag team            a tag, and in the next line its value
//! is vision
//! ended AIDA...       a deleted user, whose sessions of this role have ended
//! secret wJalrXUtn    the secret key; a role has none
//! until 1798027200    when the key expires, in seconds since 1970
//! requests-per-second 100     its rate limit; also `bytes-per-second`
//! allow               the statements of all its policies
//! action s3:*
//! resource *
//! ```

use crate::Identity;
use crate::auth::keys::Keys;
use crate::auth::session_token::Session;
use crate::load::subject::Subject;
use crate::message::short_text::ShortText;
use crate::objects::Objects;
use foldhash::{HashMap, HashSet};
use openlake_object::{BucketView, SignerView, StoreError};
use openlake_policy::{Policy, Principal, Record};
use openlake_qos::{RateLimit, User};
use std::cell::{Cell, OnceCell, RefCell};
use std::rc::Rc;

/// The name prefix of a record's hidden bucket. `key.` and an access key follow, or `role.` and a role name.
const PREFIX: &str = ".openlake.";
/// The maximum number of cached keys.
const MAX_KEYS: usize = 65_536;
/// No valid access key or name is longer.
const NAME_CHARACTERS: usize = 160;

/// A parsed record.
pub(crate) struct KnownSigner {
    /// That of the record.
    pub key: String,
    is_role: bool,
    name: String,
    pub id: Option<String>,
    /// When the key expires, in seconds since 1970.
    pub until_seconds: Option<u64>,
    pub path: Option<String>,
    pub legacy_name: Option<String>,
    /// Keys and values.
    pub tags: Vec<(String, String)>,
    /// The ids of deleted users, whose sessions of this role have ended.
    ended_users: HashSet<String>,
    /// All identity policies together.
    pub policy: Policy,
    /// The policy in its stored form, for the control plane.
    pub encoded_policy: String,
    /// The key pair of the access key; of a role none.
    pub keys: Keys,
    /// The hour since 1970 in which this core last reported its use.
    reported_hour: Cell<u64>,
    /// Sent with each request to a drive, so that none is served after the key or its permissions have changed.
    pub record: SignerView,
    /// The same for all keys and sessions of a user or a role.
    pub user: User,
    pub rate_limit: RateLimit,
    /// Made when a request with a valid signature first needs it.
    pub subject: OnceCell<Rc<Subject>>,
}

impl KnownSigner {
    /// `None`: the record names no user or role, or cannot be decoded.
    fn new(key: &str, view: BucketView, text: &str) -> Option<KnownSigner> {
        let decoded = Record::decode(text).ok()?;
        let tags = decoded.header.windows(2).filter_map(|lines| match lines {
            [("tag", key), ("is", value)] => Some(((*key).to_owned(), (*value).to_owned())),
            _ => None,
        });
        let ended = decoded.header.iter().filter(|(keyword, _)| *keyword == "ended");
        let pair = decoded.get("secret").zip(key.strip_prefix("key."));
        let name = decoded.get("user").or(decoded.get("role"))?;
        Some(KnownSigner {
            key: key.to_owned(),
            is_role: decoded.get("user").is_none(),
            name: name.to_owned(),
            user: User::named(decoded.get("id").unwrap_or(name)),
            rate_limit: RateLimit::read(|keyword| decoded.get(keyword)),
            subject: OnceCell::new(),
            id: decoded.get("id").map(str::to_owned),
            until_seconds: decoded.get("until").map(|seconds| seconds.parse().unwrap_or(0)),
            path: decoded.get("path").map(str::to_owned),
            legacy_name: decoded.get("legacy-name").map(str::to_owned),
            tags: tags.collect(),
            ended_users: ended.map(|(_, id)| (*id).to_owned()).collect(),
            keys: Keys::of(pair.map(|(secret_key, access_key)| Identity {
                access_key: access_key.to_owned(),
                secret_key: secret_key.to_owned(),
            })),
            reported_hour: Cell::new(0),
            record: SignerView::new(view, text),
            encoded_policy: decoded.encoded_statements.to_owned(),
            policy: decoded.policy,
        })
    }
    /// Whether the key and its permissions are unchanged, according to a quorum read.
    pub(crate) async fn is_unchanged<O: Objects>(&self, signers: &KnownSigners, objects: &O) -> Result<bool, StoreError> {
        let now = signers.read(objects, &self.key, true).await.or_else(unknown_if_gone)?;
        Ok(now.is_some_and(|now| self.record.has_access_of(now.record)))
    }
    /// Whether a session that names this record is still valid: its role was not recreated, and the user who began it was not deleted.
    pub(crate) fn honors(&self, session: &Session) -> bool {
        let is_recreated = session.id.as_ref().zip(self.id.as_ref()).is_some_and(|(taken, own)| taken != own);
        !is_recreated && session.source_user.as_ref().is_none_or(|user| !self.ended_users.contains(user))
    }
    pub(crate) fn principal(&self) -> Principal<'_> {
        match self.is_role {
            true => Principal::Role(&self.name),
            false => Principal::User(&self.name),
        }
    }
    /// An access key of a user, or the id of a role, the first time in each hour that this is asked.
    pub(crate) fn name_of_use(&self, now_seconds: u64) -> Option<String> {
        let hour = now_seconds / 3600;
        if self.reported_hour.replace(hour) == hour {
            return None;
        }
        self.key.strip_prefix("key.").or(self.id.as_deref()).map(str::to_owned)
    }
}

/// The signer of a request, with a long-term access key or temporary credentials.
#[derive(Clone)]
pub(crate) struct Signing {
    pub who: Rc<KnownSigner>,
    pub session: Option<Rc<Session>>,
}

impl Signing {
    /// The key pair that the request must be signed with.
    pub(crate) fn keys(&self) -> &Keys {
        self.session.as_ref().map_or(&self.who.keys, |session| &session.keys)
    }
    /// The session policy, decoded and as it is stored.
    pub(crate) fn session_policy(&self) -> Option<&(Policy, String)> {
        self.session.as_ref()?.policy.as_ref()
    }
}

/// A record as it was read.
struct Known {
    /// The name of its hidden bucket.
    bucket: String,
    view: BucketView,
    /// `None` if the key does not exist.
    signer: Option<Rc<KnownSigner>>,
}

/// One core's signer cache, by `key.ACCESSKEY` or `role.NAME`.
#[derive(Default)]
pub(crate) struct KnownSigners(RefCell<HashMap<String, Rc<Known>>>);

impl KnownSigners {
    /// The cached signer with this name, which may be given in two parts. If this node missed a change, the first drive that the request
    /// reaches reports it.
    pub(crate) async fn of<O: Objects>(&self, objects: &O, key: [&str; 2]) -> Result<Option<Rc<KnownSigner>>, StoreError> {
        if let Some(known) = self.cached(key) {
            match objects.signer_record(&known.bucket).await {
                Ok(view) if view == known.view => return Ok(known.signer.clone()),
                Ok(_) => {}
                Err(error) => return unknown_if_gone(error),
            }
        }
        // Boxed, as it is large and rare, and every request would carry it.
        Box::pin(self.read(objects, &key.concat(), false)).await.or_else(unknown_if_gone)
    }
    /// The user whose record has this id, as a grant names it.
    pub(crate) async fn user_of_record<O: Objects>(&self, objects: &O, id: u64) -> Option<User> {
        let bucket = objects.holder()?.signer_record_name(id)?;
        Some(self.of(objects, [bucket.strip_prefix(PREFIX)?, ""]).await.ok()??.user)
    }
    fn cached(&self, key: [&str; 2]) -> Option<Rc<Known>> {
        self.0.borrow().get(ShortText::joined(&key).as_str()).cloned()
    }
    /// `newest`: as the record is now, which asks a quorum.
    async fn read<O: Objects>(&self, objects: &O, key: &str, newest: bool) -> Result<Option<Rc<KnownSigner>>, StoreError> {
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.+=,@".contains(&byte);
        if key.len() > NAME_CHARACTERS || !key.bytes().all(is_name) {
            return Ok(None);
        }
        let bucket = [PREFIX, key].concat();
        if newest {
            objects.signer_text(&bucket, true).await?;
        }
        // Found before the record is read: what is written meanwhile comes with a later revision.
        let view = objects.signer_record(&bucket).await?;
        // Another request may have read it meanwhile.
        if let Some(known) = self.cached([key, ""]).filter(|known| known.view == view) {
            return Ok(known.signer.clone());
        }
        let text = objects.signer_text(&bucket, false).await?;
        let signer = text.and_then(|text| KnownSigner::new(key, view, &text)).map(Rc::new);
        let mut known = self.0.borrow_mut();
        if known.len() >= MAX_KEYS {
            known.clear();
        }
        let read = Known {
            bucket,
            view,
            signer: signer.clone(),
        };
        known.insert(key.to_owned(), Rc::new(read));
        Ok(signer)
    }
}

fn unknown_if_gone(error: StoreError) -> Result<Option<Rc<KnownSigner>>, StoreError> {
    match error {
        StoreError::NoSuchBucket => Ok(None),
        other => Err(other),
    }
}
