//! One core's cache of what the control plane says about links. Connections outlast its renewals.

use crate::access::{Access, AccessReply, AccessSource, WantedAccess};
use crate::bucket::{Call, RemoteBucket, Remotes, Target};
use crate::error::{Fault, RemoteError};
use crate::s3_bucket::S3Bucket;
use crate::service::{ServerTrust, Service};
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, Shared};
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// How long an answer is used without asking again, and how long a failure.
const FRESH: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_secs(1);
/// How long an answer is used while no other comes, and how long callers wait before they fall back on it.
const GRACE: Duration = Duration::from_secs(60);
const FALLBACK_DELAY: Duration = Duration::from_millis(500);
/// Longer than the control plane's timeout for DNS.
const DEADLINE: Duration = Duration::from_secs(20);

type Opened = Result<Rc<S3Bucket>, RemoteError>;
type Renewal = Shared<LocalBoxFuture<'static, Opened>>;

/// The declared remotes, reached over HTTP.
#[derive(Clone)]
pub struct HttpRemotes {
    runtime: Runtime,
    source: Rc<dyn AccessSource>,
    links: Rc<RefCell<HashMap<LinkKey, CachedAccess>>>,
    services: Rc<RefCell<Vec<Weak<Service>>>>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct LinkKey {
    bucket: String,
    target: Target,
}

#[derive(Default)]
struct CachedAccess {
    /// The last answer, and when it came.
    answer: Option<(Instant, Opened)>,
    /// The last request, and when it began.
    renewal: Option<(Instant, Renewal)>,
}

impl HttpRemotes {
    pub fn new(runtime: &Runtime, source: Rc<dyn AccessSource>) -> HttpRemotes {
        HttpRemotes {
            runtime: runtime.clone(),
            source,
            links: Rc::default(),
            services: Rc::default(),
        }
    }

    async fn open_bucket(&self, key: LinkKey) -> Opened {
        let now = self.runtime.now();
        let (fallback, (began, renewal)) = {
            let mut links = self.links.borrow_mut();
            let link = links.entry(key.clone()).or_default();
            let previous = match &link.answer {
                Some((at, opened)) if now.since(*at) < if opened.is_ok() { FRESH } else { RETRY } => return opened.clone(),
                Some((at, Ok(bucket))) if now.since(*at) < GRACE => Some(bucket.clone()),
                _ => None,
            };
            let is_current = |(began, renewal): &(Instant, Renewal)| renewal.peek().is_none() || now.since(*began) < RETRY;
            let renewal = link.renewal.take().filter(is_current).unwrap_or_else(|| {
                let renewal = self.clone().renew(key, previous.clone()).boxed_local().shared();
                self.runtime.spawn(renewal.clone().map(drop));
                (now, renewal)
            });
            (previous, link.renewal.insert(renewal).clone())
        };
        let Some(fallback) = fallback else {
            return renewal.await;
        };
        match self.runtime.timeout(began.after(FALLBACK_DELAY).since(now), renewal).await {
            Ok(opened) if !is_transient(&opened) => opened,
            _ => Ok(fallback),
        }
    }

    async fn renew(self, key: LinkKey, previous: Option<Rc<S3Bucket>>) -> Opened {
        let wanted = WantedAccess {
            bucket: key.bucket.clone(),
            target: key.target.clone(),
            known_service: previous.as_ref().map(|bucket| bucket.service.id.clone()).unwrap_or_default(),
            are_keys_expired: previous.as_ref().is_some_and(|bucket| bucket.are_keys_expired.get()),
        };
        let opened = match self.runtime.timeout(DEADLINE, self.source.ask(wanted)).await {
            Ok(Some(reply)) => self.read(&reply, &key.target),
            _ => Err((Fault::Unavailable, "the control plane does not answer".to_owned())),
        };
        let opened = opened.map_err(|(fault, text)| RemoteError::new(fault, format!("remote {}: {text}", key.target.remote)));
        let (now, mut links) = (self.runtime.now(), self.links.borrow_mut());
        links.retain(|_, link| link.renewal.as_ref().is_some_and(|(began, _)| now.since(*began) < GRACE + DEADLINE));
        if !is_transient(&opened) {
            links.entry(key).or_default().answer = Some((now, opened.clone()));
        }
        opened
    }

    fn read(&self, reply: &AccessReply, target: &Target) -> Result<Rc<S3Bucket>, (Fault, String)> {
        let body = String::from_utf8_lossy(&reply.body);
        let (access, id) = match (reply.status, Access::read(reply), reply.field("service")) {
            (200, Some(access), Some(id)) => (access, id),
            (403, ..) => return Err((Fault::Suspended, body.into_owned())),
            (401, ..) => return Err((Fault::Denied, body.into_owned())),
            (503, ..) => return Err((Fault::Unavailable, body.into_owned())),
            (status, ..) => {
                return Err((
                    Fault::Unavailable,
                    format!("the control plane's reply (status {status}) is unusable"),
                ));
            }
        };
        let mut services = self.services.borrow_mut();
        services.retain(|service| service.strong_count() > 0);
        let known = services.iter().filter_map(Weak::upgrade).find(|service| service.id == id);
        let tls = reply.field("server-name").map(|name| ServerTrust { name, ca_pem: &body });
        let start = || Service::start(&self.runtime, id, tls).inspect(|service| services.push(Rc::downgrade(service)));
        let (service, target) = (known.map_or_else(start, Ok).map_err(|text| (Fault::Denied, text))?, target.clone());
        Ok(Rc::new(S3Bucket {
            service,
            access,
            target,
            are_keys_expired: Cell::new(false),
        }))
    }
}

impl Remotes for HttpRemotes {
    fn open<'a>(&'a self, bucket: &'a str, target: &'a Target) -> Call<'a, Rc<dyn RemoteBucket>> {
        Box::pin(async move {
            let (bucket, target) = (bucket.to_owned(), target.clone());
            Ok(self.open_bucket(LinkKey { bucket, target }).await? as Rc<dyn RemoteBucket>)
        })
    }
}

fn is_transient(opened: &Opened) -> bool {
    opened.as_ref().is_err_and(|error| error.fault == Fault::Unavailable)
}
