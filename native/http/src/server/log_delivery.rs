//! Delivers queued log records to their target buckets.

use crate::body::crc_etag::CrcEtag;
use crate::logs::bucket_log::LogPlace;
use crate::logs::collector::count;
use crate::objects::Objects;
use crate::state::ServerState;
use bytes::{Buf, Bytes};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_checksum::md5;
use openlake_object::{
    AskedEncryption, AskedLock, Body, BodyError, Condition, DataKey, EtagAlgorithm, Finish, Metadata, NewEncryption, PutTarget, StoreError,
};
use std::rc::Rc;
use std::time::Duration;

/// How often each core checks for records that are due.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Larger objects would take a core too long, which computes the ETag.
const OBJECT_BYTES: usize = 4 << 20;

/// Delivers while the port is in use.
pub(crate) async fn keep_delivering<O: Objects>(state: Rc<ServerState<O>>) {
    while state.is_in_use() {
        state.runtime.sleep(LOOK_EVERY).await;
        let seconds = state.settings().tables.limits.log_delivery_seconds;
        deliver(&state, Duration::from_secs(seconds.into())).await;
    }
}

/// Delivers all that waits, when the last request was answered.
pub(crate) async fn deliver_rest<O: Objects>(state: &ServerState<O>) {
    let began = state.runtime.now();
    while state.logs.is_asking() && state.runtime.now().since(began) < LOOK_EVERY {
        state.runtime.sleep(Duration::from_millis(5)).await;
    }
    deliver(state, Duration::ZERO).await;
}

/// Delivers the records that are older than `max_wait`. A failed delivery is retried, unless the target bucket is gone or denies it.
async fn deliver<O: Objects>(state: &ServerState<O>, max_wait: Duration) {
    for (place, lines) in state.collector.take(state.runtime.now(), max_wait) {
        let mut lines = Bytes::from(lines);
        while !lines.is_empty() {
            let part = lines.slice(..end_of_object(&lines));
            if let Err(failure) = write(state, &place, part.clone()).await {
                state.control.log(describe(&place, &lines, &failure));
                if !failure.is_final {
                    state.collector.give_back(place, lines.to_vec(), state.runtime.now());
                }
                break;
            }
            lines.advance(part.len());
        }
    }
    let dropped = state.collector.take_dropped();
    if dropped > 0 {
        let text = format!("dropped {dropped} access log records because the delivery queue is full");
        state.control.log(text);
    }
}

/// The end of the first log object that these records are split into.
fn end_of_object(lines: &[u8]) -> usize {
    let after = lines.get(OBJECT_BYTES..).unwrap_or_default();
    let end = after.iter().position(|byte| *byte == b'\n');
    end.map_or(lines.len(), |end| OBJECT_BYTES + end + 1)
}

fn describe(place: &LogPlace, lines: &[u8], Undelivered { reason, is_final }: &Undelivered) -> String {
    let (number, bucket) = (count(lines), &place.bucket);
    let outcome = if *is_final {
        "they were dropped"
    } else {
        "delivery will be retried"
    };
    format!("cannot deliver {number} access log records to the bucket {bucket}: {reason}; {outcome}")
}

/// Why lines were not delivered.
struct Undelivered {
    reason: String,
    /// Another try would fail too.
    is_final: bool,
}

impl From<StoreError> for Undelivered {
    fn from(error: StoreError) -> Undelivered {
        Undelivered {
            reason: error.to_string(),
            is_final: error == StoreError::NoSuchBucket,
        }
    }
}

/// The id of the bucket that may receive the cluster's access log. The control plane decides (`node/s3/access/access-log-bucket.ts`).
async fn target_of_access_log<O: Objects>(state: &ServerState<O>, place: &LogPlace) -> Result<u64, Undelivered> {
    let reply = state.control.ask_log_target(place.bucket.clone(), place.prefix.clone()).await;
    let reply = reply.map_err(|_| StoreError::Unavailable("the control plane is not responding".to_owned()))?;
    let text = String::from_utf8_lossy(&reply.body).into_owned();
    text.parse().map_err(|_| Undelivered {
        reason: text,
        is_final: reply.status == 403,
    })
}

async fn write<O: Objects>(state: &ServerState<O>, place: &LogPlace, lines: Bytes) -> Result<(), Undelivered> {
    let bucket = state.objects.bucket(&place.bucket).await?.for_owner();
    let id = match place.bucket_id {
        Some(id) => id,
        None => target_of_access_log(state, place).await?,
    };
    if id != bucket.id {
        return Err(StoreError::NoSuchBucket.into());
    }
    let name = place.object_name(state.runtime.wall_ms() / 1000, state.runtime.random_u64());
    let key = Bytes::from(name);
    let mut metadata = Metadata::default();
    metadata.pairs.push(("content-type".to_owned(), "text/plain".to_owned()));
    metadata
        .pairs
        .extend(state.objects.lock_of_new(&place.bucket, bucket, AskedLock::default()).await?);
    let new_encryption = state
        .objects
        .encryption_of_new((&place.bucket, bucket), &key, AskedEncryption::ByBucket)
        .await?;
    let data_key = new_encryption.map(|NewEncryption { key, pairs }| {
        metadata.pairs.extend(pairs);
        key
    });
    let etag_algorithm = state.objects.etag_of_new(&place.bucket, false).await?;
    let mut body = Lines {
        length: lines.len() as u64,
        etag: match etag_algorithm {
            EtagAlgorithm::Md5 => md5::digest(&lines),
            EtagAlgorithm::Crc64 => CrcEtag::of(&lines),
        },
        etag_algorithm,
        lines: Some(lines),
        metadata,
        data_key,
    };
    let target = PutTarget {
        bucket,
        key,
        condition: Condition::None,
    };
    state.objects.put(target, None, &mut body).await?;
    Ok(())
}

/// The body of an object with lines.
struct Lines {
    length: u64,
    etag: [u8; 16],
    etag_algorithm: EtagAlgorithm,
    lines: Option<Bytes>,
    metadata: Metadata,
    data_key: Option<DataKey>,
}

impl Body for Lines {
    fn length(&self) -> u64 {
        self.length
    }
    fn data_key(&self) -> Option<DataKey> {
        self.data_key.clone()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        let lines = self.lines.take();
        async move { Ok(lines) }.boxed_local()
    }
    fn etag_algorithm(&self) -> EtagAlgorithm {
        self.etag_algorithm
    }
    fn finish(&mut self) -> Finish {
        Finish {
            etag: self.etag,
            metadata: self.metadata.encode(),
        }
    }
}
