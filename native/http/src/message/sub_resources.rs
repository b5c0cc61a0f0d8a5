//! The query parameters that select an operation (sub-resources) or override a response header.
//!
//! The actions follow AWS's "Actions, resources, and condition keys for Amazon S3".

use Method::{Delete, Get, Post, Put};

/// Query parameters of GetObject and HeadObject that replace headers of the reply.
pub(crate) const RESPONSE_OVERRIDES: [(&str, &str); 6] = [
    ("response-content-type", "content-type"),
    ("response-content-language", "content-language"),
    ("response-expires", "expires"),
    ("response-cache-control", "cache-control"),
    ("response-content-disposition", "content-disposition"),
    ("response-content-encoding", "content-encoding"),
];

#[derive(Clone, Copy)]
enum Method {
    Get,
    Put,
    Post,
    Delete,
}

/// One sub-resource. An empty action means that no policy can grant the operation.
pub(crate) struct SubResource {
    pub name: &'static str,
    /// A bucket sub-resource that only OpenLake has.
    pub is_extension: bool,
    /// Signature Version 2 covers it.
    pub is_in_sigv2: bool,
    /// The resource type in server access logs.
    pub log_name: Option<&'static str>,
    /// The actions for GET, PUT and DELETE on a bucket.
    pub bucket: Option<[&'static str; 3]>,
    /// The action for POST on a bucket.
    pub bucket_post: Option<&'static str>,
    /// By [`Method`], the actions on the current version of an object and on a specific version.
    object: [Option<[&'static str; 2]>; 4],
}

const fn named(name: &'static str) -> SubResource {
    SubResource {
        name,
        is_extension: false,
        is_in_sigv2: false,
        log_name: None,
        bucket: None,
        bucket_post: None,
        object: [None; 4],
    }
}

impl SubResource {
    const fn extension(self) -> Self {
        Self {
            is_extension: true,
            ..self
        }
    }
    const fn sigv2(self) -> Self {
        Self { is_in_sigv2: true, ..self }
    }
    const fn logged(mut self, name: &'static str) -> Self {
        self.log_name = Some(name);
        self
    }
    /// DELETE needs the same action as PUT, unless `bucket_delete` follows.
    const fn bucket(mut self, get: &'static str, put: &'static str) -> Self {
        self.bucket = Some([get, put, put]);
        self
    }
    const fn bucket_delete(mut self, delete: &'static str) -> Self {
        self.bucket.as_mut().expect("it follows `bucket`")[2] = delete;
        self
    }
    const fn bucket_post(mut self, post: &'static str) -> Self {
        self.bucket_post = Some(post);
        self
    }
    const fn object(mut self, method: Method, current: &'static str, version: &'static str) -> Self {
        self.object[method as usize] = Some([current, version]);
        self
    }
    /// The actions of this method on the current version of an object and on a specific version.
    pub(crate) fn object_actions(&self, method: &str) -> Option<[&'static str; 2]> {
        self.object[["GET", "PUT", "POST", "DELETE"].iter().position(|known| *known == method)?]
    }
}

/// If a request has several sub-resources, the first one here determines its action.
#[rustfmt::skip]
pub(crate) static SUB_RESOURCES: &[SubResource] = &[
    named("abac").logged("ABAC").bucket("s3:GetBucketAbac", "s3:PutBucketAbac"),
    named("accelerate").sigv2().logged("ACCELERATE").bucket("s3:GetAccelerateConfiguration", "s3:PutAccelerateConfiguration"),
    named("acl").sigv2().logged("ACL").bucket("s3:GetBucketAcl", "s3:PutBucketAcl")
        .object(Get, "s3:GetObjectAcl", "s3:GetObjectVersionAcl").object(Put, "s3:PutObjectAcl", "s3:PutObjectVersionAcl"),
    named("analytics").sigv2().logged("ANALYTICS").bucket("s3:GetAnalyticsConfiguration", "s3:PutAnalyticsConfiguration"),
    named("annotation"),
    named("attributes").logged("OBJECT_ATTRIBUTES").object(Get, "s3:GetObjectAttributes", "s3:GetObjectVersionAttributes"),
    named("cache").extension().bucket("s3:GetBucketCacheConfiguration", "s3:PutBucketCacheConfiguration"),
    named("cors").sigv2().logged("CORS").bucket("s3:GetBucketCORS", "s3:PutBucketCORS"),
    named("default-storage-class"),
    named("delete").sigv2().logged("MULTI_OBJECT_DELETE"),
    named("encryption").logged("ENCRYPTION").bucket("s3:GetEncryptionConfiguration", "s3:PutEncryptionConfiguration"),
    // Not `etag`: the redirect after a POST upload adds that parameter to any URL.
    named("etagConfiguration").extension().bucket("s3:GetBucketETagConfiguration", "s3:PutBucketETagConfiguration"),
    named("intelligent-tiering").bucket("s3:GetIntelligentTieringConfiguration", "s3:PutIntelligentTieringConfiguration"),
    named("inventory").sigv2().logged("INVENTORY").bucket("s3:GetInventoryConfiguration", "s3:PutInventoryConfiguration"),
    named("legal-hold").logged("LEGAL_HOLD").object(Get, "s3:GetObjectLegalHold", "s3:GetObjectLegalHold")
        .object(Put, "s3:PutObjectLegalHold", "s3:PutObjectLegalHold"),
    named("lifecycle").sigv2().logged("LIFECYCLE").bucket("s3:GetLifecycleConfiguration", "s3:PutLifecycleConfiguration"),
    named("location").sigv2().logged("LOCATION").bucket("s3:GetBucketLocation", ""),
    named("logging").sigv2().logged("LOGGING_STATUS").bucket("s3:GetBucketLogging", "s3:PutBucketLogging"),
    named("metadataAnnotationTable"),
    named("metadataConfiguration"),
    named("metadataInventoryTable"),
    named("metadataJournalTable"),
    named("metadataTable"),
    named("metrics").sigv2().logged("METRICS").bucket("s3:GetMetricsConfiguration", "s3:PutMetricsConfiguration"),
    // For the root user only: no policy grants or denies it.
    named("namespace").extension().bucket("", ""),
    named("notification").sigv2().logged("NOTIFICATION").bucket("s3:GetBucketNotification", "s3:PutBucketNotification"),
    named("object-lock").sigv2().logged("OBJECT_LOCK_CONFIGURATION")
        .bucket("s3:GetBucketObjectLockConfiguration", "s3:PutBucketObjectLockConfiguration").bucket_delete(""),
    named("ownershipControls").logged("OWNERSHIP_CONTROLS").bucket("s3:GetBucketOwnershipControls", "s3:PutBucketOwnershipControls"),
    named("part"),
    named("policy").sigv2().logged("BUCKETPOLICY").bucket("s3:GetBucketPolicy", "s3:PutBucketPolicy")
        .bucket_delete("s3:DeleteBucketPolicy"),
    named("policyStatus").logged("POLICY_STATUS").bucket("s3:GetBucketPolicyStatus", ""),
    named("publicAccessBlock").logged("PUBLIC_ACCESS_BLOCK").bucket("s3:GetBucketPublicAccessBlock", "s3:PutBucketPublicAccessBlock"),
    named("quota").extension().bucket("s3:GetBucketQuota", "s3:PutBucketQuota"),
    named("rate-limit").extension().bucket("s3:GetBucketRateLimit", "s3:PutBucketRateLimit"),
    named("remote").extension().logged("REMOTE").bucket("s3:GetBucketRemote", "s3:PutBucketRemote").bucket_delete("s3:DeleteBucketRemote"),
    named("remote-evict").extension().logged("REMOTE_EVICT").bucket_post("s3:EvictBucketRemote"),
    named("remote-flush").extension().logged("REMOTE_FLUSH").bucket_post("s3:FlushBucketRemote"),
    named("remote-sync").extension().logged("REMOTE_SYNC").bucket_post("s3:SyncBucketRemote"),
    named("remote-verify").extension().logged("REMOTE_VERIFY").bucket_post("s3:VerifyBucketRemote"),
    named("remote-warm").extension().logged("REMOTE_WARM").bucket_post("s3:WarmBucketRemote"),
    named("renameObject"),
    named("replication").sigv2().logged("REPLICATION").bucket("s3:GetReplicationConfiguration", "s3:PutReplicationConfiguration"),
    named("requestPayment").sigv2().logged("REQUEST_PAYMENT").bucket("s3:GetBucketRequestPayment", "s3:PutBucketRequestPayment")
        .bucket_delete(""),
    named("restore").sigv2().object(Post, "s3:RestoreObject", "s3:RestoreObject"),
    named("retention").logged("OBJECT_LOCK_RETENTION").object(Get, "s3:GetObjectRetention", "s3:GetObjectRetention")
        .object(Put, "s3:PutObjectRetention", "s3:PutObjectRetention"),
    named("select").sigv2().object(Post, "s3:GetObject", "s3:GetObjectVersion"),
    named("session"),
    named("tagging").sigv2().logged("TAGGING").bucket("s3:GetBucketTagging", "s3:PutBucketTagging")
        .object(Get, "s3:GetObjectTagging", "s3:GetObjectVersionTagging").object(Put, "s3:PutObjectTagging", "s3:PutObjectVersionTagging")
        .object(Delete, "s3:DeleteObjectTagging", "s3:DeleteObjectVersionTagging"),
    named("torrent").sigv2().object(Get, "s3:GetObjectTorrent", "s3:GetObjectVersionTorrent"),
    named("uploadId").sigv2().object(Get, "s3:ListMultipartUploadParts", "s3:ListMultipartUploadParts")
        .object(Post, "s3:PutObject", "s3:PutObject").object(Delete, "s3:AbortMultipartUpload", "s3:AbortMultipartUpload"),
    named("uploads").sigv2().bucket("s3:ListBucketMultipartUploads", "").object(Post, "s3:PutObject", "s3:PutObject"),
    named("versioning").sigv2().logged("VERSIONING").bucket("s3:GetBucketVersioning", "s3:PutBucketVersioning").bucket_delete(""),
    named("versions").sigv2().logged("BUCKETVERSIONS").bucket("s3:ListBucketVersions", ""),
    named("website").sigv2().logged("WEBSITE").bucket("s3:GetBucketWebsite", "s3:PutBucketWebsite")
        .bucket_delete("s3:DeleteBucketWebsite"),
];
