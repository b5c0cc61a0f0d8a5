//! The conditions of a statement. Each has an operator, a key, and the values to compare.

use crate::canonical::ValueKind;
use crate::network::Network;
use crate::pattern::{Pattern, fold_key};
use crate::request::ConditionContext;
use openlake_io::utc_date;
use std::cmp::Ordering;

/// How one value of the request is compared with one of the policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    /// `*` and `?` mean themselves.
    Text,
    TextInAnyCase,
    TextWithWildcards,
    /// Wildcards reach no further than to the next colon.
    Arn,
    Number(Order),
    Date(Order),
    Network,
}

/// Which results of a comparison hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Order {
    less: bool,
    equal: bool,
    greater: bool,
}

const EQUAL: Order = Order {
    less: false,
    equal: true,
    greater: false,
};
const LESS: Order = Order {
    less: true,
    equal: false,
    greater: false,
};
const GREATER: Order = Order {
    less: false,
    equal: false,
    greater: true,
};

impl Order {
    const fn or_equal(self) -> Order {
        Order { equal: true, ..self }
    }
    fn holds(self, found: Ordering) -> bool {
        match found {
            Ordering::Less => self.less,
            Ordering::Equal => self.equal,
            Ordering::Greater => self.greater,
        }
    }
}

/// Each operator's name, its comparison, and whether it is negated.
const OPERATORS: [(&str, Comparison, bool); 26] = [
    ("StringEquals", Comparison::Text, false),
    ("StringNotEquals", Comparison::Text, true),
    ("StringEqualsIgnoreCase", Comparison::TextInAnyCase, false),
    ("StringNotEqualsIgnoreCase", Comparison::TextInAnyCase, true),
    ("StringLike", Comparison::TextWithWildcards, false),
    ("StringNotLike", Comparison::TextWithWildcards, true),
    ("ArnEquals", Comparison::Arn, false),
    ("ArnLike", Comparison::Arn, false),
    ("ArnNotEquals", Comparison::Arn, true),
    ("ArnNotLike", Comparison::Arn, true),
    ("BinaryEquals", Comparison::Text, false),
    ("Bool", Comparison::TextInAnyCase, false),
    ("IpAddress", Comparison::Network, false),
    ("NotIpAddress", Comparison::Network, true),
    ("NumericEquals", Comparison::Number(EQUAL), false),
    ("NumericNotEquals", Comparison::Number(EQUAL), true),
    ("NumericLessThan", Comparison::Number(LESS), false),
    ("NumericLessThanEquals", Comparison::Number(LESS.or_equal()), false),
    ("NumericGreaterThan", Comparison::Number(GREATER), false),
    ("NumericGreaterThanEquals", Comparison::Number(GREATER.or_equal()), false),
    ("DateEquals", Comparison::Date(EQUAL), false),
    ("DateNotEquals", Comparison::Date(EQUAL), true),
    ("DateLessThan", Comparison::Date(LESS), false),
    ("DateLessThanEquals", Comparison::Date(LESS.or_equal()), false),
    ("DateGreaterThan", Comparison::Date(GREATER), false),
    ("DateGreaterThanEquals", Comparison::Date(GREATER.or_equal()), false),
];

/// How many of the request's values must match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// The key has one value.
    Single,
    /// `ForAnyValue:`
    Any,
    /// `ForAllValues:`
    All,
}

/// One condition.
#[derive(Clone, Debug)]
pub(crate) struct Condition {
    key: String,
    scope: Scope,
    comparison: Comparison,
    is_negated: bool,
    /// `IfExists`: holds if the request has no such thing.
    if_exists: bool,
    /// `Null`: only whether the request has such a thing.
    is_null: bool,
    kind: ValueKind,
    values: Vec<Value>,
}

/// A value of the policy, read once.
#[derive(Clone, Debug)]
struct Value {
    text: String,
    pattern: Pattern,
    /// The parts of an ARN, for operators that compare those.
    arn: Vec<Pattern>,
    network: Option<Network>,
}

impl Condition {
    /// `None`: there is no such operator.
    pub fn new(operator: &str, key: &str) -> Option<Condition> {
        let (scope, operator) = match operator.split_once(':') {
            Some(("ForAnyValue", operator)) => (Scope::Any, operator),
            Some(("ForAllValues", operator)) => (Scope::All, operator),
            _ => (Scope::Single, operator),
        };
        let (operator, if_exists) = match operator.strip_suffix("IfExists") {
            Some(operator) => (operator, true),
            None => (operator, false),
        };
        let is_null = operator == "Null";
        let known = OPERATORS.iter().find(|(name, ..)| *name == operator).copied();
        let (_, comparison, is_negated) = known.or(is_null.then_some(("", Comparison::Text, false)))?;
        let key = fold_key(key);
        Some(Condition {
            kind: ValueKind::of(&key),
            key,
            scope,
            comparison,
            is_negated,
            if_exists,
            is_null,
            values: Vec::new(),
        })
    }
    /// Adds a value to compare with.
    pub fn add_value(&mut self, value: &str) {
        for text in self.kind.of_policy(value) {
            let parts = (self.comparison == Comparison::Arn).then(|| arn_parts(&text));
            self.values.push(Value {
                pattern: match self.comparison {
                    Comparison::TextWithWildcards | Comparison::Arn => Pattern::parse(&text),
                    _ => Pattern::parse_plain(&text),
                },
                arn: parts.into_iter().flatten().map(Pattern::parse).collect(),
                network: Network::parse(&text),
                text,
            });
        }
    }

    /// Whether it is evaluated at another time.
    pub fn is_settled(&self, context: &dyn ConditionContext) -> bool {
        context.is_settled(&self.key)
    }

    /// Whether the condition holds for a request.
    pub fn holds(&self, context: &dyn ConditionContext) -> bool {
        let mut found = context.values(&self.key);
        if self.kind == ValueKind::EmptyByDefault {
            // The empty value counts as present only for a condition that names it.
            found.retain(|text| !text.is_empty() || self.values.iter().any(|value| self.is_alike(value, "", context)));
        }
        if self.is_null {
            return self
                .values
                .iter()
                .any(|value| value.text.eq_ignore_ascii_case("true") == found.is_empty());
        }
        let is_like_one = |text: &String| {
            let canonical = self.kind.of_request(text);
            // A pattern like `arn:aws:kms:REGION:*` has no key name, and is compared with the request's ARN.
            let wants_arn = |value: &Value| self.kind == ValueKind::KmsKey && value.text.starts_with("arn:");
            let form_for = |value: &Value| if wants_arn(value) { text.as_str() } else { canonical.as_ref() };
            self.values.iter().any(|value| self.is_alike(value, form_for(value), context))
        };
        let holds_for = |text: &String| is_like_one(text) != self.is_negated;
        match self.scope {
            Scope::All => found.iter().all(holds_for),
            Scope::Any if found.is_empty() => self.if_exists,
            Scope::Any => found.iter().any(holds_for),
            // A missing key matches no value.
            Scope::Single if found.is_empty() => self.if_exists || self.is_negated,
            Scope::Single => found.iter().any(is_like_one) != self.is_negated,
        }
    }

    fn is_alike(&self, value: &Value, text: &str, context: &dyn ConditionContext) -> bool {
        match self.comparison {
            Comparison::Text | Comparison::TextWithWildcards => value.pattern.matches(text, context),
            Comparison::Arn if value.arn.len() > 1 => {
                let found = arn_parts(text);
                value.arn.len() == found.len() && value.arn.iter().zip(found).all(|(wanted, found)| wanted.matches(found, context))
            }
            Comparison::Arn => value.pattern.matches(text, context),
            Comparison::TextInAnyCase => value.pattern.matches_ignoring_case(text, context),
            Comparison::Network => match (value.network, text.parse()) {
                (Some(network), Ok(address)) => network.has(address),
                _ => false,
            },
            Comparison::Number(order) => match (text.parse::<f64>(), value.text.parse::<f64>()) {
                (Ok(found), Ok(wanted)) => found.partial_cmp(&wanted).is_some_and(|found| order.holds(found)),
                _ => false,
            },
            Comparison::Date(order) => match (moment(text), moment(&value.text)) {
                (Some(found), Some(wanted)) => order.holds(found.cmp(&wanted)),
                _ => false,
            },
        }
    }
}

/// Splits an ARN at its first five colons, ignoring colons inside policy variables.
fn arn_parts(text: &str) -> Vec<&str> {
    let (mut parts, mut start, mut in_variable) = (Vec::new(), 0, false);
    for (place, character) in text.char_indices() {
        match character {
            '{' => in_variable = text.get(..place).is_some_and(|before| before.ends_with('$')),
            '}' => in_variable = false,
            ':' if !in_variable && parts.len() < 5 => {
                parts.push(text.get(start..place).unwrap_or_default());
                start = place + 1;
            }
            _ => {}
        }
    }
    parts.push(text.get(start..).unwrap_or_default());
    parts
}

/// Milliseconds since 1970 of a date, with or without a time, or of a number of seconds.
fn moment(text: &str) -> Option<u64> {
    let day = || utc_date::parse(&format!("{text}T00:00:00Z"));
    let seconds = || text.parse::<u64>().ok().map(|seconds| seconds.saturating_mul(1000));
    utc_date::parse(text).or_else(seconds).or_else(day)
}
