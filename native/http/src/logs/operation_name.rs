//! The operation names in server access logs, such as `REST.GET.OBJECT`.

use crate::message::sub_resources::SUB_RESOURCES;
use crate::message::uri::Query;
use crate::metrics::kind::RequestKind;

/// The name. `query`: as it was sent. `names_key`: the request is about an object. `is_copy`: it names a source.
pub(crate) fn operation_name(kind: RequestKind, method: &str, query: &str, names_key: bool, is_copy: bool) -> String {
    let query = Query::parse(query).unwrap_or_default();
    let has = |name: &str| query.get(name).is_some();
    let (method, subject) = match kind {
        RequestKind::CopyObject => ("COPY", "OBJECT"),
        RequestKind::UploadPartCopy => ("COPY", "PART"),
        RequestKind::Refused if is_copy => ("COPY", if has("uploadId") { "PART" } else { "OBJECT" }),
        RequestKind::GetObject => ("GET", "OBJECT"),
        RequestKind::PutObject => ("PUT", "OBJECT"),
        RequestKind::UploadPart => ("PUT", "PART"),
        RequestKind::Preflight => (method, "PREFLIGHT"),
        _ if method == "POST" && !names_key && has("batch") => (method, "MULTI_OBJECT_GET"),
        _ if method == "POST" && !names_key && has("exists") => (method, "MULTI_OBJECT_HEAD"),
        _ if has("uploads") => (method, "UPLOADS"),
        _ if has("uploadId") => (method, if has("partNumber") { "PART" } else { "UPLOAD" }),
        _ => {
            let selected = SUB_RESOURCES.iter().find_map(|known| known.log_name.filter(|_| has(known.name)));
            let subject = match selected {
                Some("TAGGING") if names_key => "OBJECT_TAGGING",
                Some(name) => name,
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
        let of = |kind, method, query, names_key| operation_name(kind, method, query, names_key, false);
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
