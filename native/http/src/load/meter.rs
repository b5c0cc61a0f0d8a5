//! Counts a connection's current request for its user and its bucket, and paces it by their limits.

use crate::errors::Failure;
use crate::load::subject::Subject;
use crate::load::tally::{Load, Tally};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_io::Runtime;
use openlake_qos::{Reservation, Unit};
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A transfer is counted whenever it has moved this much, so that a long one shows while it runs.
const COUNT_EVERY_BYTES: u64 = 256 << 10;

/// Below this limit, a stripe keeps its memory for long even if no other body waits for the limit.
const LOW_BYTES_PER_SECOND: u64 = 8 << 20;

/// Where the object bytes of a request go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    Read,
    Write,
}

/// The wait until a limit allows what was noted.
pub(crate) type Pacing = LocalBoxFuture<'static, ()>;

pub(crate) struct Meter {
    runtime: Runtime,
    tally: Arc<Tally>,
    request: RefCell<MeteredRequest>,
}

#[derive(Default)]
struct MeteredRequest {
    user: Option<Rc<Subject>>,
    bucket: Option<Rc<Subject>>,
    /// Limits apply, and there is one.
    is_limited: bool,
    is_root: bool,
    direction: Option<Direction>,
    moved_bytes: u64,
    counted_bytes: u64,
    /// The keys of a batch beyond the first.
    further_requests: u64,
    paced: Duration,
}

impl MeteredRequest {
    fn subjects(&self) -> impl Iterator<Item = &Subject> {
        self.user.iter().chain(&self.bucket).map(|subject| &**subject)
    }

    /// Those whose limit of this unit applies.
    fn limiting(&self, unit: Unit) -> impl Iterator<Item = &Subject> {
        let applies = move |subject: &&Subject| self.is_limited && subject.limiter_of(unit).is_some();
        self.subjects().filter(applies)
    }

    fn take_uncounted_bytes(&mut self) -> Load {
        let bytes = self.moved_bytes - std::mem::replace(&mut self.counted_bytes, self.moved_bytes);
        let of = |direction| if self.direction == Some(direction) { bytes } else { 0 };
        Load {
            read_bytes: of(Direction::Read),
            write_bytes: of(Direction::Write),
            ..Load::default()
        }
    }
}

impl Meter {
    pub fn new(runtime: &Runtime, tally: Arc<Tally>) -> Rc<Meter> {
        Rc::new(Meter {
            runtime: runtime.clone(),
            tally,
            request: RefCell::default(),
        })
    }

    /// Charges the request to a user whose signature is verified. No limit applies to the root user.
    pub fn admit_user(&self, user: Rc<Subject>, is_root: bool) -> Result<(), Failure> {
        let mut request = self.request.borrow_mut();
        (request.is_root, request.is_limited) = (is_root, user.limiter.is_some());
        let user = request.user.insert(user);
        match user.limiter_of(Unit::Requests) {
            Some(limiter) if !limiter.admit_request(self.runtime.now()) => Err(user.refusal(Unit::Requests)),
            _ => Ok(()),
        }
    }

    /// Charges an authorized request to its bucket too. If that refuses it, the user is not charged.
    pub fn admit_bucket(&self, bucket: Rc<Subject>, direction: Option<Direction>) -> Result<(), Failure> {
        let mut request = self.request.borrow_mut();
        request.is_limited |= bucket.limiter.is_some() && !request.is_root;
        (request.bucket, request.direction) = (Some(bucket), direction);
        if !request.is_limited {
            return Ok(());
        }
        let Some(refusal) = self.refusal_after_authorization(&request) else {
            return Ok(());
        };
        if let Some(limiter) = request.user.as_ref().and_then(|user| user.limiter_of(Unit::Requests)) {
            limiter.refund_request();
        }
        Err(refusal)
    }

    fn refusal_after_authorization(&self, request: &MeteredRequest) -> Option<Failure> {
        let now = self.runtime.now();
        let has_backlog = |subject: &&Subject| subject.limiter.as_ref().is_some_and(|limiter| limiter.has_byte_backlog(now));
        if request.direction.is_some()
            && let Some(subject) = request.limiting(Unit::Bytes).find(has_backlog)
        {
            return Some(subject.refusal(Unit::Bytes));
        }
        let bucket = request.bucket.as_ref()?;
        let is_admitted = bucket.limiter_of(Unit::Requests)?.admit_request(now);
        (!is_admitted).then(|| bucket.refusal(Unit::Requests))
    }

    /// Counts the request without any limit, because an earlier step of its transfer was admitted.
    pub fn attribute(&self, user: Rc<Subject>, bucket: Option<Rc<Subject>>, direction: Direction) {
        let mut request = self.request.borrow_mut();
        (request.user, request.bucket, request.direction) = (Some(user), bucket, Some(direction));
    }

    /// The request counts for nobody.
    pub fn forget(&self) {
        self.request.take();
    }

    /// Whether the request's bytes must pass through this node, where they can be paced.
    pub fn limits_bytes(&self) -> bool {
        self.request.borrow().limiting(Unit::Bytes).next().is_some()
    }

    /// Whether a limit will slow the request's body down. A high one that is not reached does not.
    pub fn slows_body(&self) -> bool {
        let request = self.request.borrow();
        let is_slow = |subject: &Subject| {
            let is_reached = subject.limiter.as_ref().is_some_and(|limiter| limiter.has_debt());
            is_reached || subject.limit.bytes_per_second < Some(LOW_BYTES_PER_SECOND)
        };
        request.direction.is_some() && request.limiting(Unit::Bytes).any(is_slow)
    }

    /// The refusal of the request's limit of bytes, if it has one.
    pub fn refusal_of_paced(&self) -> Option<Failure> {
        let request = self.request.borrow();
        request.limiting(Unit::Bytes).next().map(|subject| subject.refusal(Unit::Bytes))
    }

    /// The limit that may delay the request. `is_batch`: its keys are paced too.
    pub fn pacing_limit(&self, is_batch: bool) -> Option<&'static str> {
        let request = self.request.borrow();
        let name = |unit| request.limiting(unit).next().map(|subject| subject.limit_name(unit));
        request.direction.filter(|_| request.is_limited)?;
        name(Unit::Bytes).or_else(|| name(Unit::Requests).filter(|_| is_batch))
    }

    /// Notes bytes of a body, which count only if the request moves object bytes in this direction.
    pub fn note_bytes(self: &Rc<Self>, direction: Direction, bytes: u64) -> Option<Pacing> {
        let mut request = self.request.borrow_mut();
        if request.direction != Some(direction) || bytes == 0 {
            return None;
        }
        if request.moved_bytes - request.counted_bytes >= COUNT_EVERY_BYTES {
            let load = request.take_uncounted_bytes();
            self.tally.add(request.subjects(), load);
        }
        request.moved_bytes += bytes;
        self.pace(&request, Unit::Bytes, bytes)
    }

    /// Notes one more key of a batch whose response can wait.
    pub fn note_key(self: &Rc<Self>) -> Option<Pacing> {
        let mut request = self.request.borrow_mut();
        request.further_requests += 1;
        self.pace(&request, Unit::Requests, 1)
    }

    /// Notes further keys of a batch that is answered at once. Later requests pay for them.
    pub fn charge_keys(&self, count: u64) {
        let mut request = self.request.borrow_mut();
        request.further_requests += count;
        for limiter in request.limiting(Unit::Requests).filter_map(|subject| subject.limiter.as_ref()) {
            limiter.charge_requests(count, self.runtime.now());
        }
    }

    fn pace(self: &Rc<Self>, request: &MeteredRequest, unit: Unit, amount: u64) -> Option<Pacing> {
        if !request.is_limited {
            return None;
        }
        let began = self.runtime.now();
        let limiters = request.limiting(unit).filter_map(|subject| subject.limiter.as_ref());
        let mut pending: Vec<Reservation> = limiters.map(|limiter| limiter.reserve(unit, amount, began)).collect();
        pending.retain_mut(|reservation| reservation.delay(began).is_some());
        if pending.is_empty() {
            return None;
        }
        let meter = self.clone();
        let wait = async move {
            for mut reservation in pending {
                while let Some(delay) = reservation.delay(meter.runtime.now()) {
                    meter.runtime.sleep(delay).await;
                }
            }
            meter.request.borrow_mut().paced += meter.runtime.now().since(began);
        };
        Some(wait.boxed_local())
    }

    /// How long limits have delayed the request.
    pub fn paced(&self) -> Duration {
        self.request.borrow().paced
    }

    /// Counts the rest of the request. `object_bytes` includes those that went by RDMA, or between the client and their holders.
    pub fn end(&self, object_bytes: u64, is_refusal: bool) {
        let mut request = self.request.take();
        request.moved_bytes = request.moved_bytes.max(object_bytes);
        let load = Load {
            requests: 1 + request.further_requests,
            refusals: is_refusal.into(),
            ..request.take_uncounted_bytes()
        };
        if request.user.is_some() {
            self.tally.add(request.subjects(), load);
        }
    }
}
