//! PostObject: an upload from an HTML form.
//!
//! The form's signature is checked here; a form without one is authorized like an anonymous PUT. What its policy allows is up to the
//! control plane (`node/s3/operations/post-object.ts`), which reads JSON and XML. It is asked before the file is read:
//!
//! ```text
//! up      `is_form`, bucket and key, a header `field-NAME` for each field
//! down    a refusal; or the reply to send when the file is stored, with `{etag}` for its ETag, and these headers for this file:
//!         content-length-range    FIRST-LAST, the sizes that the policy allows
//!         x-amz-tagging           the tags of the object, as PutObject has them
//! ```

use crate::access::admit::{admit_to_bucket, admit_user};
use crate::access::authorize::authorize;
use crate::access::identify::{note_use, of_key};
use crate::access::object::authorized_encryption;
use crate::auth::form_signature::{access_key_of_form, missing, signature_of_form, verify};
use crate::auth::payload_hash::PayloadHash;
use crate::body::expected_digests::ExpectedDigests;
use crate::body::form_body::{Form, read_form};
use crate::body::payload::Payload;
use crate::errors::{Failure, code};
use crate::message::fields::Fields;
use crate::message::form::{Malformed, boundary_of};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply, fill_template};
use crate::message::uri::{Address, Query, check_key, endpoint, is_ignored, path_style, split_target};
use crate::objects::Objects;
use crate::operations::cross_origin::is_name;
use crate::operations::forward::{forwarded_headers, reply_of, unanswered};
use crate::operations::lifecycle_headers::with_expiration;
use crate::operations::object_acl::refuse_object_acl;
use crate::operations::object_reply::upload_reply;
use crate::request::caller::{Caller, KeyHolder};
use crate::request::{Request, attributes, conditions, encryption, object_lock};
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use crate::transport::sender::NamedObject;
use crate::{ControlReply, ControlRequest};
use bytes::Bytes;
use openlake_object::{Condition, PutTarget};
use std::ops::RangeInclusive;

const SIZES: &str = "content-length-range";
const TAGS: &str = "x-amz-tagging";

/// The bucket that a request uploads a form to, if it does.
pub(crate) fn form_target(settings: &Settings, head: &Head<'_>) -> Option<String> {
    let (path, query) = split_target(head.target).ok().filter(|_| head.method == "POST")?;
    let address = Address::parse(&path_style(head.header("host"), path, &settings.tables.domains)).ok()?;
    let is_plain = Query::parse(query).ok()?.pairs.iter().all(|(name, _)| is_ignored(name));
    address.bucket.filter(|_| address.key.is_none() && is_plain)
}

/// Stores the file of a form.
pub(crate) async fn post_object<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    id: &str,
    bucket: String,
    input: &mut Input,
) -> Result<Reply<O::Reader>, Failure> {
    let in_bucket = |failure: Failure| failure.with_element("BucketName", bucket.clone());
    let boundary = check_head(head)?;
    let Form { fields, mut file } = read_form(input, &boundary).await.map_err(in_bucket)?;
    let now_seconds = state.runtime.wall_ms() / 1000;
    let signed = Fields::of_form(fields.clone());
    input.sender.object = signed
        .get("key")
        .filter(|key| check_key(key.as_bytes()).is_ok())
        .map(|key| NamedObject {
            bucket: bucket.clone(),
            key: key.to_owned(),
            version: None,
        });
    let holder = match access_key_of_form(&signed) {
        Some(access_key) => of_key(state, settings, access_key, signed.get("x-amz-security-token"))
            .await
            .map_err(in_bucket)?,
        None => KeyHolder::Owner,
    };
    let access_key = verify(&signed, holder.keys(&settings.keys), now_seconds).map_err(in_bucket)?;
    let caller = access_key.as_ref().map_or(Caller::Anonymous, |_| holder.caller());
    let key = signed.get("key").unwrap_or_default().to_owned();
    if key.is_empty() {
        return Err(in_bucket(missing("key")));
    }
    check_key(key.as_bytes()).map_err(in_bucket)?;

    // The logs name the signer even if the form violates its policy.
    let signature = access_key.as_deref().map(|key| (&holder, key, signature_of_form(&signed)));
    Request::of_form(id, &bucket, &key, Fields::default(), signature).note_sender(input, &settings.tables.account);

    let in_object = |failure: Failure| in_bucket(failure).with_element("Key", key.clone());
    admit_user(state, &caller, input).map_err(in_object)?;
    let asked = ControlRequest {
        request_id: id.to_owned(),
        method: "POST".to_owned(),
        is_form: true,
        bucket: Some(bucket.clone()),
        key: Some(key.clone()),
        query: Vec::new(),
        headers: forwarded_headers(headers_for_control(settings, head, &fields).into_iter(), input),
        body: Bytes::new(),
        access_key: access_key.clone().unwrap_or_default(),
        principal: caller.principal().to_string(),
        session: None,
        terms: None,
    };
    let answer = state.control.ask(asked).await.map_err(|reason| unanswered(reason, "GET"))?;
    if answer.status >= 400 {
        return Ok(reply_of(head.method, answer));
    }
    let Permission { sizes, tags, reply } = Permission::read(answer, settings.tables.limits.object_bytes);
    file.limit(sizes);

    // They are sent as headers when the object is read.
    if let Some((name, value)) = fields.iter().find(|(name, _)| name.starts_with("x-amz-") && !is_name(name)) {
        let message = "The field name contains characters that are not valid in a header name.";
        return Err(in_object(Failure::argument(name, value, message)));
    }
    let fields = Fields::of_form(as_headers(head, fields, tags));
    let upload = Request::of_form(id, &bucket, &key, fields.clone(), signature);
    note_use(state, settings, head, &upload.caller, now_seconds);
    authorize(state, &upload, input.client()).await.map_err(in_object)?;
    admit_to_bucket(state, &upload, input).await.map_err(in_object)?;
    refuse_object_acl(state, &upload).await.map_err(in_object)?;
    attributes::check(&fields, &settings.tables.header_rules, &[]).map_err(|failure| in_object(failure.in_s3_words()))?;
    let metadata = attributes::read(&fields).map_err(in_object)?;
    let lock = object_lock::read(&fields).map_err(in_object)?;
    let encryption = encryption::read(&fields).map_err(in_object)?;
    let expected = ExpectedDigests::read(&fields, PayloadHash::Unsigned).map_err(in_object)?;
    let mut payload = Payload::of_form(input, file, expected, &state.digester, metadata);
    let store = async {
        let target = PutTarget {
            bucket: upload.bucket(&state.objects, &bucket).await?,
            key: Bytes::from(key.clone()),
            condition: Condition::None,
        };
        let objects = &state.objects;
        payload.carry(object_lock::of_new(objects, &bucket, target.bucket, lock).await?);
        payload.use_etag(objects.etag_of_new(&bucket, encryption.has_customer_key()).await?);
        payload.encrypt(authorized_encryption(state, &upload, target.bucket, &target.key, encryption).await?);
        Ok::<_, Failure>(objects.put(target, None, &mut payload).await?)
    };
    let info = store.await.map_err(in_object)?;
    let mut stored = with_expiration(state, &upload, &info, upload_reply(&info, payload.checksum())).await;
    encryption::add_headers_of_new(&mut stored, &info.metadata, &fields);
    let with_etag = |text: &str| fill_template(text, &[("etag", conditions::etag(&info))]);
    stored.status = reply.status;
    for (name, value) in &reply.headers {
        stored.header(name, &with_etag(value));
    }
    Ok(stored.with(match reply.status {
        204 => Content::None,
        _ => Content::Bytes(with_etag(&String::from_utf8_lossy(&reply.body)).into()),
    }))
}

/// The boundary of the form.
fn check_head(head: &Head<'_>) -> Result<String, Failure> {
    if let Some((name, _)) = head.headers.iter().find(|(name, _)| ["if-match", "if-none-match"].contains(name)) {
        return Err(Failure::plain(code::NotImplemented)
            .with_element("Header", (*name).to_owned())
            .with_element("Detail", "POST uploads do not support conditional writes.".to_owned()));
    }
    let boundary = boundary_of(head.header("content-type").unwrap_or_default()).ok_or_else(|| {
        let condition = "Bucket POST must be of the enclosure-type multipart/form-data";
        Failure::plain(code::PreconditionFailed).with_element("Condition", condition.to_owned())
    })?;
    boundary.map_err(|Malformed(reason)| Failure::plain(code::MalformedPOSTRequest).with_element("Detail", reason.to_owned()))
}

fn headers_for_control(settings: &Settings, head: &Head<'_>, fields: &[(String, String)]) -> Vec<(String, String)> {
    let host = endpoint(head.header("host").unwrap_or_default(), &settings.tables.domains);
    let mut headers = vec![("host".to_owned(), host.to_owned())];
    if let Some(scheme) = head.header("x-forwarded-proto") {
        headers.push(("x-forwarded-proto".to_owned(), scheme.to_owned()));
    }
    headers.extend(fields.iter().map(|(name, value)| (format!("field-{name}"), value.clone())));
    headers
}

/// Fields under the names that PutObject has for them. What policies may ask of the HTTP request itself comes from that.
fn as_headers(head: &Head<'_>, mut fields: Vec<(String, String)>, tags: Option<String>) -> Vec<(String, String)> {
    const OF_REQUEST: [&str; 4] = ["referer", "user-agent", "if-match", "if-none-match"];
    fields.retain(|(name, _)| !OF_REQUEST.contains(&name.as_str()));
    let sent = head.headers.iter().filter(|(name, _)| OF_REQUEST.contains(name));
    fields.extend(sent.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    let renamed = fields.into_iter().map(|(name, value)| match name.as_str() {
        "acl" => ("x-amz-acl".to_owned(), value),
        _ => (name, value),
    });
    renamed.chain(tags.map(|tags| (TAGS.to_owned(), tags))).collect()
}

/// What the control plane allows.
struct Permission {
    sizes: RangeInclusive<u64>,
    tags: Option<String>,
    /// To be sent when the file is stored.
    reply: ControlReply,
}

impl Permission {
    fn read(mut reply: ControlReply, limit: u64) -> Permission {
        let (mut sizes, mut tags) = (None, None);
        reply.headers.retain(|(name, value)| match name.as_str() {
            SIZES => {
                sizes = value
                    .split_once('-')
                    .and_then(|(first, last)| Some(first.parse().ok()?..=last.parse().ok()?));
                false
            }
            TAGS => {
                tags = Some(value.clone());
                false
            }
            _ => true,
        });
        let sizes = sizes.unwrap_or(0..=limit);
        Permission {
            sizes: *sizes.start()..=limit.min(*sizes.end()),
            tags,
            reply,
        }
    }
}
