//! Statements, and the decision of one policy on a request.

use crate::condition::Condition;
use crate::pattern::Pattern;
use crate::prefix_key::{PrefixFilter, PrefixKey};
use crate::request::{AccessRequest, LEGACY_NAME, Principal};
use std::cell::OnceCell;

/// The context key of the tag that the operator gives its users (node/names/namespace-protocol.ts).
const NAMESPACE_TAG: &str = "aws:principaltag/openlake.dev/namespace";

/// The result of evaluating one policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyDecision {
    /// No statement applies. Another policy may still allow the request.
    ImplicitDeny,
    Allow,
    /// Overrides every Allow.
    ExplicitDeny,
}

impl PolicyDecision {
    /// The decision of two policies together.
    #[must_use]
    pub fn and(self, other: PolicyDecision) -> PolicyDecision {
        match (self, other) {
            (PolicyDecision::ExplicitDeny, _) | (_, PolicyDecision::ExplicitDeny) => PolicyDecision::ExplicitDeny,
            (PolicyDecision::Allow, _) | (_, PolicyDecision::Allow) => PolicyDecision::Allow,
            _ => PolicyDecision::ImplicitDeny,
        }
    }
}

/// The statements of one record.
#[derive(Clone, Debug, Default)]
pub struct Policy {
    statements: Vec<Statement>,
    /// The resource filter of each statement. Most statements of a user with many policies are about other buckets.
    outlines: Vec<PrefixFilter>,
}

#[derive(Clone, Debug)]
pub(crate) struct Statement {
    denies: bool,
    pub who: Option<Terms<Who>>,
    pub actions: Option<Terms<Pattern>>,
    pub resources: Option<Terms<Pattern>>,
    pub conditions: Vec<Condition>,
}

/// What a statement applies to, or with `all_but` what it does not apply to.
#[derive(Clone, Debug)]
pub(crate) struct Terms<T> {
    pub all_but: bool,
    pub named: Vec<T>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Who {
    Everyone,
    Root,
    /// A user, a role or one session of a role, as `aws:userid` has it. `user` is the name that a user had when the policy was saved.
    Id {
        id: String,
        user: Option<String>,
    },
    /// A user by legacy name, in a record without bindings.
    User(String),
    Role(String),
}

impl Policy {
    pub(crate) fn new(statements: Vec<Statement>) -> Policy {
        let outlines = statements.iter().map(Statement::filter).collect();
        Policy { statements, outlines }
    }
    /// Denies every request.
    pub(crate) fn deny_all() -> Policy {
        let any = || {
            let named = Vec::new();
            Some(Terms { all_but: true, named })
        };
        Policy::new(vec![Statement {
            actions: any(),
            resources: any(),
            ..Statement::new(true)
        }])
    }
    pub fn evaluate(&self, request: &AccessRequest<'_>) -> PolicyDecision {
        let mut decision = PolicyDecision::ImplicitDeny;
        let seen = PrefixKey::of(request.resource);
        for (statement, filter) in self.statements.iter().zip(&self.outlines) {
            if !filter.may_match(seen) {
                continue;
            }
            if (statement.denies || decision == PolicyDecision::ImplicitDeny) && statement.applies_to(request) {
                if statement.denies {
                    return PolicyDecision::ExplicitDeny;
                }
                decision = PolicyDecision::Allow;
            }
        }
        decision
    }
    /// Whether a statement with this effect names the principal and the action, whatever its resources and conditions are.
    pub(crate) fn mentions(&self, effect: PolicyDecision, request: &AccessRequest<'_>) -> bool {
        let denies = effect == PolicyDecision::ExplicitDeny;
        let mut statements = self.statements.iter();
        statements.any(|one| one.denies == denies && one.is_for(request) && matches(&one.actions, request.action, request))
    }
}

impl Statement {
    pub fn new(denies: bool) -> Statement {
        Statement {
            denies,
            who: None,
            actions: None,
            resources: None,
            conditions: Vec::new(),
        }
    }
    fn filter(&self) -> PrefixFilter {
        let named = self.resources.iter().filter(|terms| !terms.all_but).flat_map(|terms| &terms.named);
        named.map(Pattern::filter).reduce(PrefixFilter::or).unwrap_or(PrefixFilter::NONE)
    }
    /// A Deny for the account applies to every principal in it. An Allow for the account applies to the root user, who can delegate it with
    /// identity policies.
    fn is_for(&self, request: &AccessRequest<'_>) -> bool {
        let Some(who) = &self.who else { return true };
        let is_of_account = !matches!(request.principal, Principal::Anonymous);
        let is_denied_with = |named: &Who| (*named == Who::Root && is_of_account) || named.is_recreated_as(request);
        let caller = CallerNames::default();
        who.hold(|named| named.is(request, &caller) || (self.denies && !who.all_but && is_denied_with(named)))
    }
    fn applies_to(&self, request: &AccessRequest<'_>) -> bool {
        self.is_for(request)
            && matches(&self.actions, request.action, request)
            && matches(&self.resources, request.resource, request)
            && self.conditions.iter().all(|condition| match condition.is_settled(request.context) {
                true => !self.denies,
                false => condition.holds(request.context),
            })
    }
}

fn matches(terms: &Option<Terms<Pattern>>, text: &str, request: &AccessRequest<'_>) -> bool {
    let terms = terms.as_ref();
    terms.is_some_and(|terms| terms.hold(|pattern| pattern.matches(text, request.context)))
}

impl<T> Terms<T> {
    fn hold(&self, is_it: impl Fn(&T) -> bool) -> bool {
        self.named.iter().any(is_it) != self.all_but
    }
}

/// Read from the context once, however many principals a statement has.
#[derive(Default)]
struct CallerNames {
    id: OnceCell<Option<String>>,
    legacy_name: OnceCell<Option<String>>,
}

impl Who {
    /// The user of an OpenLakeUser gets a new id whenever the resource is pruned and restored, which must not lift a Deny.
    fn is_recreated_as(&self, request: &AccessRequest<'_>) -> bool {
        let (Who::Id { user: Some(name), .. } | Who::User(name)) = self else {
            return false;
        };
        request.principal == Principal::User(name) && !request.context.values(NAMESPACE_TAG).is_empty()
    }
    fn is(&self, request: &AccessRequest<'_>, caller: &CallerNames) -> bool {
        match (self, request.principal) {
            (Who::Everyone, _) | (Who::Root, Principal::Root) => true,
            (Who::Id { id, .. }, Principal::User(_) | Principal::Role(_)) => {
                let own = caller.id.get_or_init(|| request.context.values("aws:userid").pop());
                let rest = own.as_ref().and_then(|own| own.strip_prefix(id.as_str()));
                rest.is_some_and(|session| session.is_empty() || session.starts_with(':'))
            }
            (Who::User(name), Principal::User(current)) | (Who::Role(name), Principal::Role(current)) => {
                let legacy = caller.legacy_name.get_or_init(|| request.context.values(LEGACY_NAME).pop());
                name == legacy.as_deref().unwrap_or(current)
            }
            _ => false,
        }
    }
}
