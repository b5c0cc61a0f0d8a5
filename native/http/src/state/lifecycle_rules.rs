//! The lifecycle rules of buckets, parsed once for each revision of a bucket by each core.
//!
//! They only add headers to replies. So no request fails if they cannot be read, and only the first ones wait for the attempt.

use crate::objects::Objects;
use foldhash::HashMap;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, Shared};
use openlake_io::{Instant, Runtime};
use openlake_object::{BucketView, LifecycleRules};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

const SETTING: &str = "lifecycle";
/// More buckets are not cached at a time.
const MAX_BUCKETS: usize = 4096;
/// How long requests wait for a lookup, from its start.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The retry delay of a failed lookup, from its start.
const PAUSE: Duration = Duration::from_secs(30);

/// `None`: the bucket has no rules.
type Rules = Option<Rc<LifecycleRules>>;

#[derive(Clone)]
struct Lookup {
    view: BucketView,
    started: Instant,
    /// Zero after a failure.
    timeout: Duration,
    /// `None`: it failed.
    outcome: Shared<LocalBoxFuture<'static, Option<Rules>>>,
}

/// By the id of the bucket.
#[derive(Default)]
pub(crate) struct KnownLifecycleRules(RefCell<HashMap<u64, Lookup>>);

impl KnownLifecycleRules {
    /// The rules of a bucket, if it has any and they are available.
    pub(crate) async fn of<O: Objects>(&self, runtime: &Runtime, objects: &O, bucket: &str) -> Rules {
        let view = objects.bucket(bucket).await.ok()?;
        if let Some(lookup) = self.0.borrow().get(&view.id)
            && lookup.view == view
            && let Some(Some(rules)) = lookup.outcome.peek()
        {
            return rules.clone();
        }
        let lookup = self.lookup(runtime, objects, bucket, view);
        let left = lookup.timeout.checked_sub(runtime.now().since(lookup.started))?;
        Box::pin(runtime.timeout(left, lookup.outcome)).await.ok()??
    }

    /// The lookup for this revision, which starts now unless there is a recent one.
    fn lookup<O: Objects>(&self, runtime: &Runtime, objects: &O, bucket: &str, view: BucketView) -> Lookup {
        let mut known = self.0.borrow_mut();
        let started = runtime.now();
        let timeout = match known.get(&view.id).filter(|lookup| lookup.view == view) {
            Some(lookup) if lookup.outcome.peek().is_none() || started.since(lookup.started) < PAUSE => return lookup.clone(),
            Some(_) => Duration::ZERO,
            None => TIMEOUT,
        };
        let (objects, bucket) = (objects.clone(), bucket.to_owned());
        let read = async move {
            let text = objects.bucket_setting(&bucket, SETTING, false).await.ok()?;
            Some(text.map(|text| Rc::new(LifecycleRules::parse(&text))))
        };
        let outcome = read.boxed_local().shared();
        runtime.spawn(outcome.clone().map(drop));
        if known.len() >= MAX_BUCKETS {
            known.clear();
        }
        let lookup = Lookup {
            view,
            started,
            timeout,
            outcome,
        };
        known.insert(view.id, lookup.clone());
        lookup
    }
}
