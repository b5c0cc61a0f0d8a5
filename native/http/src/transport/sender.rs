//! The caller of a request, and the objects that it names outside its path, for logs.

/// Set after authentication, and only if a log needs it.
#[derive(Debug, Default)]
pub(crate) struct Sender {
    /// `root`, `user alice`, `role ci` or `anonymous`.
    pub who: String,
    /// The key that the request is signed with; empty if it is not.
    pub access_key: String,
    /// The ARN of the user or assumed role.
    pub arn: String,
    /// The role session name.
    pub session: String,
    /// `SigV2` or `SigV4`, and where the signature is, as S3's logs name them; empty without a signature.
    pub signature_version: &'static str,
    pub authentication: &'static str,
    /// The object of a form.
    pub object: Option<NamedObject>,
    pub copy_source: Option<NamedObject>,
}

/// An object that a request names.
#[derive(Debug)]
pub(crate) struct NamedObject {
    pub bucket: String,
    pub key: String,
    pub version: Option<String>,
}
