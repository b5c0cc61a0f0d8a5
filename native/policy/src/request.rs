//! The input of an evaluation: principal, action, resource and condition context.

use std::fmt;

/// The caller of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Principal<'q> {
    /// The request has no signature.
    Anonymous,
    /// The root user.
    Root,
    User(&'q str),
    Role(&'q str),
}

impl Principal<'_> {
    /// The inverse of `Display`.
    pub fn parse(text: &str) -> Principal<'_> {
        match text.split_once(' ') {
            Some(("user", name)) => Principal::User(name),
            Some(("role", name)) => Principal::Role(name),
            _ if text == "root" => Principal::Root,
            _ => Principal::Anonymous,
        }
    }
}

impl fmt::Display for Principal<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Principal::Anonymous => formatter.write_str("anonymous"),
            Principal::Root => formatter.write_str("root"),
            Principal::User(name) => write!(formatter, "user {name}"),
            Principal::Role(name) => write!(formatter, "role {name}"),
        }
    }
}

/// The context key of the name by which policies without bindings refer to the caller, if that is not their current name. No policy can
/// use it in a condition. See docs/internals/decisions/0037-authorization.md.
pub const LEGACY_NAME: &str = "openlake:legacyname";

/// The values of a request's condition keys.
pub trait ConditionContext {
    /// The values of a key, which is in lower case up to its first slash. None if the request does not have the key.
    fn values(&self, key: &str) -> Vec<String>;
    /// Whether the key is evaluated at another time, such as for an earlier request that this one continues. A condition on it then neither
    /// prevents an Allow nor triggers a Deny.
    fn is_settled(&self, _key: &str) -> bool {
        false
    }
}

/// Keys and values. The keys of object tags are case-sensitive; those of IAM tags are not.
impl ConditionContext for Vec<(String, String)> {
    fn values(&self, key: &str) -> Vec<String> {
        let tag = |key: &str| {
            key.find('/')
                .filter(|_| key.starts_with("s3:"))
                .map_or(String::new(), |slash| key[slash..].to_owned())
        };
        let of_key = self
            .iter()
            .filter(|(known, _)| known.eq_ignore_ascii_case(key) && tag(known) == tag(key));
        of_key.map(|(_, value)| value.clone()).collect()
    }
}

/// One action on one resource.
#[derive(Clone, Copy)]
pub struct AccessRequest<'q> {
    pub principal: Principal<'q>,
    /// In lower case: `s3:getobject`.
    pub action: &'q str,
    /// `arn:aws:s3:::bucket/key`
    pub resource: &'q str,
    pub context: &'q dyn ConditionContext,
}
