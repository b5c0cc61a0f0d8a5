//! Evaluates access policies. The data plane and the control plane both use this evaluator.
//!
//! The control plane validates policy documents (`node/policy`) and stores them in the format that `codec.rs` describes.
//!
//! ```text
//! evaluator.rs    combines identity, session and resource policies into one decision
//!   codec.rs        decodes the stored format
//!     statement.rs    statements, and the decision of one policy
//!       condition.rs    condition operators
//!         canonical.rs    values that have several spellings
//!         network.rs      ranges of IP addresses
//!         pattern.rs      wildcards and policy variables
//!           glob.rs         matches wildcards without backtracking
//!           prefix_key.rs   skips statements about other resources
//!           request.rs      principal, action, resource and condition context
//! ```

#![forbid(unsafe_code)]

mod canonical;
mod codec;
mod condition;
mod evaluator;
mod glob;
mod network;
mod pattern;
mod prefix_key;
mod request;
mod statement;

pub use canonical::kms_key_name;
pub use codec::{DecodeError, Record};
pub use evaluator::{Decision, Policies, PolicyKind, ROOT_ONLY_ACTIONS, ResourcePolicies};
pub use network::Network;
pub use request::{AccessRequest, ConditionContext, LEGACY_NAME, Principal};
pub use statement::{Policy, PolicyDecision};
