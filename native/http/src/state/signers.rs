//! Those who sign with keys of their own: users and roles. Each access key has a record, which is a hidden bucket with the setting `signer`
//! (`node/identity`), and so has each role, for sessions. Each core reads a record when it is needed, and again when it has changed:
//!
//! ```text
//! user alice          or `role NAME`
//! id AIDA...          never changes; a role that is made anew has another one
//! path /staff/
//! tag team            a tag, and in the next line its value
//! is vision
//! secret wJalrXUtn    the secret key; a role has none
//! until 1798027200    when the key expires, in seconds since 1970
//! allow               statements of all policies that he has
//! action s3:*
//! resource *
//! ```

use crate::Identity;
use crate::auth::keys::Keys;
use crate::auth::session_token::Session;
use crate::message::short_text::ShortText;
use crate::objects::Objects;
use foldhash::HashMap;
use openlake_object::{BucketView, Signer, StoreError};
use openlake_policy::{Principal, Question, Rules, Verdict};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// The hidden bucket of a record has this name, and behind it `key.` and an access key, or `role.` and its name.
const PREFIX: &str = ".openlake.";
const SETTING: &str = "signer";
/// More keys are not remembered at a time.
const MOST_KEYS: usize = 65_536;
/// Longer access keys and names are nobody's.
const NAME_CHARACTERS: usize = 160;

/// What a record says.
pub(crate) struct KnownSigner {
    /// That of the record.
    key: String,
    is_role: bool,
    name: String,
    pub id: Option<String>,
    /// When the key expires, in seconds since 1970.
    pub until_seconds: Option<u64>,
    /// As the control plane rendered them.
    pub text: Rc<str>,
    pub rules: Rules,
    /// The key pair of the access key; of a role none.
    pub keys: Keys,
    /// The hour since 1970 in which this core last told that it is in use.
    told_hour: Cell<u64>,
    /// Sent with each request to a drive, so that none is served after the record has changed.
    pub record: Signer,
}

impl KnownSigner {
    fn new(key: &str, record: Signer, text: Rc<str>) -> Option<KnownSigner> {
        let word = |wanted: &str| {
            text.lines()
                .find_map(|line| line.split_once(' ').filter(|(word, _)| *word == wanted))
        };
        let (kind, name) = word("user").or(word("role"))?;
        let pair = word("secret").zip(key.strip_prefix("key."));
        Some(KnownSigner {
            key: key.to_owned(),
            is_role: kind == "role",
            name: name.to_owned(),
            id: word("id").map(|(_, id)| id.to_owned()),
            until_seconds: word("until").map(|(_, seconds)| seconds.parse().unwrap_or(0)),
            rules: Rules::parse(&text),
            keys: Keys::of(pair.map(|((_, secret_key), access_key)| Identity {
                access_key: access_key.to_owned(),
                secret_key: secret_key.to_owned(),
            })),
            told_hour: Cell::new(0),
            record,
            text: text.clone(),
        })
    }
    /// Whether the record still says the same. Asks a quorum.
    pub(crate) async fn is_unchanged<O: Objects>(&self, signers: &KnownSigners, objects: &O) -> Result<bool, StoreError> {
        let now = signers.read(objects, &self.key, true).await.or_else(nobody_if_gone)?;
        Ok(now.is_some_and(|now| now.record == self.record))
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
        if self.told_hour.replace(hour) == hour {
            return None;
        }
        self.key.strip_prefix("key.").or(self.id.as_deref()).map(str::to_owned)
    }
    /// What the record says of the user or role besides; none of his policies.
    fn about(&self) -> impl Iterator<Item = (&str, &str)> {
        let lines = self.text.lines().take_while(|line| !matches!(*line, "allow" | "deny"));
        lines.filter_map(|line| line.split_once(' '))
    }
    /// The record's statements alone. Behind another policy, the lines of its tags would be read as values of a condition.
    pub(crate) fn statements(&self) -> String {
        let lines = self.text.lines().skip_while(|line| !matches!(*line, "allow" | "deny"));
        lines.collect::<Vec<_>>().join("\n")
    }
    /// The value behind a word.
    pub(crate) fn word(&self, wanted: &str) -> Option<&str> {
        self.about().find(|(word, _)| *word == wanted).map(|(_, value)| value)
    }
    /// Keys and values of his tags.
    pub(crate) fn tags(&self) -> Vec<(&str, &str)> {
        let lines: Vec<_> = self.about().collect();
        let pairs = lines.iter().zip(lines.iter().skip(1));
        pairs
            .filter(|((word, _), _)| *word == "tag")
            .map(|((_, key), (_, value))| (*key, *value))
            .collect()
    }
}

/// Who signed a request: by a key of his own, or by that of a session.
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
    /// What the limits of his session say, if it has some.
    pub(crate) fn judge_limits(&self, question: &Question<'_>) -> Option<Verdict> {
        let limits = self.session.as_ref()?.limits.as_ref();
        limits.map(|(rules, _)| rules.judge(question))
    }
    /// What he may do, together with the rules of a bucket.
    pub(crate) fn judge(&self, question: &Question<'_>, of_bucket: Verdict) -> Verdict {
        let verdict = self.who.rules.judge(question).and(of_bucket);
        match self.judge_limits(question) {
            // A session may do what both say.
            Some(Verdict::Silent) if verdict == Verdict::Allowed => Verdict::Silent,
            Some(Verdict::Denied) => Verdict::Denied,
            _ => verdict,
        }
    }
}

/// A record as it was read.
struct Known {
    /// The name of its hidden bucket.
    bucket: String,
    view: BucketView,
    /// `None`: nobody can sign by it.
    signer: Option<Rc<KnownSigner>>,
}

/// The signers that one core knows, by `key.ACCESSKEY` or `role.NAME`.
#[derive(Default)]
pub(crate) struct KnownSigners(RefCell<HashMap<String, Rc<Known>>>);

impl KnownSigners {
    /// The signer of such a name, which may come in two parts, as this node knows it. What it missed, the first drive tells that it asks.
    pub(crate) async fn of<O: Objects>(&self, objects: &O, key: [&str; 2]) -> Result<Option<Rc<KnownSigner>>, StoreError> {
        if let Some(known) = self.remembered(key) {
            match objects.bucket(&known.bucket).await {
                Ok(view) if view == known.view => return Ok(known.signer.clone()),
                Ok(_) => {}
                Err(error) => return nobody_if_gone(error),
            }
        }
        // Boxed, as it is large and rare, and every request would carry it.
        Box::pin(self.read(objects, &key.concat(), false)).await.or_else(nobody_if_gone)
    }
    fn remembered(&self, key: [&str; 2]) -> Option<Rc<Known>> {
        self.0.borrow().get(ShortText::joined(&key).as_str()).cloned()
    }
    /// `newest`: as the record is now, which asks a quorum.
    async fn read<O: Objects>(&self, objects: &O, key: &str, newest: bool) -> Result<Option<Rc<KnownSigner>>, StoreError> {
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.+=,@".contains(&byte);
        if key.len() > NAME_CHARACTERS || !key.bytes().all(is_name) {
            return Ok(None);
        }
        let bucket = [PREFIX, key].concat();
        let text = if newest {
            objects.bucket_setting(&bucket, SETTING, true).await?
        } else {
            None
        };
        // Found before the record is read: what is written meanwhile comes with a later revision.
        let view = objects.bucket(&bucket).await?;
        // Another request may have read it meanwhile.
        if let Some(known) = self.remembered([key, ""]).filter(|known| known.view == view) {
            return Ok(known.signer.clone());
        }
        let text = match text {
            Some(text) => Some(text),
            None => objects.bucket_setting(&bucket, SETTING, false).await?,
        };
        let record = Signer {
            id: view.id,
            revision: view.revision,
        };
        let signer = text.and_then(|text| KnownSigner::new(key, record, text)).map(Rc::new);
        let mut known = self.0.borrow_mut();
        if known.len() >= MOST_KEYS {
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

fn nobody_if_gone(error: StoreError) -> Result<Option<Rc<KnownSigner>>, StoreError> {
    match error {
        StoreError::NoSuchBucket => Ok(None),
        other => Err(other),
    }
}
