//! Checks one core's writes against quotas: reads a bucket's quota once per revision, and samples the bucket's usage.

use crate::bucket::buckets::Buckets;
use crate::bucket::quota_ledger::{Admission, Amount, QuotaDecision, QuotaLedger, QuotaRequest, SETTING, Sample};
use crate::bucket::settings;
use crate::bucket::usage::sum;
use crate::error::StoreError;
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use foldhash::HashMap;
use futures_channel::oneshot;
use futures_util::future::LocalBoxFuture;
use openlake_drive::Ballot;
use openlake_io::Instant;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How long a write waits for the quota to be read. Its erasure set may be unavailable while the object's is not.
const TIMEOUT: Duration = Duration::from_secs(1);
/// After a timeout, the previous quota applies for this long.
const ASK_AGAIN: Duration = Duration::from_secs(5);
/// Capacity of the cache, in buckets.
const MAX_BUCKETS: usize = 65_536;
/// Counting open uploads reads the record of every multipart object, so it is left out while this many more objects fit.
const AMPLE_ROOM_OBJECTS: u64 = 100_000;

#[derive(Clone, Copy)]
struct Known {
    revision: Ballot,
    quota: Amount,
    /// It could not be read, and what is known may be old.
    until: Option<Instant>,
}

/// Counts what drives do not know of a bucket's open uploads.
#[derive(Clone, Copy)]
pub(crate) struct UploadCounters {
    /// The bytes of their parts, if it can.
    pub part_bytes: for<'a> fn(&'a Rc<Coordinator>, BucketView) -> LocalBoxFuture<'a, Option<u64>>,
    /// How many there are at least.
    pub uploads: for<'a> fn(&'a Rc<Coordinator>, BucketView) -> LocalBoxFuture<'a, u64>,
}

/// Quotas as this core knows them.
pub(crate) struct Quotas {
    buckets: Rc<Buckets>,
    ledger: Arc<QuotaLedger>,
    counters: UploadCounters,
    known: RefCell<HashMap<u64, Known>>,
    /// Who waits for a look at which bucket.
    looks: RefCell<HashMap<u64, Vec<oneshot::Sender<()>>>>,
}

impl Quotas {
    pub fn new(buckets: &Rc<Buckets>, ledger: Arc<QuotaLedger>, counters: UploadCounters) -> Rc<Quotas> {
        Rc::new(Quotas {
            buckets: buckets.clone(),
            ledger,
            counters,
            known: RefCell::default(),
            looks: RefCell::default(),
        })
    }
    /// What a bucket may use, as of its revision that the request was made under. `name`: if it is at hand.
    pub async fn quota_of(&self, bucket: BucketView, name: Option<&str>) -> Amount {
        let runtime = &self.buckets.coordinator.runtime;
        let known = self.known.borrow().get(&bucket.id).copied();
        let is_current = |known: &Known| known.revision >= bucket.revision && known.until.is_none_or(|until| runtime.now() < until);
        if let Some(known) = known.filter(is_current) {
            return known.quota;
        }
        let Some(name) = name.map(str::to_owned).or_else(|| self.buckets.table.name_of(bucket.id)) else {
            return Amount::UNLIMITED;
        };
        let read = runtime
            .timeout(TIMEOUT, Box::pin(settings::read(&self.buckets, &name, SETTING)))
            .await;
        let (quota, until) = match read {
            Ok(Ok(Some(setting))) => (Amount::of_setting(&setting.text), None),
            Ok(Ok(None)) => (Amount::UNLIMITED, None),
            Ok(Err(_)) | Err(_) => {
                let before = known.map_or(Amount::UNLIMITED, |known| known.quota);
                (before, Some(self.buckets.coordinator.after(ASK_AGAIN)))
            }
        };
        if known.is_none_or(|known| known.quota != quota || known.revision < bucket.revision) {
            self.ledger.expire_sample(bucket.id);
        }
        let mut all = self.known.borrow_mut();
        if all.len() >= MAX_BUCKETS {
            all.clear();
        }
        let revision = bucket.revision;
        all.insert(bucket.id, Known { revision, quota, until });
        quota
    }
    /// Admits a write that adds `more`, or fails if it would exceed the quota. `None`: the bucket has no quota.
    pub async fn admit(self: &Rc<Quotas>, bucket: BucketView, more: Amount) -> Result<Option<Admission>, StoreError> {
        if !bucket.properties().has_quota {
            return Ok(None);
        }
        let quota = self.quota_of(bucket, None).await;
        if quota == Amount::UNLIMITED {
            return Ok(None);
        }
        let coordinator = &self.buckets.coordinator;
        let mut looks = 0;
        loop {
            let request = QuotaRequest {
                quota,
                more,
                now: coordinator.runtime.now(),
                nodes: coordinator.slots.layout().nodes.len() as u64,
                has_looked: looks > 0,
                may_look_again: looks < 2,
            };
            match self.ledger.evaluate(bucket.id, &request) {
                QuotaDecision::Admit { look } => {
                    if look {
                        drop(self.look(bucket, &request));
                    }
                    return Ok(Some(Admission {
                        ledger: self.ledger.clone(),
                        bucket: bucket.id,
                        more,
                    }));
                }
                QuotaDecision::Refuse(sample) => return Err(StoreError::QuotaExceeded(in_words(quota, sample, more))),
                QuotaDecision::Look => drop(self.look(bucket, &request).await),
            }
            looks += 1;
        }
    }
    /// The objects that count against a bucket's quota of so many.
    pub async fn counted_objects(&self, bucket: BucketView, max_objects: u64) -> u64 {
        let Sample { used, uploads } = self.sample(bucket, u64::MAX, max_objects).await;
        used.objects + uploads
    }
    /// Has the sums of a bucket renewed; all who ask meanwhile wait for the same.
    fn look(self: &Rc<Quotas>, view: BucketView, request: &QuotaRequest) -> oneshot::Receiver<()> {
        let (bucket, max_objects) = (view.id, request.quota.objects);
        let room_bytes = request.quota.bytes.saturating_sub(request.more.bytes);
        let room_bytes = room_bytes.saturating_sub(self.ledger.running(bucket).bytes);
        let (sender, receiver) = oneshot::channel();
        let is_first = {
            let mut looks = self.looks.borrow_mut();
            let waiting = looks.entry(bucket).or_default();
            waiting.push(sender);
            waiting.len() == 1
        };
        if is_first {
            let quotas = self.clone();
            let coordinator = &self.buckets.coordinator;
            coordinator.runtime.spawn(async move {
                let coordinator = &quotas.buckets.coordinator;
                let (began, seen) = (coordinator.runtime.now(), quotas.ledger.begin_look(bucket));
                let sample = quotas.sample(view, room_bytes, max_objects).await;
                quotas.ledger.end_look(bucket, began, seen, sample);
                let waiting = quotas.looks.borrow_mut().remove(&bucket).unwrap_or_default();
                for sender in waiting {
                    let _ = sender.send(());
                }
            });
        }
        receiver
    }
    /// The usage of a bucket and, near its limit of objects, its open uploads.
    async fn sample(&self, bucket: BucketView, room_bytes: u64, max_objects: u64) -> Sample {
        let used = self.used_by(bucket, room_bytes).await;
        if !(1..AMPLE_ROOM_OBJECTS).contains(&max_objects.saturating_sub(used.objects)) {
            return Sample { used, uploads: 0 };
        }
        let uploads = (self.counters.uploads)(&self.buckets.coordinator, bucket).await;
        // An upload that was completed meanwhile is not open any more, and only a later sum has its object.
        let used = self.used_by(bucket, room_bytes).await;
        Sample { used, uploads }
    }
    /// What counts against a bucket's quota. Parts of deleted objects stay a while for their readers; they are left out if it matters for
    /// staying within `room_bytes`.
    pub async fn used_by(&self, bucket: BucketView, room_bytes: u64) -> Amount {
        let coordinator = &self.buckets.coordinator;
        let usage = sum(coordinator, Some(bucket.id)).await.of(bucket.id);
        let used = Amount::of_usage(&usage);
        if used.bytes <= room_bytes || used.bytes - usage.loose_parts().1 > room_bytes {
            return used;
        }
        self.kept_by(bucket).await
    }
    /// The same, always without those parts if the open uploads can be counted.
    pub async fn kept_by(&self, bucket: BucketView) -> Amount {
        let coordinator = &self.buckets.coordinator;
        let open_bytes = (self.counters.part_bytes)(coordinator, bucket).await.unwrap_or(u64::MAX);
        // An upload that was completed meanwhile is not open any more, and only a later sum has its object.
        let usage = sum(coordinator, Some(bucket.id)).await.of(bucket.id);
        let used = Amount::of_usage(&usage);
        Amount {
            bytes: used.bytes - usage.loose_parts().1.saturating_sub(open_bytes),
            ..used
        }
    }
}

fn in_words(quota: Amount, Sample { used, uploads }: Sample, more: Amount) -> String {
    if used.objects.saturating_add(uploads).saturating_add(more.objects) > quota.objects {
        let counted = match uploads {
            0 => String::new(),
            _ => format!(", and {uploads} incomplete multipart uploads, which count until they are aborted"),
        };
        return format!(
            "The bucket's quota is {} objects, and it contains {}{counted}.",
            quota.objects, used.objects
        );
    }
    format!(
        "The bucket's quota is {} bytes, and it contains {}; this request would add {}.",
        quota.bytes, used.bytes, more.bytes
    )
}
