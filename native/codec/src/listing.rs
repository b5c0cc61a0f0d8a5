//! One page of ListObjectsV2.

use crate::malformed::Malformed;
use crate::xml::{child, read_document, required};
use openlake_io::utc_date;
use percent_encoding::percent_decode_str;
use roxmltree::Node;

pub struct Listing<T> {
    /// In the server's order.
    pub objects: Vec<T>,
    pub common_prefixes: Vec<String>,
    pub is_truncated: bool,
    pub token: Option<String>,
}

/// An object in a listing. Its attributes are parsed on demand, and callers decide which ones they can do without.
pub struct Entry<'a, 'input> {
    pub key: String,
    node: Node<'a, 'input>,
}

impl Entry<'_, '_> {
    pub fn size(&self) -> Result<u64, Malformed> {
        let text = child(self.node, "Size").unwrap_or_default();
        let invalid = |_| Malformed::permanent(format!("the Size of {:?} is '{text:.40}', expected a number", self.key));
        text.parse().map_err(invalid)
    }

    /// Without quotes.
    pub fn etag(&self) -> Option<&str> {
        child(self.node, "ETag").map(|etag| etag.trim_matches('"'))
    }

    pub fn last_modified_ms(&self) -> Option<u64> {
        utc_date::parse(child(self.node, "LastModified")?)
    }

    pub fn storage_class(&self) -> Option<&str> {
        child(self.node, "StorageClass")
    }
}

impl<T> Listing<T> {
    pub fn parse(body: &[u8], read: impl Fn(Entry<'_, '_>) -> Result<T, Malformed>) -> Result<Listing<T>, Malformed> {
        read_document(body, "ListBucketResult", |root| {
            let is_encoded = child(root, "EncodingType") == Some("url");
            let named = |name| root.children().filter(move |node| node.tag_name().name() == name);
            let objects = named("Contents").map(|node| {
                let key = decode_key(required(node, "Key")?, is_encoded)?;
                read(Entry { key, node })
            });
            let prefixes = named("CommonPrefixes").map(|node| decode_key(required(node, "Prefix")?, is_encoded));
            let truncated = required(root, "IsTruncated")?;
            let invalid = |_| Malformed::permanent(format!("IsTruncated is '{truncated:.40}', expected true or false"));
            Ok(Listing {
                objects: objects.collect::<Result<_, _>>()?,
                common_prefixes: prefixes.collect::<Result<_, _>>()?,
                is_truncated: truncated.parse().map_err(invalid)?,
                token: child(root, "NextContinuationToken").map(str::to_owned),
            })
        })
    }
}

fn decode_key(text: &str, is_encoded: bool) -> Result<String, Malformed> {
    if !is_encoded {
        return Ok(text.to_owned());
    }
    // S3 encodes keys like a form: a space is `+`, and a plus sign `%2B`.
    let spaced = text.replace('+', " ");
    if !spaced.contains('%') {
        return Ok(spaced);
    }
    let invalid = |_| {
        Malformed::permanent(format!(
            "the key {text:?} in the listing is not UTF-8: delete or rename that object"
        ))
    };
    Ok(percent_decode_str(&spaced).decode_utf8().map_err(invalid)?.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    const END: &str = "<IsTruncated>false</IsTruncated><EncodingType>url</EncodingType></ListBucketResult>";

    fn parse(key: &[u8], end: &str) -> Result<Vec<(String, u64)>, Malformed> {
        let body = [
            b"<ListBucketResult><Contents><Key>",
            key,
            b"</Key><Size>5</Size></Contents>",
            end.as_bytes(),
        ];
        let listing = Listing::parse(&body.concat(), |entry| entry.size().map(|size| (entry.key, size)))?;
        Ok(listing.objects)
    }

    #[test]
    fn keys_are_decoded_only_if_the_server_has_encoded_them() {
        assert_eq!(parse(b"a+%2B%C3%A4", END).unwrap(), [("a +ä".to_owned(), 5)]);
        assert_eq!(parse(b"a+%2B", &END.replace("url", "")).unwrap(), [("a+%2B".to_owned(), 5)]);
    }

    #[test]
    fn a_listing_is_never_altered_or_taken_for_complete() {
        for (key, end, cause, is_permanent) in [
            (&b"caf%E9"[..], END, "\"caf%E9\"", true),
            (b"caf\xe9", END, "\"caf\\xe9\"", true),
            (b"a", "</ListBucketResult>", "IsTruncated", true),
            (b"a", &END[..32], "no ListBucketResult", false),
        ] {
            let error = parse(key, end).unwrap_err();
            assert!(error.text.contains(cause) && error.is_permanent == is_permanent, "{error:?}");
        }
    }
}
