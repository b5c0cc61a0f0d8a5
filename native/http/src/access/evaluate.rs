//! Evaluates one permission of a request against all policies that apply to its caller.

use crate::access::context::{Dependencies, RequestContext, reads_existing_tags};
use crate::access::needs::{Need, Scope};
use crate::message::short_text::ShortText;
use crate::request::Request;
use crate::request::authorization::Authorization;
use crate::request::caller::Caller;
use crate::state::bucket_policies::BucketPolicies;
use openlake_object::Metadata;
use openlake_policy::{AccessRequest, Decision, Policies, PolicyDecision};

/// A request, with the policies of the bucket in which it needs a permission.
#[derive(Clone, Copy)]
pub(crate) struct Evaluator<'q, 'r> {
    pub request: &'q Request<'r>,
    pub authorization: &'q Authorization,
    pub bucket: Option<&'q BucketPolicies>,
}

impl<'q, 'r> Evaluator<'q, 'r> {
    /// For the request's own bucket.
    pub(crate) fn new(request: &'q Request<'r>, authorization: &'q Authorization) -> Evaluator<'q, 'r> {
        Evaluator {
            request,
            authorization,
            bucket: authorization.policies.as_deref(),
        }
    }
    /// The decision, and which inputs it depends on. `object`: the metadata of the stored version, if it was read.
    pub(crate) fn evaluate(&self, need: &Need<'_>, object: Option<&Metadata>) -> (Decision, Dependencies) {
        let context = RequestContext::new(self.request, self.authorization, &need.scope, object);
        let decision = self.ask(need.action, need.resource().as_str(), &context, Policies::evaluate);
        (decision, context.dependencies.get())
    }
    /// Whether the caller has the permission if every condition on the object's tags turns out in its favor.
    pub(crate) fn may_allow(&self, need: &Need<'_>) -> bool {
        let mut context = RequestContext::new(self.request, self.authorization, &need.scope, None);
        context.assumes_tags = reads_existing_tags(need.action);
        self.ask(need.action, need.resource().as_str(), &context, Policies::evaluate) == Decision::Allow
    }
    /// Whether the caller has no session policy, or one that allows this.
    pub(crate) fn is_within_session(&self, need: &Need<'_>) -> bool {
        let context = RequestContext::new(self.request, self.authorization, &need.scope, None);
        self.ask(need.action, need.resource().as_str(), &context, |policies, request| {
            policies
                .session
                .is_none_or(|policy| policy.evaluate(request) == PolicyDecision::Allow)
        })
    }
    /// The decision for a resource of another service, to which no bucket policy applies.
    pub(crate) fn evaluate_outside_s3(&self, action: &str, resource: &str) -> Decision {
        let context = RequestContext::new(self.request, self.authorization, &Scope::Caller, None);
        Evaluator { bucket: None, ..*self }.ask(action, resource, &context, Policies::evaluate)
    }
    /// Whether any statement with this effect names the caller and the action.
    pub(crate) fn is_mentioned(&self, effect: PolicyDecision, action: &str) -> bool {
        let context = RequestContext::new(self.request, self.authorization, &Scope::Caller, None);
        self.ask(action, "", &context, |policies, request| policies.mention(effect, request))
    }

    fn ask<T>(
        &self,
        action: &str,
        resource: &str,
        context: &RequestContext<'_, '_>,
        ask: impl FnOnce(&Policies<'q>, &AccessRequest<'_>) -> T,
    ) -> T {
        let signer = match &self.request.caller {
            Caller::Signer(signer) => Some(signer),
            Caller::Owner | Caller::Anonymous => None,
        };
        let policies = Policies {
            identity: signer.map(|signer| &signer.who.policy),
            session: signer.and_then(|signer| signer.session_policy()).map(|(policy, _)| policy),
            resource: self.bucket.map(|bucket| &bucket.decoded),
        };
        let action = ShortText::lower_case(action);
        let request = AccessRequest {
            principal: self.request.caller.principal(),
            action: action.as_str(),
            resource,
            context,
        };
        ask(&policies, &request)
    }
}
