//! What S3's log of a bucket calls an operation: `REST.GET.OBJECT`.

use crate::message::uri::Query;
use crate::metrics::kind::RequestKind;

/// By query parameter: what it selects in a bucket, and in an object if that has another name.
const SELECTED: [(&str, &str, &str); 27] = [
    ("abac", "ABAC", ""),
    ("accelerate", "ACCELERATE", ""),
    ("acl", "ACL", ""),
    ("analytics", "ANALYTICS", ""),
    ("attributes", "OBJECT_ATTRIBUTES", ""),
    ("cors", "CORS", ""),
    ("delete", "MULTI_OBJECT_DELETE", ""),
    ("encryption", "ENCRYPTION", ""),
    ("inventory", "INVENTORY", ""),
    ("legal-hold", "LEGAL_HOLD", ""),
    ("lifecycle", "LIFECYCLE", ""),
    ("location", "LOCATION", ""),
    ("logging", "LOGGING_STATUS", ""),
    ("metrics", "METRICS", ""),
    ("notification", "NOTIFICATION", ""),
    ("object-lock", "OBJECT_LOCK_CONFIGURATION", ""),
    ("ownershipControls", "OWNERSHIP_CONTROLS", ""),
    ("policy", "BUCKETPOLICY", ""),
    ("policyStatus", "POLICY_STATUS", ""),
    ("publicAccessBlock", "PUBLIC_ACCESS_BLOCK", ""),
    ("replication", "REPLICATION", ""),
    ("requestPayment", "REQUEST_PAYMENT", ""),
    ("retention", "OBJECT_LOCK_RETENTION", ""),
    ("tagging", "TAGGING", "OBJECT_TAGGING"),
    ("versioning", "VERSIONING", ""),
    ("versions", "BUCKETVERSIONS", ""),
    ("website", "WEBSITE", ""),
];

/// The name. `query`: as it was sent. `names_key`: the request is about an object. `is_copy`: it names a source.
pub(crate) fn operation_name(kind: RequestKind, method: &str, query: &str, (names_key, is_copy): (bool, bool)) -> String {
    let query = Query::parse(query).unwrap_or_default();
    let has = |name: &str| query.get(name).is_some();
    let (method, subject) = match kind {
        RequestKind::CopyObject => ("COPY", "OBJECT"),
        RequestKind::UploadPartCopy => ("COPY", "PART"),
        RequestKind::Refused if is_copy => ("COPY", if has("uploadId") { "PART" } else { "OBJECT" }),
        // A transfer over queue pairs has another method than its operation.
        RequestKind::GetObject => ("GET", "OBJECT"),
        RequestKind::PutObject => ("PUT", "OBJECT"),
        RequestKind::UploadPart => ("PUT", "PART"),
        RequestKind::Preflight => (method, "PREFLIGHT"),
        _ if has("uploads") => (method, "UPLOADS"),
        _ if has("uploadId") => (method, if has("partNumber") { "PART" } else { "UPLOAD" }),
        _ => {
            let selected = SELECTED.iter().find(|(parameter, ..)| has(parameter));
            let subject = match selected {
                Some((_, _, of_object)) if names_key && !of_object.is_empty() => of_object,
                Some((_, of_bucket, _)) => of_bucket,
                None if names_key || kind == RequestKind::PostObject => "OBJECT",
                None => "BUCKET",
            };
            (method, subject)
        }
    };
    format!("REST.{method}.{subject}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_have_the_names_that_programs_look_for() {
        let of = |kind, method, query, names_key| operation_name(kind, method, query, (names_key, false));
        for (kind, method, query, names_key, name) in [
            (RequestKind::GetObject, "GET", "", true, "REST.GET.OBJECT"),
            (RequestKind::GetObject, "GET", "versionId=tagging", true, "REST.GET.OBJECT"),
            (RequestKind::Control, "GET", "list-type=2&prefix=acl", false, "REST.GET.BUCKET"),
            (RequestKind::Control, "GET", "versions", false, "REST.GET.BUCKETVERSIONS"),
            (RequestKind::Control, "POST", "delete=", false, "REST.POST.MULTI_OBJECT_DELETE"),
            (RequestKind::Control, "GET", "tagging", true, "REST.GET.OBJECT_TAGGING"),
            (RequestKind::Control, "PUT", "tagging", false, "REST.PUT.TAGGING"),
            (RequestKind::Control, "POST", "uploads", true, "REST.POST.UPLOADS"),
            (RequestKind::Control, "POST", "uploadId=7", true, "REST.POST.UPLOAD"),
            (RequestKind::UploadPart, "PUT", "partNumber=1&uploadId=7", true, "REST.PUT.PART"),
            (RequestKind::CopyObject, "PUT", "", true, "REST.COPY.OBJECT"),
            (RequestKind::PostObject, "POST", "", false, "REST.POST.OBJECT"),
            (RequestKind::Refused, "PUT", "policy", false, "REST.PUT.BUCKETPOLICY"),
        ] {
            assert_eq!(of(kind, method, query, names_key), name, "{method} {query}");
        }
    }
}
