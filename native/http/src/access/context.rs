//! The values of a request's condition keys. A key has a value only if the operation reads it, and then the value that the operation uses: a
//! header or parameter that the operation ignores cannot satisfy a condition. `node/policy/condition-keys.ts` lists the keys that policies may use.

use crate::access::needs::{Scope, action_of};
use crate::auth::credential::ALGORITHM;
use crate::auth::verified::SignaturePlace;
use crate::control::terms::{EXISTING_TAG, REMAINING_DAYS, RETAIN_UNTIL_DATE, remaining_days};
use crate::request::authorization::Authorization;
use crate::request::caller::Caller;
use crate::request::conditions::is_star;
use crate::request::copy_source::CopySource;
use crate::request::route::Operation;
use crate::request::{Request, tags, version_id};
use openlake_io::http_date::iso_date;
use openlake_object::{LEGAL_HOLD, LOCK_MODE, Metadata, RETAIN_UNTIL, SERVICE_KEY};
use openlake_policy::{ConditionContext, LEGACY_NAME, Principal, kms_key_name};
use std::cell::Cell;

/// The inputs that a condition asked for and that the request's head does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Dependencies {
    pub object_tags: bool,
    /// Only the control plane parses it.
    pub body: bool,
}

impl Dependencies {
    pub(crate) const NONE: Dependencies = Dependencies {
        object_tags: false,
        body: false,
    };
}

/// The condition context of one permission.
pub(crate) struct RequestContext<'q, 'r> {
    request: &'q Request<'r>,
    authorization: &'q Authorization,
    scope: &'q Scope<'q>,
    /// The stored version, if it was read.
    object: Option<&'q Metadata>,
    /// Conditions on the tags of the stored version turn out in the caller's favor.
    pub assumes_tags: bool,
    pub dependencies: Cell<Dependencies>,
}

const PRINCIPAL_TAG: &str = "aws:principaltag/";
const REQUEST_TAG: &str = "s3:requestobjecttag/";
const REQUEST_TAG_KEYS: &str = "s3:requestobjecttagkeys";
const ANONYMOUS: &str = "anonymous";

/// The keys of the caller, their connection and their signature, and the others that a request for the control plane can have.
const LISTED: &str = "aws:sourceip aws:securetransport aws:useragent aws:referer aws:currenttime aws:epochtime aws:principaltype aws:username \
    aws:userid aws:principalarn aws:principalaccount aws:principalisawsservice aws:viaawsservice aws:resourceaccount aws:requestedregion \
    aws:multifactorauthpresent s3:resourceaccount s3:authtype s3:signatureage s3:signatureversion s3:tlsversion s3:x-amz-content-sha256 \
    s3:versionid s3:x-amz-acl s3:x-amz-grant-full-control s3:x-amz-grant-read s3:x-amz-grant-read-acp s3:x-amz-grant-write \
    s3:x-amz-grant-write-acp s3:x-amz-storage-class";

impl<'q, 'r> RequestContext<'q, 'r> {
    pub(crate) fn new(
        request: &'q Request<'r>,
        authorization: &'q Authorization,
        scope: &'q Scope<'q>,
        object: Option<&'q Metadata>,
    ) -> Self {
        RequestContext {
            request,
            authorization,
            scope,
            object,
            assumes_tags: false,
            dependencies: Cell::new(Dependencies::NONE),
        }
    }
    /// Keys and values, for the control plane.
    pub(crate) fn listed(&self) -> Vec<(String, String)> {
        let of_key = |key: &'static str| self.values(key).into_iter().map(move |value| (key.to_owned(), value));
        let tags = self.request.caller.tags().iter();
        let tags = tags.map(|(key, value)| ([PRINCIPAL_TAG, key].concat(), value.clone()));
        LISTED.split(' ').chain([LEGACY_NAME]).flat_map(of_key).chain(tags).collect()
    }

    fn now_seconds(&self) -> u64 {
        self.authorization.runtime.wall_ms() / 1000
    }
    /// An empty header asks for nothing. Of repeated ones the data plane reads the first, and the control plane all.
    fn header(&self, name: &str) -> Option<String> {
        let all = self
            .request
            .fields
            .iter()
            .filter(|(known, _)| *known == name)
            .map(|(_, value)| value);
        let most = if self.request.operation == Operation::Control {
            usize::MAX
        } else {
            1
        };
        Some(all.take(most).collect::<Vec<_>>().join(",")).filter(|value| !value.is_empty())
    }
    /// The keys that all requests have.
    fn of_caller(&self, key: &str) -> Option<String> {
        let Authorization { client, settings, .. } = self.authorization;
        let (request, account) = (self.request, &settings.tables.account);
        let principal = request.caller.principal();
        match key {
            "aws:sourceip" => {
                self.authorization.has_read_address.set(true);
                client.address.map(|address| address.to_canonical().to_string())
            }
            "aws:securetransport" => Some(client.is_secured.to_string()),
            "s3:tlsversion" => client.is_secured.then(|| if client.is_tls_1_2 { "1.2" } else { "1.3" }.to_owned()),
            "aws:useragent" => request.fields.get("user-agent").map(str::to_owned),
            "aws:referer" => request.fields.get("referer").map(str::to_owned),
            "aws:currenttime" => Some(iso_date(self.now_seconds())),
            "aws:epochtime" => Some(self.now_seconds().to_string()),
            "aws:principaltype" => Some(type_of(principal).to_owned()),
            "aws:username" => match principal {
                Principal::User(name) => Some(name.to_owned()),
                _ => None,
            },
            "aws:userid" | "aws:principalaccount" if request.caller.is_anonymous() => Some(ANONYMOUS.to_owned()),
            "aws:userid" => request.caller.id(account),
            LEGACY_NAME => match &request.caller {
                Caller::Signer(signer) => signer.who.legacy_name.clone(),
                Caller::Owner | Caller::Anonymous => None,
            },
            "aws:principalarn" => request.caller.arn(account),
            "aws:principalaccount" | "aws:resourceaccount" | "s3:resourceaccount" => Some(account.clone()),
            "aws:principalisawsservice" | "aws:viaawsservice" => Some(false.to_string()),
            // As on AWS, only temporary credentials have the key. None are issued with MFA here.
            "aws:multifactorauthpresent" => request.is_temporary.then(|| false.to_string()),
            "aws:requestedregion" => Some(settings.tables.region.clone()),
            "s3:signatureage" => Some((self.now_seconds().saturating_sub(request.signature?.seconds?) * 1000).to_string()),
            "s3:authtype" => Some(name_of(request.signature?.place).to_owned()),
            "s3:signatureversion" => Some(if request.signature?.is_version_2 { "AWS" } else { ALGORITHM }.to_owned()),
            "s3:x-amz-content-sha256" => match (request.signature?.covers_payload_hash, request.fields.get("x-amz-content-sha256")) {
                (false, _) | (_, None) => Some("UNSIGNED-PAYLOAD".to_owned()),
                (_, Some(hash)) => Some(hash.to_owned()),
            },
            _ => None,
        }
    }
    /// The keys of the request's own operation.
    fn of_operation(&self, key: &str) -> Vec<String> {
        let request = self.request;
        let action = action_of(request).unwrap_or_default();
        let is_in_body = match action {
            "s3:PutObjectTagging" | "s3:PutObjectVersionTagging" => key.starts_with("s3:requestobjecttag"),
            "s3:PutObjectRetention" => matches!(key, "s3:object-lock-mode" | RETAIN_UNTIL_DATE | REMAINING_DAYS),
            "s3:PutObjectLegalHold" => key == "s3:object-lock-legal-hold",
            _ => false,
        };
        if is_in_body {
            self.dependencies.update(|known| Dependencies { body: true, ..known });
            return Vec::new();
        }
        let is_upload = action == "s3:PutObject";
        let is_list = action.starts_with("s3:ListBucket") && request.method == "GET";
        let sets_acl = action.starts_with("s3:Put") && action.ends_with("Acl") || action == "s3:CreateBucket";
        let parameter = |name| request.query.get(name).filter(|value| !value.is_empty());
        let value = match key {
            _ if is_upload && describes_new_object(key) && !self.continues_upload() => return self.of_new_object(key),
            _ if key.starts_with(EXISTING_TAG) && reads_existing_tags(action) => return self.existing_tag(key),
            "s3:x-amz-copy-source" if request.operation.is_copy() => return copy_sources(request),
            "s3:x-amz-metadata-directive" if request.operation == Operation::CopyObject => self.header("x-amz-metadata-directive"),
            "s3:prefix" if is_list => Some(parameter("prefix").unwrap_or_default().to_owned()),
            "s3:delimiter" if is_list => Some(parameter("delimiter").unwrap_or_default().to_owned()),
            "s3:max-keys" if is_list => parameter("max-keys").and_then(|text| Some(text.parse::<i64>().ok()?.to_string())),
            "s3:versionid" if request.address.key.is_some() => parameter(version_id::PARAMETER).map(str::to_owned),
            "s3:if-match" if is_upload || action.starts_with("s3:DeleteObject") => self.header("if-match"),
            // Policies ask for it to prevent overwrites, which no other value does.
            "s3:if-none-match" if is_upload => self.header("if-none-match").filter(|value| is_star(value)),
            "s3:objectcreationoperation" if is_upload => Some((parameter("partNumber").is_none() && !self.starts_upload()).to_string()),
            _ if sets_acl && (is_acl(key) || key == "s3:x-amz-storage-class") => key.strip_prefix("s3:").and_then(|name| self.header(name)),
            _ => None,
        };
        value.into_iter().collect()
    }
    fn of_new_object(&self, key: &str) -> Vec<String> {
        let value = match key {
            REQUEST_TAG_KEYS => return self.new_tags().into_iter().map(|(name, _)| name).collect(),
            "s3:object-lock-mode" => self.header(LOCK_MODE),
            "s3:object-lock-legal-hold" => self.header(LEGAL_HOLD),
            RETAIN_UNTIL_DATE => self.header(RETAIN_UNTIL),
            REMAINING_DAYS => self
                .header(RETAIN_UNTIL)
                .and_then(|until| remaining_days(&until, self.now_seconds())),
            "s3:x-amz-server-side-encryption-aws-kms-key-id" => self.header(SERVICE_KEY).map(|id| {
                let tables = &self.authorization.settings.tables;
                format!("arn:aws:kms:{}:{}:key/{}", tables.region, tables.account, kms_key_name(&id))
            }),
            _ => match key.strip_prefix(REQUEST_TAG) {
                Some(wanted) => self.new_tags().into_iter().find(|(name, _)| name == wanted).map(|(_, value)| value),
                None => key.strip_prefix("s3:").and_then(|name| self.header(name)),
            },
        };
        value.into_iter().collect()
    }
    fn new_tags(&self) -> Vec<(String, String)> {
        if *self.scope == Scope::InheritedTags {
            let tags = self.object.into_iter().flat_map(Metadata::tags);
            return tags.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        }
        // The operation refuses tags that are not valid.
        let sent = tags::read(&self.request.fields).ok().filter(|_| !self.request.inherits_tags());
        sent.unwrap_or_default()
    }
    fn existing_tag(&self, key: &str) -> Vec<String> {
        self.dependencies.update(|known| Dependencies {
            object_tags: true,
            ..known
        });
        let tags = self.object.into_iter().flat_map(Metadata::tags);
        let named = tags.filter(|(name, _)| key.strip_prefix(EXISTING_TAG) == Some(name));
        named.map(|(_, value)| value.to_owned()).collect()
    }
    fn starts_upload(&self) -> bool {
        self.request.query.get("uploads").is_some()
    }
    /// UploadPart, UploadPartCopy or CompleteMultipartUpload.
    fn continues_upload(&self) -> bool {
        self.request.query.get("uploadId").is_some() && !self.starts_upload() && matches!(self.request.method, "PUT" | "POST")
    }
}

impl ConditionContext for RequestContext<'_, '_> {
    fn values(&self, key: &str) -> Vec<String> {
        if let Some(wanted) = key.strip_prefix(PRINCIPAL_TAG) {
            // The keys of IAM tags are not case-sensitive.
            let named = self
                .request
                .caller
                .tags()
                .iter()
                .filter(|(name, _)| name.eq_ignore_ascii_case(wanted));
            return named.map(|(_, value)| value.clone()).collect();
        }
        if let Some(value) = self.of_caller(key) {
            return vec![value];
        }
        match (self.scope, key) {
            (Scope::Request | Scope::InheritedTags, _) => self.of_operation(key),
            (Scope::Read(version), "s3:versionid") => version.iter().map(ToString::to_string).collect(),
            (Scope::Read(_), _) if key.starts_with(EXISTING_TAG) => self.existing_tag(key),
            (Scope::List(prefix), "s3:prefix") => vec![prefix.to_string()],
            (Scope::List(_), "s3:delimiter") => vec![String::new()],
            _ => Vec::new(),
        }
    }
    fn is_settled(&self, key: &str) -> bool {
        if self.assumes_tags && key.starts_with(EXISTING_TAG) {
            return true;
        }
        // A multipart upload gets the attributes of its object from its first request.
        *self.scope == Scope::Request
            && describes_new_object(key)
            && self.continues_upload()
            && action_of(self.request) == Some("s3:PutObject")
    }
}

/// `BUCKET/KEY`, decoded; for a version also `BUCKET/KEY?versionId=ID`.
fn copy_sources(request: &Request<'_>) -> Vec<String> {
    let Ok(source) = CopySource::read(&request.fields) else {
        return Vec::new();
    };
    let name = format!("{}/{}", source.bucket, String::from_utf8_lossy(&source.key));
    let of_version = source.version.map(|version| format!("{name}?versionId={version}"));
    [name].into_iter().chain(of_version).collect()
}

fn is_acl(key: &str) -> bool {
    key == "s3:x-amz-acl" || key.starts_with("s3:x-amz-grant-")
}

fn describes_new_object(key: &str) -> bool {
    const PREFIXES: [&str; 5] = [
        "s3:requestobjecttag",
        "s3:object-lock-",
        "s3:x-amz-server-side-encryption",
        "s3:x-amz-storage-class",
        "s3:x-amz-website-redirect-location",
    ];
    is_acl(key) || PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

/// Reads of an object, and the operations on its tags and its ACL.
pub(crate) fn reads_existing_tags(action: &str) -> bool {
    let rest = action
        .split_once("Object")
        .map(|(_, rest)| rest.strip_prefix("Version").unwrap_or(rest));
    matches!(rest, Some("Tagging" | "Acl" | "Attributes")) || rest == Some("") && action.starts_with("s3:Get")
}

fn name_of(place: SignaturePlace) -> &'static str {
    match place {
        SignaturePlace::Header => "REST-HEADER",
        SignaturePlace::Query => "REST-QUERY-STRING",
        SignaturePlace::Form => "POST",
    }
}

fn type_of(principal: Principal<'_>) -> &'static str {
    match principal {
        Principal::Anonymous => "Anonymous",
        Principal::Root => "Account",
        Principal::User(_) => "User",
        Principal::Role(_) => "AssumedRole",
    }
}
