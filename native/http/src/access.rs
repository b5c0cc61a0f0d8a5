//! Authorizes each request before its operation runs. `native/policy` evaluates the policies.
//!
//! ```text
//! terms.rs        what the control plane needs to authorize the rest of a request
//! object.rs       checks against the version that is read or written: its tags, its KMS key
//! authorize.rs    authorizes a request; 403 or 404 for a missing key
//!   refusal.rs      the errors
//!   initiator.rs    what the initiator of a multipart upload may do
//!   evaluate.rs     evaluates one permission
//!     context.rs      the values of condition keys
//!       needs.rs        the permissions that a request needs
//! identify.rs     finds the owner of an access key
//! ```

pub(crate) mod admit;
pub(crate) mod authorize;
pub(crate) mod context;
pub(crate) mod evaluate;
pub(crate) mod identify;
pub(crate) mod initiator;
pub(crate) mod needs;
pub(crate) mod object;
pub(crate) mod refusal;
pub(crate) mod terms;
