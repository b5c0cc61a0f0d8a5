//! The permissions that a request requires, following AWS's "Actions, resources, and condition keys for Amazon S3".

use crate::auth::credential::asks_by_url;
use crate::message::fields::Fields;
use crate::message::short_text::ShortText;
use crate::message::sub_resources::SUB_RESOURCES;
use crate::request::conditions::is_star;
use crate::request::copy_source::CopySource;
use crate::request::route::Operation;
use crate::request::{Request, described_object, version_id};
use openlake_object::VersionId;
use smallvec::SmallVec;
use std::borrow::Cow;

/// One action on a bucket or an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Need<'r> {
    /// As AWS spells it.
    pub action: &'static str,
    pub bucket: &'r str,
    pub key: Option<Cow<'r, str>>,
    pub scope: Scope<'r>,
}

/// The condition keys of a permission, in addition to the caller's. A permission that represents another request has that request's keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Scope<'r> {
    /// No others.
    Caller,
    /// The keys of the request's own operation.
    Request,
    /// The same, with the tags of a copy's source as the request's tags.
    InheritedTags,
    /// The keys of a plain GET of this version.
    Read(Option<VersionId>),
    /// The keys of a listing with this prefix.
    List(Cow<'r, str>),
}

/// Most requests have one.
pub(crate) type Needs<'r> = SmallVec<Need<'r>, 1>;

impl<'r> Need<'r> {
    /// On the bucket or object in the request's URL.
    pub(crate) fn on_target(request: &'r Request<'_>, action: &'static str, scope: Scope<'r>) -> Need<'r> {
        let key = request.address.key.as_ref();
        Need {
            action,
            bucket: request.address.bucket.as_deref().unwrap_or("*"),
            key: key.map(|key| std::str::from_utf8(key).map_or_else(|_| String::from_utf8_lossy(key), Cow::Borrowed)),
            scope,
        }
    }
    /// On the source of a copy: the first action for its current version, the second for one that is named.
    pub(crate) fn on_source(source: &'r CopySource, [current, named]: [&'static str; 2]) -> Need<'r> {
        let action = if source.version.is_some() { named } else { current };
        Need::read(action, &source.bucket, String::from_utf8_lossy(&source.key), source.version)
    }
    pub(crate) fn read(action: &'static str, bucket: &'r str, key: Cow<'r, str>, version: Option<VersionId>) -> Need<'r> {
        Need {
            action,
            bucket,
            key: Some(key),
            scope: Scope::Read(version),
        }
    }
    /// The permission to list this object.
    pub(crate) fn to_list(&self) -> Need<'r> {
        Need {
            action: "s3:ListBucket",
            bucket: self.bucket,
            key: None,
            scope: Scope::List(self.key.clone().unwrap_or_default()),
        }
    }
    /// The resource's ARN.
    pub(crate) fn resource(&self) -> ShortText {
        let slash = if self.key.is_some() { "/" } else { "" };
        ShortText::joined(&["arn:aws:s3:::", self.bucket, slash, self.key.as_deref().unwrap_or_default()])
    }
}

/// Headers of a new object that need a permission of their own.
const OF_NEW_OBJECT: [(&str, &str); 4] = [
    ("x-amz-tagging", "s3:PutObjectTagging"),
    ("x-amz-object-lock-mode", "s3:PutObjectRetention"),
    ("x-amz-object-lock-legal-hold", "s3:PutObjectLegalHold"),
    ("x-amz-acl", "s3:PutObjectAcl"),
];

/// All that a request needs, but for the source of a copy. None: no action is known for it, or its body names the resources.
pub(crate) fn needs_of<'q>(request: &'q Request<'_>) -> Needs<'q> {
    let Some(action) = action_of(request) else { return Needs::new() };
    let need = |action| Need::on_target(request, action, Scope::Request);
    let fields = &request.fields;
    let mut needs: Needs<'q> = SmallVec::from([need(action)]);
    // Most requests are reads, which need no more.
    if matches!(request.operation, Operation::GetObject { .. } | Operation::HeadObject { .. }) {
        return needs;
    }
    match action {
        "s3:CreateBucket" => needs.extend(of_new_bucket(fields).map(need)),
        "s3:GetObjectAttributes" => needs.push(need("s3:GetObject")),
        "s3:GetObjectVersionAttributes" => needs.push(need("s3:GetObjectVersion")),
        "s3:PutObject" if request.query.get("uploadId").is_none() => {
            let is_read = |header: &str| header != "x-amz-tagging" || !request.inherits_tags();
            let is_sent = |header: &str| fields.iter().any(|(name, value)| name == header && !value.is_empty());
            let of_headers = OF_NEW_OBJECT.iter().filter(|(header, _)| is_sent(header) && is_read(header));
            needs.extend(of_headers.map(|(_, action)| need(action)));
        }
        "s3:DeleteObjectVersion" | "s3:PutObjectRetention" if bypasses_governance(fields) => {
            needs.push(need("s3:BypassGovernanceRetention"));
        }
        _ => {}
    }
    let is_part = request.query.get("partNumber").is_some() || request.query.get("uploads").is_some();
    if matches!(action, "s3:PutObject" | "s3:DeleteObject" | "s3:DeleteObjectVersion") && !is_part && tests_content(fields) {
        needs.push(Need::on_target(request, "s3:GetObject", Scope::Read(None)));
    }
    needs
}

/// Whether a write has a condition whose outcome reveals more about the stored object than its existence.
fn tests_content(fields: &Fields<'_>) -> bool {
    fields.iter().any(|(name, value)| match name {
        "if-match" | "if-none-match" => !is_star(value),
        _ => described_object::CONDITIONS.contains(&name),
    })
}

/// DeleteObjects.
pub(crate) fn is_batch_delete(request: &Request<'_>) -> bool {
    request.method == "POST" && request.address.key.is_none() && request.query.get("delete").is_some()
}

/// DescribeEndpoints, which every authenticated caller may use.
pub(crate) fn is_discovery(request: &Request<'_>) -> bool {
    request.method == "GET" && request.address.bucket.is_none() && request.query.get("openlake").is_some()
}

/// A request to IAM or STS.
pub(crate) fn is_iam_query(request: &Request<'_>) -> bool {
    request.address.bucket.is_none() && (request.method == "POST" || request.method == "GET" && asks_by_url(&request.query))
}

/// The additional permissions for the bucket settings that CreateBucket's headers request.
fn of_new_bucket(fields: &Fields<'_>) -> impl Iterator<Item = &'static str> {
    let is_grant = |(name, value): (&str, &str)| name.starts_with("x-amz-grant-") || name == "x-amz-acl" && value != "private";
    let lock = fields.get("x-amz-bucket-object-lock-enabled");
    let is_locked = lock.is_some_and(|value| value.eq_ignore_ascii_case("true"));
    let asked = [
        (fields.iter().any(is_grant), "s3:PutBucketAcl"),
        (fields.get("x-amz-object-ownership").is_some(), "s3:PutBucketOwnershipControls"),
        (is_locked, "s3:PutBucketObjectLockConfiguration"),
        (is_locked, "s3:PutBucketVersioning"),
    ];
    asked.into_iter().filter_map(|(is_asked, action)| is_asked.then_some(action))
}

/// Whether the client asks to remove or shorten a lock of mode GOVERNANCE.
pub(crate) fn bypasses_governance(fields: &Fields<'_>) -> bool {
    let asked = fields.get("x-amz-bypass-governance-retention");
    asked.is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// The action of the request's operation.
pub(crate) fn action_of(request: &Request<'_>) -> Option<&'static str> {
    if request.address.bucket.is_none() {
        return (request.method == "GET" && !is_iam_query(request) && !is_discovery(request)).then_some("s3:ListAllMyBuckets");
    }
    let has = |name: &str| request.query.get(name).is_some();
    let mut present = SUB_RESOURCES.iter().filter(|known| has(known.name));
    if request.address.key.is_none() && request.method == "POST" {
        return present.find_map(|known| known.bucket_post);
    }
    if request.address.key.is_none() {
        let action = match (present.find_map(|known| known.bucket), request.method) {
            (Some([read, ..]), "GET") => read,
            (Some([_, write, _]), "PUT") => write,
            (Some([.., remove]), "DELETE") => remove,
            (None, "GET" | "HEAD") => "s3:ListBucket",
            (None, "PUT") => "s3:CreateBucket",
            (None, "DELETE") => "s3:DeleteBucket",
            _ => "",
        };
        return Some(action).filter(|action| !action.is_empty());
    }
    let is_version = has(version_id::PARAMETER);
    let selected = match request.operation == Operation::Control {
        false => None,
        true => present.find_map(|known| known.object_actions(request.method)),
    };
    match (selected, request.method) {
        (Some([newest, named]), _) => Some(if is_version { named } else { newest }),
        (None, "GET" | "HEAD") => Some(if is_version { "s3:GetObjectVersion" } else { "s3:GetObject" }),
        (None, "PUT") => Some("s3:PutObject"),
        (None, "DELETE") => Some(if is_version { "s3:DeleteObjectVersion" } else { "s3:DeleteObject" }),
        _ => None,
    }
}
