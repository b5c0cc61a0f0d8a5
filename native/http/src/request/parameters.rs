//! Which query parameters a GET or HEAD request keeps.
//!
//! S3 ignores the parameters that a read does not know, and clients rely on that: cache busters, tracking parameters, Apache Libcloud's
//! `Version`. They are removed before the request is routed and authorized, so they change neither the action nor a condition key. A
//! sub-resource always stays: if it is not implemented, the control plane refuses it. Other methods keep all parameters, so an unknown
//! sub-resource never overwrites or deletes anything.

use crate::message::sub_resources::{RESPONSE_OVERRIDES, SUB_RESOURCES};
use crate::message::uri::{Address, Query};

/// Removes the parameters that a read ignores.
pub(crate) fn remove_ignored(method: &str, address: &Address, query: &mut Query) {
    if query.pairs.is_empty() || !matches!(method, "GET" | "HEAD") {
        return;
    }
    // With a value it is a cache buster, not the sub-resource.
    query.pairs.retain(|(name, value)| name != "cache" || value.is_empty());
    let is_bucket = address.bucket.is_some() && address.key.is_none();
    let is_sub_resource = |name: &str| {
        SUB_RESOURCES
            .iter()
            .any(|known| known.name == name && (is_bucket || !known.is_extension))
    };
    let selected = query.pairs.iter().map(|(name, _)| name.as_str()).find(|name| is_sub_resource(name));
    let known: &[&str] = match (&address.bucket, &address.key) {
        (None, _) => &["bucket-region", "continuation-token", "max-buckets", "openlake", "prefix"],
        (Some(_), None) if method == "HEAD" => &["read-stats"],
        (Some(_), None) => of_bucket(selected, query.get("list-type").is_some()),
        (Some(_), Some(_)) => of_object(selected),
    };
    let is_object_read = address.key.is_some() && selected.is_none();
    let is_override = |name: &str| is_object_read && RESPONSE_OVERRIDES.iter().any(|(parameter, _)| *parameter == name);
    let is_known = |name: &str| known.contains(&name) || is_override(name) || is_sub_resource(name);
    query.pairs.retain(|(name, _)| is_known(name));
}

fn of_bucket(sub_resource: Option<&str>, has_list_type: bool) -> &'static [&'static str] {
    match sub_resource {
        None if has_list_type => &[
            "continuation-token",
            "delimiter",
            "encoding-type",
            "fetch-owner",
            "list-type",
            "max-keys",
            "prefix",
            "start-after",
        ],
        None => &["delimiter", "encoding-type", "marker", "max-keys", "prefix"],
        Some("versions") => &[
            "delimiter",
            "encoding-type",
            "key-marker",
            "max-keys",
            "prefix",
            "version-id-marker",
        ],
        Some("uploads") => &[
            "delimiter",
            "encoding-type",
            "key-marker",
            "max-uploads",
            "prefix",
            "upload-id-marker",
        ],
        Some("analytics" | "intelligent-tiering" | "inventory" | "metrics") => &["continuation-token", "id"],
        Some(_) => &[],
    }
}

fn of_object(sub_resource: Option<&str>) -> &'static [&'static str] {
    match sub_resource {
        None => &["partNumber", "versionId"],
        Some("uploadId") => &["max-parts", "part-number-marker"],
        Some(_) => &["versionId"],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_keeps_sub_resources_and_its_own_parameters() {
        for (method, path, sent, kept) in [
            ("GET", "/", "Version=2006-03-01&prefix=a", "prefix"),
            ("GET", "/b", "list-type=2&_=1&prefix=a&marker=m", "list-type prefix"),
            ("GET", "/b", "versionId=1&start-after=a&marker=m", "marker"),
            ("GET", "/b", "prefix=home/&policy", "policy"),
            ("GET", "/b", "prefix=a&versions&location=x", "prefix versions location"),
            ("GET", "/b", "quota&v=3", "quota"),
            ("HEAD", "/b", "prefix=home/", ""),
            ("GET", "/b/k", "bucket=b&key=k&etag=1&id=3&prefix=a&quota&ACL", ""),
            ("HEAD", "/b/k", "v=3&versionId=null&partNumber=1", "versionId partNumber"),
            ("GET", "/b/k", "utm_source=a&torrent", "torrent"),
            ("GET", "/b/k", "uploadId=1&versionId=2&max-parts=3", "uploadId max-parts"),
            ("PUT", "/b/k", "invented", "invented"),
            ("POST", "/b", "invented", "invented"),
            ("DELETE", "/b", "invented", "invented"),
        ] {
            let mut query = Query::parse(sent).unwrap();
            remove_ignored(method, &Address::parse(path).unwrap(), &mut query);
            let names: Vec<&str> = query.pairs.iter().map(|(name, _)| name.as_str()).collect();
            assert_eq!(names.join(" "), kept, "{method} {path}?{sent}");
        }
    }
}
