//! One core's users and buckets with their rate limits.

use crate::load::ledger::LoadLedger;
use crate::load::subject::{Subject, SubjectKind};
use crate::load::tally::Tally;
use crate::objects::Objects;
use crate::state::parsed_settings::ParsedSettings;
use crate::state::signers::{KnownSigner, KnownSigners};
use openlake_io::Runtime;
use openlake_object::BucketView;
use openlake_policy::Principal;
use openlake_qos::{Limiter, RateLimit};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Weak};
use std::time::Duration;

const SETTING: &str = "rate-limit";
/// The erasure set of the setting may be unavailable while that of the object is not. The previous limit applies then.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

pub(crate) struct Subjects {
    runtime: Runtime,
    ledger: Arc<LoadLedger>,
    pub tally: Arc<Tally>,
    pub root: Rc<Subject>,
    pub anonymous: Rc<Subject>,
    buckets: ParsedSettings<Rc<Subject>>,
    /// By the name of the signer record or the bucket.
    limiters: RefCell<BTreeMap<(SubjectKind, String), Weak<Limiter>>>,
}

impl Subjects {
    pub fn new(runtime: &Runtime, ledger: Arc<LoadLedger>) -> Subjects {
        let unlimited = |principal: Principal<'_>| {
            let subject = ledger.subject(SubjectKind::User, &principal.to_string(), RateLimit::default(), runtime.now());
            Rc::new(subject)
        };
        Subjects {
            runtime: runtime.clone(),
            tally: ledger.new_tally(),
            root: unlimited(Principal::Root),
            anonymous: unlimited(Principal::Anonymous),
            buckets: ParsedSettings::new(SETTING, LOOKUP_TIMEOUT),
            limiters: RefCell::default(),
            ledger,
        }
    }

    pub fn of_signer(&self, signer: &KnownSigner) -> Rc<Subject> {
        let new = || {
            let name = signer.principal().to_string();
            let subject = self.ledger.subject(SubjectKind::User, &name, signer.rate_limit, self.runtime.now());
            self.note_limiter(&signer.key, &subject);
            Rc::new(subject)
        };
        signer.subject.get_or_init(new).clone()
    }

    pub async fn of_bucket<O: Objects>(&self, objects: &O, name: &str, view: BucketView) -> Rc<Subject> {
        match self.buckets.cached(view) {
            Some(subject) => subject,
            None => Box::pin(self.read_bucket(objects, name, view)).await,
        }
    }

    async fn read_bucket<O: Objects>(&self, objects: &O, name: &str, view: BucketView) -> Rc<Subject> {
        let (runtime, ledger, bucket) = (self.runtime.clone(), self.ledger.clone(), name.to_owned());
        let with_limit = move |limit| Rc::new(ledger.subject(SubjectKind::Bucket, &bucket, limit, runtime.now()));
        let new = with_limit.clone();
        let parse = move |text: Option<Rc<str>>| new(limit_in(text.as_deref().unwrap_or_default()));
        let read = self.buckets.read(&self.runtime, objects, (name, view), parse).await;
        let subject = read.unwrap_or_else(|| with_limit(self.ledger.known_limit(SubjectKind::Bucket, name)));
        self.note_limiter(name, &subject);
        subject
    }

    fn note_limiter(&self, record: &str, subject: &Subject) {
        if let Some(limiter) = &subject.limiter {
            self.limiters
                .borrow_mut()
                .insert((subject.kind, record.to_owned()), Arc::downgrade(limiter));
        }
    }

    /// Reads again the limits that delay a transfer. Otherwise it would learn of a change only from another request to this node.
    pub async fn refresh<O: Objects>(&self, objects: &O, signers: &KnownSigners) {
        let mut delaying = Vec::new();
        self.limiters.borrow_mut().retain(|record, limiter| {
            let Some(limiter) = limiter.upgrade() else { return false };
            delaying.extend(limiter.has_debt().then(|| record.clone()));
            true
        });
        for (kind, name) in delaying {
            if kind == SubjectKind::User {
                if let Ok(Some(signer)) = signers.of(objects, [&name, ""]).await {
                    self.of_signer(&signer);
                }
            } else if let Ok(view) = objects.bucket(&name).await {
                self.of_bucket(objects, &name, view).await;
            }
        }
    }
}

fn limit_in(text: &str) -> RateLimit {
    RateLimit::read(|keyword| text.lines().find_map(|line| line.strip_prefix(keyword)?.strip_prefix(' ')))
}
