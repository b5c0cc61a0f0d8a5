//! A user or a bucket, as far as its load is concerned.

use crate::errors::{Failure, code, no_effect};
use openlake_qos::{Limiter, RateLimit, Unit};
use std::sync::Arc;

/// Names the limit that has refused a request, or that may have delayed it.
pub(crate) const RATE_LIMIT_HEADER: &str = "x-openlake-rate-limit";

/// Whether a rate limit has caused the failure.
pub(crate) fn is_rate_limited(failure: &Failure) -> bool {
    failure.headers.iter().any(|(name, _)| *name == RATE_LIMIT_HEADER)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SubjectKind {
    User,
    Bucket,
}

/// It is replaced when its record changes.
pub(crate) struct Subject {
    pub kind: SubjectKind,
    /// A bucket's name, or a principal such as `user alice`.
    pub name: Arc<str>,
    pub limit: RateLimit,
    /// `None` without a limit.
    pub limiter: Option<Arc<Limiter>>,
}

impl Subject {
    /// Its limiter, if it has a limit of this unit.
    pub fn limiter_of(&self, unit: Unit) -> Option<&Arc<Limiter>> {
        self.limit.per_second(unit).and(self.limiter.as_ref())
    }

    /// The value of [`RATE_LIMIT_HEADER`].
    pub fn limit_name(&self, unit: Unit) -> &'static str {
        match (self.kind, unit) {
            (SubjectKind::User, Unit::Requests) => "user-requests",
            (SubjectKind::User, Unit::Bytes) => "user-bytes",
            (SubjectKind::Bucket, Unit::Requests) => "bucket-requests",
            (SubjectKind::Bucket, Unit::Bytes) => "bucket-bytes",
        }
    }

    /// The error for a request beyond a limit.
    pub fn refusal(&self, unit: Unit) -> Failure {
        let subject = match self.kind {
            SubjectKind::User => self.name.to_string(),
            SubjectKind::Bucket => format!("bucket {}", self.name),
        };
        let amount = self.limit.per_second(unit).unwrap_or_default();
        let noun = match (unit, amount) {
            (Unit::Requests, 1) => "request",
            (Unit::Requests, _) => "requests",
            (Unit::Bytes, _) => "bytes",
        };
        let reason = format!("The rate limit of {subject}, {amount} {noun} per second, is exceeded");
        Failure::new(code::SlowDown, no_effect(&reason)).with_header(RATE_LIMIT_HEADER, self.limit_name(unit).to_owned())
    }
}
