//! Evaluates policies for the control plane.

use napi::{Error, Result};
use napi_derive::napi;

/// The caller of a request and the policies that apply to them, in their stored format.
#[napi(object)]
pub struct AccessTerms {
    /// `root`, `user NAME`, `role NAME` or `anonymous`.
    pub principal: String,
    /// Names the caller in errors; absent if they are anonymous.
    pub arn: Option<String>,
    /// Condition keys: key, value, key, value, ...
    pub context_entries: Vec<String>,
    pub identity: Option<String>,
    pub session: Option<String>,
    pub resource: Option<ResourcePolicies>,
    /// The actions that the request performs on the bucket or object in its URL.
    pub actions: Option<Vec<String>>,
    /// A condition depends on the request's body or the object's tags, so `actions` must be evaluated again with those.
    pub is_provisional: Option<bool>,
}

/// The bucket settings of these names. A role has only `policy`, its trust policy.
#[napi(object)]
#[derive(Default)]
pub struct ResourcePolicies {
    pub policy: Option<String>,
    pub acl: Option<String>,
    pub public_access: Option<String>,
}

/// One action on one ARN.
#[napi(object)]
pub struct Permission {
    pub action: String,
    pub resource: String,
    /// Condition keys in addition to the request's: key, value, key, value, ...
    pub context_entries: Option<Vec<String>>,
}

#[napi(object)]
pub struct Decision {
    #[napi(ts_type = "'allow' | 'explicit-deny' | 'implicit-deny'")]
    pub outcome: String,
    /// The end of AWS's message, like "with an explicit deny in a session policy". Empty for `allow`.
    pub reason: String,
    /// A condition uses `s3:ExistingObjectTag/`.
    pub reads_object_tags: bool,
}

fn pairs(flat: &[String]) -> Vec<(String, String)> {
    flat.as_chunks::<2>()
        .0
        .iter()
        .map(|pair| (pair[0].clone(), pair[1].clone()))
        .collect()
}

impl From<AccessTerms> for openlake_http::AccessTerms {
    fn from(terms: AccessTerms) -> Self {
        let resource = terms.resource.unwrap_or_default();
        Self {
            principal: terms.principal,
            arn: terms.arn,
            context_entries: pairs(&terms.context_entries),
            identity: terms.identity,
            session: terms.session,
            resource: [resource.policy, resource.acl, resource.public_access].map(Option::unwrap_or_default),
            actions: terms.actions.unwrap_or_default(),
            is_provisional: terms.is_provisional.unwrap_or_default(),
        }
    }
}

/// Converts the terms of a request that is forwarded to the control plane.
pub fn terms_object(terms: openlake_http::AccessTerms) -> AccessTerms {
    let [policy, acl, public_access] = terms.resource.map(Some);
    AccessTerms {
        principal: terms.principal,
        arn: terms.arn,
        context_entries: terms.context_entries.into_iter().flat_map(|(key, value)| [key, value]).collect(),
        identity: terms.identity,
        session: terms.session,
        resource: Some(ResourcePolicies {
            policy,
            acl,
            public_access,
        }),
        actions: Some(terms.actions),
        is_provisional: Some(terms.is_provisional),
    }
}

/// One decision for each permission. Throws if a policy cannot be decoded.
#[napi(catch_unwind)]
pub fn evaluate(terms: AccessTerms, permissions: Vec<Permission>) -> Result<Vec<Decision>> {
    let permission = |object: Permission| openlake_http::Permission {
        action: object.action,
        resource: object.resource,
        context_entries: pairs(&object.context_entries.unwrap_or_default()),
    };
    let permissions: Vec<_> = permissions.into_iter().map(permission).collect();
    let evaluated = openlake_http::AccessTerms::from(terms).evaluate(&permissions);
    let evaluations = evaluated.map_err(|error| Error::from_reason(error.to_string()))?;
    let decisions = evaluations.iter().zip(&permissions).map(|(evaluation, permission)| Decision {
        outcome: match evaluation.decision {
            openlake_http::Decision::Allow => "allow",
            openlake_http::Decision::ExplicitDeny(_) => "explicit-deny",
            openlake_http::Decision::ImplicitDeny(_) => "implicit-deny",
        }
        .to_owned(),
        reason: evaluation.decision.reason(&permission.action),
        reads_object_tags: evaluation.reads_object_tags,
    });
    Ok(decisions.collect())
}
