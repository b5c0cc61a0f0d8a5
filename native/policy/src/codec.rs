//! The stored format of policies. This is its only decoder; `node/policy/statement.ts` is its only encoder.
//!
//! A record has one keyword and value per line: a header, then statements. The header belongs to whatever stores the record (a signer, a
//! session token, a bucket setting). In the values of statements, `%25`, `%0A` and `%0D` encode a percent sign, LF and CR.
//!
//! ```text
//! user alice                  header lines, up to the first statement
//! bound ID ARN user bob       a header line: in the statements, `user bob` refers to this unique id
//! allow                       or `deny`; begins a statement
//! who *                       everyone, signed or not; or `root`, `user NAME`, `role NAME`
//! who-not user bob            everyone but these
//! action s3:getobject         in lower case; `*` matches any text, `?` one character
//! action-not s3:delete*
//! resource arn:aws:s3:::b/k*  the same, with variables: `${aws:username}`
//! resource-not arn:aws:s3:::b/private/*
//! if StringLike aws:referer   a condition: operator and key
//! is http://example.com/*     its values
//! ```
//!
//! A statement without `who` applies to the principal that the policy is attached to. Any other line in a statement is an error, so a
//! record that was appended to another one is rejected and cannot change the last statement before it.

use crate::canonical::canonical_resource;
use crate::condition::Condition;
use crate::pattern::Pattern;
use crate::statement::{Policy, Statement, Terms, Who};
use openlake_io::line_format::{split, unescape};
use std::collections::BTreeMap;
use std::fmt;

/// A decoded record.
#[derive(Debug, Default)]
pub struct Record<'t> {
    /// Keyword and value of each header line, verbatim.
    pub header: Vec<(&'t str, &'t str)>,
    pub policy: Policy,
    /// The record without its header, which may hold a secret key.
    pub encoded_statements: &'t str,
}

/// A record decoding error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError {
    line_number: usize,
    expected: &'static str,
}

impl fmt::Display for DecodeError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "line {} of a stored policy: expected {}",
            self.line_number, self.expected
        )
    }
}

impl<'t> Record<'t> {
    pub fn decode(text: &'t str) -> Result<Record<'t>, DecodeError> {
        let (mut header, mut header_bytes) = (Vec::new(), 0);
        let mut statements: Vec<Statement> = Vec::new();
        let mut is_in_condition = false;
        let mut ids = BTreeMap::new();
        for (index, whole) in text.split_inclusive('\n').enumerate() {
            let line = whole.strip_suffix('\n').unwrap_or(whole);
            let (keyword, value) = split(line);
            match (line, statements.last_mut()) {
                ("allow" | "deny", _) => statements.push(Statement::new(line == "deny")),
                (_, None) => {
                    header.push((keyword, value));
                    ids.extend(binding(keyword, value));
                    header_bytes += whole.len();
                }
                (_, Some(statement)) => {
                    let line_number = index + 1;
                    let added = add_line(statement, keyword, &unescape(value), is_in_condition, &ids);
                    added.map_err(|expected| DecodeError { line_number, expected })?;
                }
            }
            is_in_condition = matches!(keyword, "if" | "is");
        }
        Ok(Record {
            header,
            policy: Policy::new(statements),
            encoded_statements: text.get(header_bytes..).unwrap_or_default(),
        })
    }
    /// The value of the first header line with this keyword.
    pub fn get(&self, keyword: &str) -> Option<&'t str> {
        self.header.iter().find(|(known, _)| *known == keyword).map(|(_, value)| *value)
    }
}

/// A principal as statements name it, and its unique id.
fn binding<'t>(keyword: &str, value: &'t str) -> Option<(&'t str, &'t str)> {
    let (id, rest) = value.split_once(' ').filter(|_| keyword == "bound")?;
    Some((rest.split_once(' ')?.1, id))
}

/// The error names what was expected.
fn add_line(
    statement: &mut Statement,
    keyword: &str,
    value: &str,
    is_in_condition: bool,
    ids: &BTreeMap<&str, &str>,
) -> Result<(), &'static str> {
    let is_negated = keyword.ends_with("-not");
    match keyword {
        "who" | "who-not" => add(&mut statement.who, is_negated, decode_who(value, ids).ok_or("a principal")?),
        "action" | "action-not" => add(&mut statement.actions, is_negated, Pattern::parse(value)),
        "resource" | "resource-not" => add(&mut statement.resources, is_negated, Pattern::parse(&canonical_resource(value))),
        "if" => {
            let condition = value.split_once(' ').and_then(|(operator, key)| Condition::new(operator, key));
            statement.conditions.push(condition.ok_or("a condition operator and a key")?);
            Ok(())
        }
        "is" => {
            let condition = statement.conditions.last_mut().filter(|_| is_in_condition);
            condition.ok_or("a condition before its values")?.add_value(value);
            Ok(())
        }
        _ => Err("who, action, resource, if or is"),
    }
}

fn add<T>(terms: &mut Option<Terms<T>>, all_but: bool, one: T) -> Result<(), &'static str> {
    let named = Vec::new();
    let terms = terms.get_or_insert(Terms { all_but, named });
    terms.named.push(one);
    (terms.all_but == all_but)
        .then_some(())
        .ok_or("an element or its negation, not both")
}

fn decode_who(text: &str, ids: &BTreeMap<&str, &str>) -> Option<Who> {
    if let Some(id) = ids.get(text) {
        let (id, user) = ((*id).to_owned(), text.strip_prefix("user ").map(str::to_owned));
        return Some(Who::Id { id, user });
    }
    match text.split_once(' ') {
        Some(("user", name)) => Some(Who::User(name.to_owned())),
        Some(("role", name)) => Some(Who::Role(name.to_owned())),
        None if text == "*" => Some(Who::Everyone),
        None if text == "root" => Some(Who::Root),
        _ => None,
    }
}
