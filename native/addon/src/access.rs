//! Evaluates policies for the control plane.

use napi::{Error, Result};
use napi_derive::napi;
use openlake_http::{AccessTerms, Decision, Permission};

/// `AccessTerms` in JavaScript.
#[napi(object)]
pub struct TermsObject {
    pub principal: String,
    pub arn: Option<String>,
    /// Key, value, key, value, ...
    pub facts: Vec<String>,
    pub identity: Option<String>,
    pub session: Option<String>,
    pub resource: Option<ResourcePoliciesObject>,
    pub actions: Option<Vec<String>>,
    pub is_provisional: Option<bool>,
}

#[napi(object)]
#[derive(Default)]
pub struct ResourcePoliciesObject {
    pub policy: Option<String>,
    pub acl: Option<String>,
    pub public_access: Option<String>,
}

#[napi(object)]
pub struct PermissionObject {
    pub action: String,
    pub resource: String,
    /// Key, value, key, value, ...
    pub facts: Option<Vec<String>>,
}

#[napi(object)]
pub struct DecisionObject {
    /// `allow`, `explicit-deny` or `implicit-deny`.
    pub outcome: String,
    pub reason: String,
    pub reads_object_tags: bool,
}

fn pairs(flat: &[String]) -> Vec<(String, String)> {
    flat.chunks_exact(2).map(|pair| (pair[0].clone(), pair[1].clone())).collect()
}

impl From<TermsObject> for AccessTerms {
    fn from(terms: TermsObject) -> AccessTerms {
        let resource = terms.resource.unwrap_or_default();
        AccessTerms {
            principal: terms.principal,
            arn: terms.arn,
            facts: pairs(&terms.facts),
            identity: terms.identity,
            session: terms.session,
            resource: [resource.policy, resource.acl, resource.public_access].map(Option::unwrap_or_default),
            actions: terms.actions.unwrap_or_default(),
            is_provisional: terms.is_provisional.unwrap_or_default(),
        }
    }
}

/// The same on its way up.
pub fn terms_object(terms: AccessTerms) -> TermsObject {
    let [policy, acl, public_access] = terms.resource.map(Some);
    TermsObject {
        principal: terms.principal,
        arn: terms.arn,
        facts: terms.facts.into_iter().flat_map(|(key, value)| [key, value]).collect(),
        identity: terms.identity,
        session: terms.session,
        resource: Some(ResourcePoliciesObject {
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
pub fn evaluate(terms: TermsObject, permissions: Vec<PermissionObject>) -> Result<Vec<DecisionObject>> {
    let permission = |object: PermissionObject| Permission {
        action: object.action,
        resource: object.resource,
        facts: pairs(&object.facts.unwrap_or_default()),
    };
    let permissions: Vec<Permission> = permissions.into_iter().map(permission).collect();
    let evaluated = AccessTerms::from(terms).evaluate(&permissions);
    let evaluations = evaluated.map_err(|error| Error::from_reason(error.to_string()))?;
    let decisions = evaluations.iter().zip(&permissions).map(|(evaluation, permission)| DecisionObject {
        outcome: match evaluation.decision {
            Decision::Allow => "allow",
            Decision::ExplicitDeny(_) => "explicit-deny",
            Decision::ImplicitDeny(_) => "implicit-deny",
        }
        .to_owned(),
        reason: evaluation.decision.reason(&permission.action),
        reads_object_tags: evaluation.reads_object_tags,
    });
    Ok(decisions.collect())
}
