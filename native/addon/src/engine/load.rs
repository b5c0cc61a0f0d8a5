//! The load of users and buckets, and the node's shares of their rate limits.

use crate::engine::NativeEngine;
use napi::Result;
use napi_derive::napi;
use openlake_http::{RateShare, SubjectKind};
use openlake_io::blocking::now;
use openlake_qos::Demand;

/// The S3 requests of a user or a bucket. Bytes count while they move, and requests when they end.
#[napi(object)]
pub struct RawLoad {
    #[napi(ts_type = "'user' | 'bucket'")]
    pub kind: String,
    /// A bucket's name, or a principal: `root`, `user alice`, `role ci`, `anonymous`.
    pub name: String,
    /// Each key of a batch read counts as one. Includes the refusals.
    pub requests: f64,
    pub read_bytes: f64,
    pub write_bytes: f64,
    /// Requests that got 503 SlowDown.
    pub refusals: f64,
    /// Its rate limit, for the whole cluster.
    pub requests_per_second_limit: Option<f64>,
    pub bytes_per_second_limit: Option<f64>,
}

/// The use of a limit of requests or of bytes.
#[napi(object)]
pub struct RawDemand {
    /// For the whole cluster.
    pub limit_per_second: f64,
    pub used: f64,
    /// A request was refused or had to wait, so a larger share would have been used.
    pub is_throttled: bool,
}

/// The use of the rate limit of a user or a bucket.
#[napi(object)]
pub struct RawRateDemand {
    #[napi(ts_type = "'user' | 'bucket'")]
    pub kind: String,
    pub name: String,
    pub requests: Option<RawDemand>,
    pub bytes: Option<RawDemand>,
}

/// This node's fractions of the rate limit of a user or a bucket.
#[napi(object)]
pub struct RawRateShare {
    #[napi(ts_type = "'user' | 'bucket'")]
    pub kind: String,
    pub name: String,
    pub requests: f64,
    pub bytes: f64,
}

#[napi]
impl NativeEngine {
    /// What each user and bucket has done on this node since the last call. Those without any load are left out.
    #[napi]
    pub fn take_load(&self) -> Result<Vec<RawLoad>> {
        let loads = self.node()?.load.take_load().into_iter();
        let raw = loads.map(|((kind, name), load, limit)| RawLoad {
            kind: kind_name(kind),
            name: name.to_string(),
            requests: load.requests as f64,
            read_bytes: load.read_bytes as f64,
            write_bytes: load.write_bytes as f64,
            refusals: load.refusals as f64,
            requests_per_second_limit: limit.requests_per_second.map(|limit| limit as f64),
            bytes_per_second_limit: limit.bytes_per_second.map(|limit| limit as f64),
        });
        Ok(raw.collect())
    }
    /// The use of each rate limit on this node since the last call. Limits without any demand are left out.
    #[napi]
    pub fn take_rate_demands(&self) -> Result<Vec<RawRateDemand>> {
        let demands = self.node()?.load.take_demands(now()).into_iter();
        let raw = demands.map(|((kind, name), demand)| RawRateDemand {
            kind: kind_name(kind),
            name: name.to_string(),
            requests: demand.requests.map(raw_demand),
            bytes: demand.bytes.map(raw_demand),
        });
        Ok(raw.collect())
    }
    /// Replaces this node's shares of all rate limits. Those that are not listed get the fraction `idleShare`.
    #[napi]
    pub fn set_rate_shares(&self, idle_share: f64, shares: Vec<RawRateShare>) -> Result<()> {
        let shares = shares.into_iter().map(|share| {
            let kind = if share.kind == "bucket" {
                SubjectKind::Bucket
            } else {
                SubjectKind::User
            };
            let (requests, bytes) = (fraction(share.requests), fraction(share.bytes));
            ((kind, share.name.into()), RateShare { requests, bytes })
        });
        self.node()?.load.set_shares(fraction(idle_share), &shares.collect(), now());
        Ok(())
    }
}

fn kind_name(kind: SubjectKind) -> String {
    match kind {
        SubjectKind::User => "user".to_owned(),
        SubjectKind::Bucket => "bucket".to_owned(),
    }
}

fn raw_demand(demand: Demand) -> RawDemand {
    RawDemand {
        limit_per_second: demand.limit_per_second as f64,
        used: demand.used as f64,
        is_throttled: demand.is_throttled,
    }
}

/// A share that is not a finite number would stay in a token bucket's balance for ever.
fn fraction(share: f64) -> f64 {
    if share.is_finite() { share.max(0.0) } else { 0.0 }
}
