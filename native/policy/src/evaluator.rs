//! Combines all policies that apply to a request, as AWS's "Policy evaluation logic" does within one account.

use crate::codec::{DecodeError, Record};
use crate::request::{AccessRequest, Principal};
use crate::statement::{Policy, PolicyDecision};

/// No policy denies these to the root user, who can therefore always repair a bucket policy. In lower case.
pub const ROOT_ONLY_ACTIONS: [&str; 3] = ["s3:getbucketpolicy", "s3:putbucketpolicy", "s3:deletebucketpolicy"];
/// No policy denies these to the root user either, or a tenant could keep an administrator from limiting its bucket.
const RATE_LIMIT_ACTIONS: [&str; 2] = ["s3:getbucketratelimit", "s3:putbucketratelimit"];

/// The policies of a resource: a bucket's policy, ACL and public access block, or a role's trust policy.
#[derive(Debug, Default)]
pub struct ResourcePolicies {
    policy: Policy,
    acl: Policy,
    /// RestrictPublicBuckets is on and the policy is public.
    refuses_anonymous: bool,
}

impl ResourcePolicies {
    /// Decodes each of the three records separately.
    pub fn decode([policy, acl, public_access]: [&str; 3]) -> Result<ResourcePolicies, DecodeError> {
        let (policy, acl, block) = (Record::decode(policy)?, Record::decode(acl)?, Record::decode(public_access)?);
        Ok(ResourcePolicies {
            refuses_anonymous: block.get("restrict").is_some() && policy.get("public").is_some(),
            acl: if block.get("ignore-acls").is_some() {
                Policy::default()
            } else {
                acl.policy
            },
            policy: policy.policy,
        })
    }
    /// Replaces records that cannot be decoded, because they may have denied anything.
    pub fn deny_all() -> ResourcePolicies {
        ResourcePolicies {
            policy: Policy::deny_all(),
            ..ResourcePolicies::default()
        }
    }
    fn evaluate(&self, request: &AccessRequest<'_>) -> PolicyDecision {
        match self.policy.evaluate(request).and(self.acl.evaluate(request)) {
            PolicyDecision::Allow if self.refuses_anonymous && request.principal == Principal::Anonymous => PolicyDecision::ImplicitDeny,
            decision => decision,
        }
    }
}

/// All policies that apply to a request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Policies<'p> {
    /// The policies of the user and their groups, or of the role.
    pub identity: Option<&'p Policy>,
    /// Limits what temporary credentials may do.
    pub session: Option<&'p Policy>,
    pub resource: Option<&'p ResourcePolicies>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyKind {
    Identity,
    Session,
    Resource,
}

/// Whether a request is allowed, and if not, which kind of policy denies it or fails to allow it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    Allow,
    ExplicitDeny(PolicyKind),
    ImplicitDeny(PolicyKind),
}

impl Policies<'_> {
    pub fn evaluate(&self, request: &AccessRequest<'_>) -> Decision {
        let is_root = request.principal == Principal::Root;
        if is_root && (ROOT_ONLY_ACTIONS.contains(&request.action) || RATE_LIMIT_ACTIONS.contains(&request.action)) {
            return Decision::Allow;
        }
        let resource = self
            .resource
            .map_or(PolicyDecision::ImplicitDeny, |policies| policies.evaluate(request));
        let identity = self
            .identity
            .map_or(PolicyDecision::ImplicitDeny, |policy| policy.evaluate(request));
        let session = self.session.map_or(PolicyDecision::Allow, |policy| policy.evaluate(request));
        match (resource, identity, session) {
            (PolicyDecision::ExplicitDeny, ..) => Decision::ExplicitDeny(PolicyKind::Resource),
            (_, PolicyDecision::ExplicitDeny, _) => Decision::ExplicitDeny(PolicyKind::Identity),
            (.., PolicyDecision::ExplicitDeny) => Decision::ExplicitDeny(PolicyKind::Session),
            (PolicyDecision::ImplicitDeny, PolicyDecision::ImplicitDeny, _) if !is_root => Decision::ImplicitDeny(PolicyKind::Identity),
            (.., PolicyDecision::ImplicitDeny) => Decision::ImplicitDeny(PolicyKind::Session),
            _ => Decision::Allow,
        }
    }
    /// Whether any statement with this effect names the request's principal and action. Resources and conditions are not evaluated.
    pub fn mention(&self, effect: PolicyDecision, request: &AccessRequest<'_>) -> bool {
        let of_resource = self.resource.into_iter().flat_map(|resource| [&resource.policy, &resource.acl]);
        let mut all = of_resource.chain(self.identity).chain(self.session);
        all.any(|policy| policy.mentions(effect, request))
    }
}

impl Decision {
    /// The end of AWS's message "User: ... is not authorized to perform: ... on resource: ...". Empty for `Allow`.
    pub fn reason(self, action: &str) -> String {
        match self {
            Decision::Allow => String::new(),
            Decision::ExplicitDeny(PolicyKind::Resource) => "with an explicit deny in a resource-based policy".to_owned(),
            Decision::ExplicitDeny(PolicyKind::Identity) => "with an explicit deny in an identity-based policy".to_owned(),
            Decision::ExplicitDeny(PolicyKind::Session) => "with an explicit deny in a session policy".to_owned(),
            Decision::ImplicitDeny(PolicyKind::Session) => format!("because no session policy allows the {action} action"),
            Decision::ImplicitDeny(_) => format!("because no identity-based policy allows the {action} action"),
        }
    }
}
