//! Values that have several spellings. The policy's value and the request's value are both reduced to one form before they are compared, so
//! that neither the policy's author nor the client changes the decision by choosing a spelling.

use std::borrow::Cow;

/// The kind of value that a condition key has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueKind {
    Verbatim,
    /// `BUCKET/KEY`. The request's value is already decoded.
    CopySource,
    /// With or without quotes.
    Etag,
    /// A list like `id="OWNER", uri="GROUP"`.
    Grantees,
    /// A name, an alias, or the ARN of either.
    KmsKey,
    /// A list parameter, for which empty and absent mean the same.
    EmptyByDefault,
}

impl ValueKind {
    /// `key` is in lower case.
    pub fn of(key: &str) -> ValueKind {
        match key {
            "s3:x-amz-copy-source" => ValueKind::CopySource,
            "s3:if-match" | "s3:if-none-match" => ValueKind::Etag,
            "s3:x-amz-server-side-encryption-aws-kms-key-id" => ValueKind::KmsKey,
            "s3:prefix" | "s3:delimiter" => ValueKind::EmptyByDefault,
            _ if key.starts_with("s3:x-amz-grant-") => ValueKind::Grantees,
            _ => ValueKind::Verbatim,
        }
    }
    /// The forms of a policy's value. A request matches the value if it matches one of them.
    pub fn of_policy(self, value: &str) -> Vec<String> {
        if self != ValueKind::CopySource {
            return vec![self.of_request(value).into_owned()];
        }
        // The policy may spell the key as it is or as clients send it.
        let decoded = percent_decoded(value).filter(|decoded| decoded != value);
        let forms = [value].into_iter().chain(decoded.as_deref());
        forms.map(|form| form.strip_prefix('/').unwrap_or(form).to_owned()).collect()
    }
    pub fn of_request(self, value: &str) -> Cow<'_, str> {
        match self {
            ValueKind::Verbatim | ValueKind::CopySource | ValueKind::EmptyByDefault => Cow::Borrowed(value),
            ValueKind::Etag => Cow::Owned(value.trim().trim_matches('"').to_ascii_lowercase()),
            ValueKind::KmsKey => Cow::Borrowed(kms_key_name(value)),
            ValueKind::Grantees => {
                let bare = value.replace(|character: char| character == '"' || character.is_whitespace(), "");
                let mut grantees: Vec<&str> = bare.split(',').collect();
                grantees.sort_unstable();
                grantees.dedup();
                Cow::Owned(grantees.join(","))
            }
        }
    }
}

/// The name of a key in the KMS, which has no regions, accounts or aliases (`node/kms/key-service.ts`).
pub fn kms_key_name(id: &str) -> &str {
    let in_arn = id.split_once(":key/").or_else(|| id.split_once(":alias/"));
    let name = in_arn.map_or(id, |(_, name)| name);
    name.strip_prefix("alias/").unwrap_or(name)
}

/// A statement's resource. Every ARN of a KMS key or its alias means that key.
pub(crate) fn canonical_resource(arn: &str) -> Cow<'_, str> {
    match kms_key_name(arn) {
        name if arn.starts_with("arn:aws:kms:") && name != arn => Cow::Owned(["arn:aws:kms:*:*:key/", name].concat()),
        _ => Cow::Borrowed(arn),
    }
}

/// Decodes a pattern. An escaped character never becomes a wildcard or a variable. `None`: it is not percent-encoded UTF-8.
fn percent_decoded(pattern: &str) -> Option<String> {
    let mut pieces = pattern.split('%');
    let mut bytes = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2)?;
        match u8::from_str_radix(digits, 16).ok()? {
            special @ (b'*' | b'?' | b'$') => bytes.extend([b'$', b'{', special, b'}']),
            byte => bytes.push(byte),
        }
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).ok()
}
