//! Objects that cross the border to JavaScript, and their conversions. `node/engine/addon.ts` has the same types.

use crate::access::{TermsObject, terms_object};
use crate::hex::{hex16, to_hex};
use crate::primitives::ListQuery;
use crate::queue::{Asked, Batch, Completed, Deleted, Found, Payload};
use crate::status::StatusObject;
use crate::usage::{UsageObject, usage_object};
use napi::bindgen_prelude::Buffer;
use napi_derive::napi;
use openlake_checksum::{Algorithm, base64};
use openlake_http::ControlReply;
use openlake_object::{BucketQuery, Condition, PartInfo, PartRange};

/// All events since the last `take`.
#[napi(object)]
pub struct BatchObject {
    pub requests: Vec<RequestObject>,
    pub completions: Vec<CompletionObject>,
    pub notices: Vec<NoticeObject>,
}

/// A request for the control plane.
#[napi(object)]
pub struct RequestObject {
    pub id: f64,
    pub request_id: String,
    pub method: String,
    pub bucket: Option<String>,
    pub key: Option<String>,
    /// Name, value, name, value, ...
    pub query: Vec<String>,
    /// Name, value, name, value, ...
    pub headers: Vec<String>,
    pub body: Buffer,
    pub access_key: String,
    pub principal: String,
    pub session: Option<String>,
    pub terms: Option<TermsObject>,
}

/// The result of a call. If it failed, `code` and `message` are set, otherwise the fields of one result.
#[napi(object)]
#[derive(Default)]
pub struct CompletionObject {
    pub id: u32,
    pub code: Option<String>,
    pub message: Option<String>,
    /// With a failure: what is there in place of an object.
    pub marker: Option<MarkerObject>,
    pub flag: Option<bool>,
    pub cluster_version: Option<u8>,
    /// In decimal digits.
    pub bucket_id: Option<String>,
    pub page: Option<Buffer>,
    pub head: Option<HeadObject>,
    pub deleted: Option<DeletedObject>,
    /// Enabled or Suspended.
    pub versioning: Option<String>,
    /// 32 hex digits.
    pub upload: Option<String>,
    pub settings: Option<SettingsObject>,
    pub buckets: Option<Vec<BucketObject>>,
    /// Names and values of the headers that tell how an upload's object will be encrypted.
    pub encryption: Option<Vec<String>>,
    pub parts_count: Option<u32>,
    pub parts: Option<Vec<PartObject>>,
    /// Algorithm and type of the checksum that an upload was created with, as S3 names them.
    pub checksum_kind: Option<Vec<String>>,
    /// That of an upload; none: STANDARD.
    pub storage_class: Option<String>,
    pub status: Option<StatusObject>,
    pub usage: Option<UsageObject>,
}

/// A delete marker.
#[napi(object)]
pub struct MarkerObject {
    pub version: String,
    pub last_modified_ms: f64,
}

/// What a deletion did.
#[napi(object)]
pub struct DeletedObject {
    /// It made a delete marker, or removed one.
    pub is_marker: bool,
    /// The delete marker that was made.
    pub version: Option<String>,
}

/// A message that no call asked for.
#[napi(object)]
pub struct NoticeObject {
    /// Fact, CoreLost or Fatal.
    pub kind: String,
    pub message: String,
}

/// An object without its bytes.
#[napi(object)]
pub struct HeadObject {
    pub size: f64,
    /// Without quotes; `-N` at its end if it was uploaded in parts.
    pub etag: String,
    pub last_modified_ms: f64,
    /// Name, value, name, value, ...
    pub metadata: Vec<String>,
    /// Key, value, key, value, ...
    pub tags: Vec<String>,
    /// What a reply calls its version, if it names it.
    pub version: Option<String>,
}

/// A bucket.
#[napi(object)]
pub struct BucketObject {
    pub name: String,
    pub created_ms: f64,
}

/// A setting of a bucket.
#[napi(object)]
pub struct SettingsObject {
    pub text: String,
    /// 32 hex digits.
    pub etag: String,
}

/// A part of an upload. Clients name one by number and ETag alone.
#[napi(object)]
pub struct PartObject {
    pub number: u32,
    /// 32 hex digits.
    pub etag: String,
    pub size: Option<f64>,
    pub last_modified_ms: Option<f64>,
    /// Header name and value of the checksum that it was sent with.
    pub checksum: Option<Vec<String>>,
}

/// What to list; [`openlake_object::Store::list`] explains it.
#[napi(object)]
pub struct QueryObject {
    pub bucket: String,
    pub prefix: Buffer,
    pub delimiter: Buffer,
    pub after: Buffer,
    pub limit: u32,
}

/// The condition of CompleteMultipartUpload or a deletion: at most one of the first four fields.
#[napi(object)]
pub struct ConditionObject {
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
pub fn batch_object(batch: Batch) -> BatchObject {
    BatchObject {
        requests: batch.requests.into_iter().map(request_object).collect(),
        completions: batch.completions.into_iter().map(completion_object).collect(),
        notices: batch
            .notices
            .into_iter()
            .map(|notice| NoticeObject {
                kind: format!("{:?}", notice.kind),
                message: notice.message,
            })
            .collect(),
    }
}

fn request_object(asked: Asked) -> RequestObject {
    let request = asked.request;
    RequestObject {
        id: asked.id as f64,
        request_id: request.request_id,
        method: request.method,
        bucket: request.bucket,
        key: request.key,
        query: flatten(request.query),
        headers: flatten(request.headers),
        body: Vec::from(request.body).into(),
        access_key: request.access_key,
        principal: request.principal,
        session: request.session,
        terms: request.terms.map(terms_object),
    }
}

fn completion_object(completed: Completed) -> CompletionObject {
    let empty = CompletionObject {
        id: completed.id,
        ..CompletionObject::default()
    };
    match completed.outcome {
        Err(failure) => CompletionObject {
            code: Some(failure.code.to_owned()),
            message: Some(failure.message),
            marker: failure.marker.map(|marker| MarkerObject {
                version: marker.version,
                last_modified_ms: marker.last_modified_ms as f64,
            }),
            ..empty
        },
        Ok(Payload::Nothing) => empty,
        Ok(Payload::Flag(flag)) => CompletionObject { flag: Some(flag), ..empty },
        Ok(Payload::ClusterVersion(version)) => CompletionObject {
            cluster_version: Some(version),
            ..empty
        },
        Ok(Payload::BucketId(id)) => CompletionObject {
            bucket_id: Some(id.to_string()),
            ..empty
        },
        Ok(Payload::Page(page)) => CompletionObject {
            page: Some(page.into()),
            ..empty
        },
        Ok(Payload::Head(found)) => CompletionObject {
            head: Some(head_object(found)),
            ..empty
        },
        Ok(Payload::Deleted(Deleted { is_marker, version })) => CompletionObject {
            deleted: Some(DeletedObject { is_marker, version }),
            ..empty
        },
        Ok(Payload::Versioning(state)) => CompletionObject {
            versioning: state.map(str::to_owned),
            ..empty
        },
        Ok(Payload::Upload(id, encryption)) => CompletionObject {
            upload: Some(to_hex(&id)),
            encryption: Some(encryption.into_iter().flat_map(|(name, value)| [name, value]).collect()),
            ..empty
        },
        Ok(Payload::Settings(settings)) => CompletionObject {
            settings: Some(SettingsObject {
                etag: to_hex(&settings.etag),
                text: settings.text,
            }),
            ..empty
        },
        Ok(Payload::Buckets(buckets)) => {
            let convert = |(name, created_ms)| BucketObject {
                name,
                created_ms: created_ms as f64,
            };
            CompletionObject {
                buckets: Some(buckets.into_iter().map(convert).collect()),
                ..empty
            }
        }
        Ok(Payload::Parts(list)) => CompletionObject {
            parts: Some(list.parts.into_iter().map(part_object).collect()),
            storage_class: list.storage_class,
            checksum_kind: list.checksum.map(|kind| {
                let kind_name = if kind.composite { "COMPOSITE" } else { "FULL_OBJECT" };
                vec![kind.algorithm.name().to_owned(), kind_name.to_owned()]
            }),
            ..empty
        },
        Ok(Payload::ObjectParts(found, parts, count)) => CompletionObject {
            parts_count: Some(count as u32),
            head: Some(head_object(found)),
            parts: Some(parts.into_iter().map(part_object).collect()),
            ..empty
        },
        Ok(Payload::Usage(buckets, missing_sets)) => CompletionObject {
            usage: Some(usage_object((buckets, missing_sets))),
            ..empty
        },
        Ok(Payload::Status(status)) => CompletionObject {
            status: Some(*status),
            ..empty
        },
    }
}

fn part_object(part: PartInfo) -> PartObject {
    let pair = |(algorithm, value): (Algorithm, Vec<u8>)| vec![algorithm.header_name().to_owned(), base64::encode(&value)];
    PartObject {
        number: part.number.into(),
        etag: to_hex(&part.etag),
        size: Some(part.size as f64),
        last_modified_ms: Some(part.origin.time_ms() as f64),
        checksum: part.checksum.map(pair),
    }
}

fn head_object(Found { info, version }: Found) -> HeadObject {
    let suffix = if info.etag_parts == 0 {
        String::new()
    } else {
        format!("-{}", info.etag_parts)
    };
    HeadObject {
        size: info.size as f64,
        etag: to_hex(&info.etag) + &suffix,
        last_modified_ms: info.last_modified_ms as f64,
        tags: info
            .metadata
            .tags()
            .flat_map(|(key, value)| [key.to_owned(), value.to_owned()])
            .collect(),
        metadata: flatten(info.metadata.pairs),
        version,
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

/// Converts what to list.
pub fn list_query(query: QueryObject) -> ListQuery {
    ListQuery {
        bucket: query.bucket,
        prefix: Vec::from(query.prefix).into(),
        delimiter: query.delimiter.into(),
        after: Vec::from(query.after).into(),
        limit: query.limit as usize,
    }
}

/// Converts a condition. An invalid ETag becomes one that no object has.
pub fn condition(object: &ConditionObject) -> Condition {
    let parse = |etag: &String| {
        let (hex, parts) = etag.split_once('-').unwrap_or((etag, "0"));
        let etag = hex16("etag", hex).unwrap_or([0; 16]);
        (etag, parts.parse().unwrap_or(u16::MAX))
    };
    match (object.matches.as_ref().map(parse), object.differs.as_ref().map(parse)) {
        (Some((etag, parts)), _) => Condition::Matches { etag, parts },
        (None, Some((etag, parts))) => Condition::Differs { etag, parts },
        (None, None) if object.absent => Condition::Absent,
        (None, None) if object.exists == Some(true) => Condition::Exists,
        (None, None) => Condition::None,
    }
}

fn flatten(pairs: Vec<(String, String)>) -> Vec<String> {
    pairs.into_iter().flat_map(|(name, value)| [name, value]).collect()
}

/// Names and values that come by turns.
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
