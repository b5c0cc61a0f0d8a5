//! Evaluates for the control plane the permissions that depend on a request's body, with the data plane's own evaluator.

use openlake_io::utc_date;
use openlake_policy::{AccessRequest, ConditionContext, Decision, DecodeError, Policies, Principal, Record, ResourcePolicies};
use std::cell::Cell;

/// The prefix of the condition keys for the tags of a stored object.
pub(crate) const EXISTING_TAG: &str = "s3:existingobjecttag/";
pub(crate) const RETAIN_UNTIL_DATE: &str = "s3:object-lock-retain-until-date";
pub(crate) const REMAINING_DAYS: &str = "s3:object-lock-remaining-retention-days";

/// The caller of a request and the policies that apply to them. Each policy is a separate record in the stored format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessTerms {
    /// As `Principal` displays it.
    pub principal: String,
    /// The caller's ARN for error messages. `None` if anonymous.
    pub arn: Option<String>,
    /// The request's condition keys and their values.
    pub context_entries: Vec<(String, String)>,
    pub identity: Option<String>,
    pub session: Option<String>,
    /// The bucket's policy, ACL and public access block. Empty for what it does not have.
    pub resource: [String; 3],
    /// The actions that the request performs on the bucket or object in its URL.
    pub actions: Vec<String>,
    /// The control plane has to evaluate `actions` again, with the request's body and the object's tags.
    pub is_provisional: bool,
}

/// One action on one resource.
#[derive(Clone, Debug, Default)]
pub struct Permission {
    pub action: String,
    pub resource: String,
    /// Condition keys in addition to those of the request.
    pub context_entries: Vec<(String, String)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Evaluation {
    pub decision: Decision,
    /// A condition asked for the tags of the stored object.
    pub reads_object_tags: bool,
}

impl AccessTerms {
    /// One result for each permission.
    pub fn evaluate(&self, permissions: &[Permission]) -> Result<Vec<Evaluation>, DecodeError> {
        let decode = |text: &Option<String>| text.as_deref().map(|text| Ok(Record::decode(text)?.policy)).transpose();
        let (identity, session) = (decode(&self.identity)?, decode(&self.session)?);
        let resource = ResourcePolicies::decode(self.resource.each_ref().map(String::as_str))?;
        let policies = Policies {
            identity: identity.as_ref(),
            session: session.as_ref(),
            resource: Some(&resource),
        };
        let evaluate = |permission: &Permission| {
            let context = ListedContext {
                lists: [&self.context_entries, &permission.context_entries],
                reads_object_tags: Cell::new(false),
            };
            let decision = policies.evaluate(&AccessRequest {
                principal: Principal::parse(&self.principal),
                action: &permission.action.to_ascii_lowercase(),
                resource: &permission.resource,
                context: &context,
            });
            Evaluation {
                decision,
                reads_object_tags: context.reads_object_tags.get(),
            }
        };
        Ok(permissions.iter().map(evaluate).collect())
    }
}

struct ListedContext<'c> {
    lists: [&'c Vec<(String, String)>; 2],
    reads_object_tags: Cell<bool>,
}

impl ConditionContext for ListedContext<'_> {
    fn values(&self, key: &str) -> Vec<String> {
        if key == REMAINING_DAYS {
            let now_seconds = self.values("aws:epochtime").pop().and_then(|seconds| seconds.parse().ok());
            let known = self.values(RETAIN_UNTIL_DATE).pop().zip(now_seconds);
            return known.and_then(|(until, now)| remaining_days(&until, now)).into_iter().collect();
        }
        if key.starts_with(EXISTING_TAG) {
            self.reads_object_tags.set(true);
        }
        self.lists.iter().flat_map(|list| list.values(key)).collect()
    }
}

/// The days until a retention ends. A part of a day counts as a day.
pub(crate) fn remaining_days(until: &str, now_seconds: u64) -> Option<String> {
    let seconds = (utc_date::parse(until)? / 1000).saturating_sub(now_seconds);
    Some(seconds.div_ceil(86_400).to_string())
}
