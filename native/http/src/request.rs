//! An authenticated request: its caller and its target.

pub(crate) mod attributes;
pub(crate) mod attributes_of_copy;
pub(crate) mod authorization;
pub(crate) mod caller;
pub(crate) mod conditions;
pub(crate) mod copy_source;
pub(crate) mod cross_origin;
pub(crate) mod described_object;
pub(crate) mod direct;
pub(crate) mod encryption;
pub(crate) mod key_list;
pub(crate) mod object_lock;
pub(crate) mod parameters;
pub(crate) mod payload;
pub(crate) mod range;
pub(crate) mod route;
pub(crate) mod tags;
pub(crate) mod version_id;
pub(crate) mod website;

use crate::auth::chunk_signature::ChunkSigner;
use crate::auth::credential::is_query;
use crate::auth::keys::Keys;
use crate::auth::payload_hash::PayloadHash;
use crate::auth::verified::{Signature, SignaturePlace, Verified};
use crate::auth::{sigv2, sigv4};
use crate::errors::{Failure, code};
use crate::message::encoding::from_hex;
use crate::message::fields::Fields;
use crate::message::head::{Framing, Head};
use crate::message::uri::{Address, Query, path_style, split_target};
use crate::objects::Objects;
use crate::request::authorization::Authorization;
use crate::request::caller::{Caller, KeyHolder};
use crate::request::copy_source::{COPY_SOURCE, CopySource};
use crate::request::key_list::Entry;
use crate::request::route::Operation;
use crate::transport::input::Input;
use crate::transport::sender::{NamedObject, Sender};
use bytes::Bytes;
use openlake_object::{Access, BucketView, CallMark, Condition, StoreError, VersionId};
use std::cell::{Cell, OnceCell};

/// The header with which a client proposes an RDMA transfer.
pub(crate) const RDMA_TOKEN: &str = "x-amz-rdma-token";

/// A request whose signature is valid, if it has one.
pub(crate) struct Request<'r> {
    pub id: &'r str,
    pub method: &'r str,
    pub address: Address,
    /// Without the parameters of the signature, and without those that a read ignores.
    pub query: Query,
    pub fields: Fields<'r>,
    pub caller: Caller,
    /// Empty without a signature.
    pub access_key: String,
    /// Whether that key belongs to temporary credentials.
    pub is_temporary: bool,
    pub signature: Option<Signature>,
    /// The body, if it was read before authentication.
    pub received: Option<Bytes>,
    /// The operation to run. It determines the permissions and condition keys of the request.
    pub operation: Operation,
    /// Set once the request is authorized, unless no policy can apply to it.
    pub authorization: OnceCell<Authorization>,
    pub framing: Framing,
    pub payload_hash: PayloadHash,
    chunk_signer: Option<ChunkSigner>,
    /// Whether a limit of bytes applies, so that the body must pass through this node.
    pub is_paced: Cell<bool>,
    /// The bucket when the request was authorized, if it existed.
    view: Cell<Option<BucketView>>,
}

impl<'r> Request<'r> {
    /// Reads the target and checks the signature, if there is one. It must be by a key of `holder`.
    pub(crate) fn authenticate(
        head: &'r Head<'r>,
        id: &'r str,
        domains: &[String],
        owner: &Keys,
        holder: KeyHolder,
        now_seconds: u64,
    ) -> Result<Request<'r>, Failure> {
        let (path, query_text) = split_target(head.target)?;
        let mut query = Query::parse(query_text)?;
        let path_style = path_style(head.header("host"), path, domains);
        let address = Address::parse(&path_style)?;
        let keys = holder.keys(owner);
        let mut caller = holder.caller();
        let is_version_2 = sigv2::is_claimed(head, &query);
        let signed_headers = query.get_any_case("x-amz-signedheaders").unwrap_or_default();
        let url_signs_hash = signed_headers.split(';').any(|name| name == "x-amz-content-sha256");
        let (verified, mut fields) = if is_version_2 {
            sigv2::verify(head, &path_style, &mut query, keys, now_seconds)?
        } else if !is_signed(head, &query) {
            caller = Caller::Anonymous;
            (Verified::unsigned(head)?, Fields::new(&head.headers))
        } else {
            let verified = sigv4::verify(head, path, query_text, &query, keys, now_seconds)?;
            let fields = if verified.presigned {
                Fields::presigned(&head.headers, &mut query)
            } else {
                Fields::new(&head.headers)
            };
            (verified, fields)
        };
        fields.forget_checksum_of_nothing();
        if !is_query(head) {
            parameters::remove_ignored(head.method, &address, &mut query);
        }
        if is_version_2 {
            sigv2::refuse_unsigned(&query)?;
        }
        let Verified {
            access_key,
            payload_hash,
            chunk_signer,
            presigned,
            signed_seconds,
        } = verified;
        let signature = (!caller.is_anonymous()).then_some(Signature {
            place: if presigned { SignaturePlace::Query } else { SignaturePlace::Header },
            is_version_2,
            covers_payload_hash: !presigned || is_version_2 || url_signs_hash,
            seconds: signed_seconds,
        });
        Ok(Request {
            id,
            method: head.method,
            address,
            query,
            fields,
            caller,
            access_key,
            is_temporary: holder.is_temporary(),
            signature,
            received: None,
            operation: Operation::Control,
            authorization: OnceCell::new(),
            framing: head.framing,
            payload_hash,
            chunk_signer,
            is_paced: Cell::new(false),
            view: Cell::new(None),
        })
    }

    /// The upload of a form to an object, as if it were a PUT. Its signature was checked, if it has one.
    pub(crate) fn of_form(
        id: &'r str,
        bucket: &str,
        key: &str,
        fields: Fields<'r>,
        signed: Option<(&KeyHolder, &str, Signature)>,
    ) -> Request<'r> {
        let anonymous = Request::of_visitor(id, "PUT", bucket, key, fields);
        let Some((holder, access_key, signature)) = signed else {
            return anonymous;
        };
        Request {
            caller: holder.caller(),
            is_temporary: holder.is_temporary(),
            signature: Some(signature),
            access_key: access_key.to_owned(),
            ..anonymous
        }
    }

    /// An anonymous request for an object.
    pub(crate) fn of_visitor(id: &'r str, method: &'r str, bucket: &str, key: &str, fields: Fields<'r>) -> Request<'r> {
        Request {
            id,
            method,
            address: Address {
                bucket: Some(bucket.to_owned()),
                key: Some(Bytes::copy_from_slice(key.as_bytes())),
            },
            query: Query::default(),
            fields,
            caller: Caller::Anonymous,
            access_key: String::new(),
            is_temporary: false,
            signature: None,
            received: None,
            operation: match method {
                "PUT" => Operation::PutObject,
                "HEAD" => Operation::HeadObject { part: None },
                _ => Operation::GetObject { part: None },
            },
            authorization: OnceCell::new(),
            framing: Framing::None,
            payload_hash: PayloadHash::Unsigned,
            chunk_signer: None,
            is_paced: Cell::new(false),
            view: Cell::new(None),
        }
    }

    /// The single read that an entry of this batch represents.
    pub(crate) fn for_entry<'s>(&'s self, method: &'s str, operation: Operation, entry: &Entry) -> Request<'s> {
        let address = Address {
            bucket: self.address.bucket.clone(),
            key: Some(entry.key.clone()),
        };
        let pairs = entry
            .version
            .iter()
            .map(|version| (version_id::PARAMETER.to_owned(), version.clone()));
        self.derived(method, operation, (address, Query { pairs: pairs.collect() }), self.fields.clone())
    }

    /// Another request of the same caller, which has no body and is not authorized yet.
    fn derived<'s>(&'s self, method: &'s str, operation: Operation, (address, query): (Address, Query), fields: Fields<'s>) -> Request<'s> {
        Request {
            id: self.id,
            method,
            address,
            query,
            fields,
            caller: self.caller.clone(),
            access_key: self.access_key.clone(),
            is_temporary: self.is_temporary,
            signature: self.signature,
            received: None,
            operation,
            authorization: OnceCell::new(),
            framing: Framing::None,
            payload_hash: self.payload_hash,
            chunk_signer: None,
            is_paced: self.is_paced.clone(),
            view: self.view.clone(),
        }
    }

    /// Whether it is a CopyObject that gets the tags of its source and ignores those that it names.
    pub(crate) fn inherits_tags(&self) -> bool {
        self.operation == Operation::CopyObject && attributes_of_copy::inherits_tags(&self.fields)
    }
    /// Records the caller for the logs, if any log needs it. `account` is the account ID in ARNs.
    pub(crate) fn note_sender(&self, input: &mut Input, account: &str) {
        // The source's bucket may have a log where the target's has none.
        let is_copy = self.method == "PUT" && self.fields.get(COPY_SOURCE).is_some();
        input.wants_sender |= is_copy;
        if input.wants_sender {
            let source = is_copy.then(|| CopySource::read(&self.fields).ok()).flatten();
            input.sender = Sender {
                signature_version: self.signature.map_or("", Signature::version_in_logs),
                authentication: self.signature.map_or("", Signature::place_in_logs),
                object: input.sender.object.take(),
                copy_source: source.map(|source| NamedObject {
                    bucket: source.bucket,
                    key: String::from_utf8_lossy(&source.key).into_owned(),
                    version: source.version.map(|version| version.to_string()),
                }),
                who: self.caller.principal().to_string(),
                access_key: self.access_key.clone(),
                arn: self.caller.session_arn(account).unwrap_or_default(),
                session: self.caller.session_name().unwrap_or_default().to_owned(),
            };
        }
    }
    /// Records the view of the bucket under which the request is authorized.
    pub(crate) fn note_view(&self, view: BucketView) {
        self.view.set(Some(view));
    }
    pub(crate) fn authorized_view(&self) -> Option<BucketView> {
        self.view.get()
    }
    /// The view of a bucket on whose terms its objects are read for this client.
    pub(crate) fn as_seen(&self, view: BucketView) -> BucketView {
        match &self.caller {
            Caller::Owner => view.for_owner(),
            Caller::Signer(signer) => BucketView {
                signer: Some(signer.who.record),
                ..view
            },
            Caller::Anonymous => view,
        }
    }
    /// The bucket of a name, for an operation that this request was allowed. Fails if its rules have changed since.
    pub(crate) async fn bucket(&self, objects: &impl Objects, name: &str) -> Result<BucketView, StoreError> {
        let view = objects.bucket(name).await?;
        let authorized = self.view.get().filter(|_| !self.caller.is_owner());
        match authorized.map_or(Access::Owner, |authorized| authorized.access) {
            authorized if authorized == Access::Owner || authorized == view.access => Ok(self.as_seen(view)),
            _ => Err(StoreError::Unavailable(
                "the bucket's access settings changed during the request".to_owned(),
            )),
        }
    }

    /// Adds the elements that S3's errors include about the request.
    pub(crate) fn describe(&self, mut failure: Failure) -> Failure {
        if let Some(bucket) = &self.address.bucket {
            failure = failure.with_element("BucketName", bucket.clone());
        }
        if let Some(key) = &self.address.key {
            failure = failure.with_element("Key", String::from_utf8_lossy(key).into_owned());
        }
        let has = |name: &str| self.fields.get(name).is_some();
        match (failure.code, self.fields.get("range"), self.query.get("uploadId")) {
            (code::InvalidRange, Some(range), _) => failure.with_element("RangeRequested", range.to_owned()),
            (code::NoSuchUpload, _, Some(upload)) => failure.with_element("UploadId", upload.to_owned()),
            (code::NoSuchVersion, ..) => match self.query.get(version_id::PARAMETER) {
                Some(version) => failure.with_element("VersionId", version.to_owned()),
                None => failure,
            },
            (code::MethodNotAllowed, ..) => failure.with_element("Method", self.method.to_owned()),
            // Conditions are evaluated in this order. If an earlier one is present, the later ones are ignored or lead to another response.
            (code::PreconditionFailed, ..) => {
                let names = ["If-Match", "If-Unmodified-Since", "If-None-Match"];
                match names.into_iter().find(|name| has(&name.to_ascii_lowercase())) {
                    Some(name) => failure.with_element("Condition", name.to_owned()),
                    None => failure,
                }
            }
            _ => failure,
        }
    }

    /// The upload that a request for one of its parts names. An id that was never given is that of no upload.
    pub(crate) fn upload_id(&self) -> Result<[u8; 16], Failure> {
        let text = self.query.get("uploadId").unwrap_or_default();
        from_hex(text).ok_or_else(|| Failure::plain(code::NoSuchUpload))
    }

    /// The version of the object that the request names.
    pub(crate) fn version(&self) -> Result<Option<VersionId>, Failure> {
        self.query.get(version_id::PARAMETER).map(version_id::read).transpose()
    }

    /// Bucket and key of an object operation. The bucket must exist.
    pub(crate) async fn object(&self, objects: &impl Objects) -> Result<(BucketView, Bytes), Failure> {
        let (Some(bucket), Some(key)) = (&self.address.bucket, &self.address.key) else {
            return Err(Failure::plain(code::InvalidURI));
        };
        Ok((self.bucket(objects, bucket).await?, key.clone()))
    }

    /// The idempotency token that an SDK sends with every retry of a call. Only conditional writes need it, because no other write can fail
    /// due to an earlier attempt.
    pub(crate) fn call_mark(&self, condition: &Condition) -> Option<CallMark> {
        let call = self.fields.get("amz-sdk-invocation-id");
        let call = call.filter(|call| *condition != Condition::None && !call.is_empty())?;
        Some(CallMark::new(&self.access_key, call))
    }
}

/// Whether a request claims a Signature Version 4.
fn is_signed(head: &Head<'_>, query: &Query) -> bool {
    let in_query = |name: &str| query.get_any_case(name).is_some();
    head.header("authorization").is_some() || in_query("x-amz-algorithm") || in_query("x-amz-signature")
}
