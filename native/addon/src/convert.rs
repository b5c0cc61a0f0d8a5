//! The requests, call results and arguments that are exchanged with JavaScript, and their conversions.

use crate::hex::hex16;
use crate::link_status::{LinkReport, RawStep};
use crate::message::{RawMessage, flatten, message_object};
use crate::primitives::{CompleteTerms, ListQuery};
use crate::queue::{Batch, Completed, Found, Notice, Payload, RawDeletion, RawRevocation};
use crate::status::EngineStatus;
use crate::usage::{Usage, usage_object};
use napi::bindgen_prelude::Buffer;
use napi_derive::napi;
use openlake_checksum::{Algorithm, base64, hex};
use openlake_http::ControlReply;
use openlake_object::{BucketQuery, CompletePart, Condition, Listing, PartInfo, PartRange};

/// All events since the last `take`.
#[napi(object)]
pub struct RawBatch {
    pub messages: Vec<RawMessage>,
    pub completions: Vec<RawCompletion>,
    pub notices: Vec<Notice>,
}

/// The result of a call. If it failed, `code` and `message` are set, otherwise the fields of one result.
#[napi(object)]
#[derive(Default)]
pub struct RawCompletion {
    pub id: u32,
    pub code: Option<String>,
    pub message: Option<String>,
    /// On failure: the delete marker that was found instead of an object.
    pub marker: Option<RawMarker>,
    /// On failure: the erasure set that lacked a quorum.
    pub unavailable_set: Option<u32>,
    pub flag: Option<bool>,
    pub cluster_version: Option<u8>,
    /// In decimal digits.
    pub bucket_id: Option<String>,
    pub page: Option<Buffer>,
    /// A drive's layout record.
    pub layout: Option<Buffer>,
    pub head: Option<RawHead>,
    pub deleted: Option<RawDeletion>,
    #[napi(ts_type = "'Enabled' | 'Suspended'")]
    pub versioning: Option<String>,
    /// 32 hex digits.
    pub upload: Option<String>,
    pub settings: Option<RawSettings>,
    pub buckets: Option<Vec<RawBucket>>,
    /// The server-side encryption headers of a multipart upload: name, value, name, value, ...
    pub encryption: Option<Vec<String>>,
    pub parts_count: Option<u32>,
    pub parts: Option<Vec<RawPart>>,
    /// Algorithm and type of the checksum that an upload was created with, as S3 names them.
    pub checksum_kind: Option<Vec<String>>,
    /// The storage class of a multipart upload. Absent: STANDARD.
    pub storage_class: Option<String>,
    pub status: Option<EngineStatus>,
    pub usage: Option<Usage>,
    pub links: Option<Vec<LinkReport>>,
    pub step: Option<RawStep>,
    pub revocations: Option<Vec<RawRevocation>>,
}

/// A delete marker.
#[napi(object)]
pub struct RawMarker {
    pub version: String,
    pub last_modified_ms: f64,
}

/// An object's metadata.
#[napi(object)]
pub struct RawHead {
    pub size: f64,
    /// Without quotes. Multipart objects have the suffix `-N`.
    pub etag: String,
    pub last_modified_ms: f64,
    /// Name, value, name, value, ...
    pub metadata: Vec<String>,
    /// Key, value, key, value, ...
    pub tags: Vec<String>,
    /// The version ID, if responses include it.
    pub version: Option<String>,
    /// Only after a write to a cache bucket.
    #[napi(ts_type = "'stored' | 'declined'")]
    pub cache_write: Option<String>,
}

/// A bucket.
#[napi(object)]
pub struct RawBucket {
    pub name: String,
    pub created_ms: f64,
}

/// A setting of a bucket.
#[napi(object)]
pub struct RawSettings {
    pub text: String,
    /// 32 hex digits.
    pub etag: String,
}

/// A part of an upload. Requests have only its number and ETag.
#[napi(object)]
pub struct RawPart {
    pub number: u32,
    /// 32 hex digits. In results, those of a CRC64 ETag are followed by `-1`.
    pub etag: String,
    pub size: Option<f64>,
    pub last_modified_ms: Option<f64>,
    /// Header name and value of the checksum that it was sent with.
    pub checksum: Option<Vec<String>>,
}

/// What to list; [`openlake_object::Store::list`] explains it.
#[napi(object)]
pub struct RawQuery {
    pub bucket: String,
    pub prefix: Buffer,
    pub delimiter: Buffer,
    pub after: Buffer,
    pub limit: u32,
}

/// The condition of CompleteMultipartUpload or a deletion: at most one of the first four fields.
#[napi(object)]
pub struct RawCondition {
    pub absent: bool,
    /// There must be an object.
    pub exists: Option<bool>,
    /// The ETag that the object must have, without quotes.
    pub matches: Option<String>,
    /// The ETag that the object must not have, without quotes.
    pub differs: Option<String>,
    /// Header name and value of the checksum that the new object must have.
    pub checksum: Option<Vec<String>>,
}

/// Converts a batch.
pub fn batch_object(batch: Batch) -> RawBatch {
    RawBatch {
        messages: batch.messages.into_iter().map(message_object).collect(),
        completions: batch.completions.into_iter().map(completion_object).collect(),
        notices: batch.notices,
    }
}

fn completion_object(completed: Completed) -> RawCompletion {
    let mut raw = RawCompletion {
        id: completed.id,
        ..RawCompletion::default()
    };
    match completed.outcome {
        Err(failure) => {
            raw.code = Some(failure.code.to_owned());
            raw.message = Some(failure.message);
            raw.unavailable_set = failure.unavailable_set;
            raw.marker = failure.marker.map(|marker| RawMarker {
                version: marker.version,
                last_modified_ms: marker.last_modified_ms as f64,
            });
        }
        Ok(Payload::Nothing) => {}
        Ok(Payload::Flag(flag)) => raw.flag = Some(flag),
        Ok(Payload::ClusterVersion(version)) => raw.cluster_version = Some(version),
        Ok(Payload::BucketId(id)) => raw.bucket_id = Some(id.to_string()),
        Ok(Payload::Page(page)) => raw.page = Some(page.into()),
        Ok(Payload::Layout(content)) => raw.layout = content.map(Buffer::from),
        Ok(Payload::Head(found)) => raw.head = Some(head_object(found)),
        Ok(Payload::Deleted(deletion)) => raw.deleted = Some(deletion),
        Ok(Payload::Versioning(state)) => raw.versioning = state.map(str::to_owned),
        Ok(Payload::Upload(id, encryption)) => {
            raw.upload = Some(hex(&id));
            raw.encryption = Some(flatten(encryption));
        }
        Ok(Payload::Settings(settings)) => {
            raw.settings = Some(RawSettings {
                etag: hex(&settings.etag),
                text: settings.text,
            });
        }
        Ok(Payload::Buckets(buckets)) => {
            let convert = |(name, created_ms)| RawBucket {
                name,
                created_ms: created_ms as f64,
            };
            raw.buckets = Some(buckets.into_iter().map(convert).collect());
        }
        Ok(Payload::Parts(list)) => {
            raw.parts = Some(list.parts.into_iter().map(part_object).collect());
            raw.storage_class = list.storage_class;
            raw.checksum_kind = list.checksum.map(|kind| {
                let kind_name = if kind.composite { "COMPOSITE" } else { "FULL_OBJECT" };
                vec![kind.algorithm.name().to_owned(), kind_name.to_owned()]
            });
        }
        Ok(Payload::ObjectParts(found, parts, count)) => {
            raw.parts_count = Some(count as u32);
            raw.head = Some(head_object(found));
            raw.parts = Some(parts.into_iter().map(part_object).collect());
        }
        Ok(Payload::Usage(buckets, missing_sets)) => raw.usage = Some(usage_object((buckets, missing_sets))),
        Ok(Payload::Links(links)) => raw.links = Some(links),
        Ok(Payload::Step(step)) => raw.step = Some(step),
        Ok(Payload::Revocations(revocations)) => raw.revocations = Some(revocations),
        Ok(Payload::Status(status)) => raw.status = Some(*status),
    }
    raw
}

fn part_object(part: PartInfo) -> RawPart {
    let pair = |(algorithm, value): (Algorithm, Vec<u8>)| vec![algorithm.header_name().to_owned(), base64::encode(&value)];
    RawPart {
        number: part.number.into(),
        etag: etag_text(&part.etag, part.etag_parts),
        size: Some(part.size as f64),
        last_modified_ms: Some(part.origin.time_ms() as f64),
        checksum: part.checksum.map(pair),
    }
}

fn etag_text(etag: &[u8; 16], parts: u16) -> String {
    match parts {
        0 => hex(etag),
        parts => format!("{}-{parts}", hex(etag)),
    }
}

fn head_object(Found { info, version }: Found) -> RawHead {
    RawHead {
        size: info.size as f64,
        etag: etag_text(&info.etag, info.etag_parts),
        last_modified_ms: info.last_modified_ms as f64,
        tags: info
            .metadata
            .tags()
            .flat_map(|(key, value)| [key.to_owned(), value.to_owned()])
            .collect(),
        metadata: flatten(info.metadata.pairs),
        version,
        cache_write: info.cache_write.map(|outcome| outcome.name().to_owned()),
    }
}

/// Converts a reply of the control plane.
pub fn control_reply(status: u32, headers: Vec<String>, body: Vec<u8>, operation: String) -> ControlReply {
    ControlReply {
        status: u16::try_from(status).unwrap_or(500),
        headers: pairs(headers),
        body: body.into(),
        operation,
    }
}

/// Converts a part of CompleteMultipartUpload.
pub fn complete_part(part: &RawPart) -> Result<CompletePart, String> {
    Ok(CompletePart {
        number: u16::try_from(part.number).map_err(|_| format!("part number {}: expected at most 65535", part.number))?,
        etag: hex16("etag", &part.etag)?,
    })
}

/// Converts the condition and the expected checksum of a completion.
pub fn complete_terms(object: RawCondition) -> CompleteTerms {
    CompleteTerms {
        condition: condition(&object),
        checksum: object
            .checksum
            .and_then(|pair| <[String; 2]>::try_from(pair).ok())
            .map(|[name, value]| (name, value)),
    }
}

/// Converts what to list.
pub fn list_query(query: RawQuery) -> ListQuery {
    ListQuery {
        bucket: query.bucket,
        listing: Listing::new(&query.prefix, &query.delimiter, &query.after, query.limit as usize),
    }
}

/// Converts a condition. An invalid ETag becomes one that no object has.
pub fn condition(object: &RawCondition) -> Condition {
    let parse = |etag: &String| {
        let (hex, parts) = etag.split_once('-').unwrap_or((etag, "0"));
        hex16("etag", hex).ok().zip(parts.parse().ok()).unwrap_or(([0; 16], u16::MAX))
    };
    match (object.matches.as_ref().map(parse), object.differs.as_ref().map(parse)) {
        (Some((etag, parts)), _) => Condition::Matches { etag, parts },
        (None, Some((etag, parts))) => Condition::Differs { etag, parts },
        (None, None) if object.absent => Condition::Absent,
        (None, None) if object.exists == Some(true) => Condition::Exists,
        (None, None) => Condition::None,
    }
}

/// Pairs up alternating names and values.
pub fn pairs(texts: Vec<String>) -> Vec<(String, String)> {
    let mut texts = texts.into_iter();
    std::iter::from_fn(|| Some((texts.next()?, texts.next()?))).collect()
}

/// Which buckets to list.
pub fn bucket_query(prefix: String, after: String, limit: u32, is_hidden: bool) -> BucketQuery {
    BucketQuery {
        prefix,
        after,
        limit: limit as usize,
        is_hidden,
    }
}

/// Which parts to list.
pub fn part_range(after: u16, limit: u16) -> PartRange {
    PartRange {
        after,
        limit: limit.into(),
    }
}
