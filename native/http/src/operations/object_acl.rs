//! Refuses an ACL for an object in a bucket that allows ACLs. In other buckets the header rules refuse it, as S3 does.

use crate::errors::{Failure, code};
use crate::objects::Objects;
use crate::request::Request;
use crate::state::ServerState;
use openlake_io::line_format;

/// Canned ACLs that S3 calls public, and the other ones that grant something.
const PUBLIC: [&str; 3] = ["public-read", "public-read-write", "authenticated-read"];
const NOT_PUBLIC: [&str; 2] = ["aws-exec-read", "bucket-owner-read"];
/// A bucket has this setting unless its ownership is BucketOwnerEnforced (`node/s3/settings/ownership.ts`).
const ACL_SETTING: &str = "acl";

/// Fails if the request's headers grant permissions on an object.
pub(crate) async fn refuse_object_acl<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Result<(), Failure> {
    let (Some(bucket), Some(_), "PUT" | "POST") = (&request.address.bucket, &request.address.key, request.method) else {
        return Ok(());
    };
    let is_grant = |name: &str| name.starts_with("x-amz-grant-");
    let is_public =
        |(name, value): (&str, &str)| name == "x-amz-acl" && PUBLIC.contains(&value) || is_grant(name) && value.contains("/groups/global/");
    let grants =
        |(name, value): &(&str, &str)| is_grant(name) || *name == "x-amz-acl" && (PUBLIC.contains(value) || NOT_PUBLIC.contains(value));
    let Some((header, _)) = request.fields.iter().find(grants) else {
        return Ok(());
    };
    if state.objects.bucket_setting(bucket, ACL_SETTING, false).await?.is_none() {
        return Ok(());
    }
    let block = state.objects.bucket_setting(bucket, "public-access", false).await?;
    if request.fields.iter().any(is_public) && block.is_some_and(|text| line_format::get(&text, "block-acls").is_some()) {
        let message = "Public access control lists (ACLs) are blocked by the BlockPublicAcls block public access setting.";
        return Err(Failure::new(code::AccessDenied, message));
    }
    let message = "ACLs for objects are not supported. Use a bucket policy instead.";
    Err(Failure::new(code::AccessControlListNotSupported, message).with_element("Header", header.to_owned()))
}
