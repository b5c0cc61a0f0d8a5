//! Object Lock: retention and legal holds, and the permitted changes of them. They are stored in the version's metadata:
//!
//! ```text
//! x-amz-object-lock-legal-hold           ON: protected until the hold is removed
//! x-amz-object-lock-mode                 COMPLIANCE: until the date, for everybody; GOVERNANCE: unless the request bypasses that
//! x-amz-object-lock-retain-until-date    2026-12-31T23:59:59.000Z, in this form whatever the client sent
//! ```
//! An unreadable value protects the version indefinitely.

use crate::error::{BodyError, StoreError};
use crate::metadata::{Metadata, value_of};
use openlake_io::utc_date;

pub const LEGAL_HOLD: &str = "x-amz-object-lock-legal-hold";
pub const LOCK_MODE: &str = "x-amz-object-lock-mode";
pub const RETAIN_UNTIL: &str = "x-amz-object-lock-retain-until-date";

/// Whom a retention binds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RetentionMode {
    /// Those who do not ask to bypass it.
    Governance,
    /// Applies to all users.
    Compliance,
}

impl RetentionMode {
    /// As S3 names it.
    pub fn name(self) -> &'static str {
        match self {
            RetentionMode::Governance => "GOVERNANCE",
            RetentionMode::Compliance => "COMPLIANCE",
        }
    }
    pub fn from_name(name: &str) -> Option<RetentionMode> {
        [RetentionMode::Governance, RetentionMode::Compliance]
            .into_iter()
            .find(|mode| mode.name() == name)
    }
}

/// Protects a version until a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    pub mode: RetentionMode,
    /// Milliseconds since 1970.
    pub until_ms: u64,
}

impl Retention {
    /// `None`: the date is not ISO 8601 with a UTC offset.
    pub fn new(mode: RetentionMode, until: &str) -> Option<Retention> {
        utc_date::parse(until).map(|until_ms| Retention { mode, until_ms })
    }

    /// Refuses one that protects nothing.
    pub(crate) fn must_end_after(self, now_ms: u64) -> Result<(), StoreError> {
        if self.until_ms > now_ms {
            return Ok(());
        }
        Err(StoreError::Body(BodyError {
            elements: vec![
                ("ArgumentName", RETAIN_UNTIL.to_owned()),
                ("ArgumentValue", utc_date::format(self.until_ms)),
            ],
            ..BodyError::new("InvalidArgument", "The retain until date must be in the future!")
        }))
    }
}

/// The lock that a request specifies for a new version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AskedLock {
    pub retention: Option<Retention>,
    /// Both answers are kept, as clients can read them.
    pub legal_hold: Option<bool>,
}

impl AskedLock {
    /// The lock of a version that can have none. Refuses to drop what was asked for.
    pub fn where_there_is_none(self) -> Result<Vec<(String, String)>, StoreError> {
        if self.retention.is_none() && self.legal_hold != Some(true) {
            return Ok(Vec::new());
        }
        Err(cannot_lock())
    }

    /// As metadata.
    pub(crate) fn pairs(self) -> Vec<(String, String)> {
        let retention = self.retention.into_iter().flat_map(|retention| {
            let until = utc_date::format(retention.until_ms);
            [(LOCK_MODE, retention.mode.name().to_owned()), (RETAIN_UNTIL, until)]
        });
        let hold = self
            .legal_hold
            .map(|is_on| (LEGAL_HOLD, if is_on { "ON" } else { "OFF" }.to_owned()));
        retention.chain(hold).map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

impl Metadata {
    /// Adds a bucket's default retention, unless there is another one.
    pub(crate) fn retain_by_default(&mut self, retention: &[(String, String)]) {
        if self.get(LOCK_MODE).is_none() {
            self.pairs.extend_from_slice(retention);
        }
    }
}

/// The error of a bucket whose versions cannot be locked.
pub fn cannot_lock() -> StoreError {
    StoreError::Body(BodyError::new("InvalidRequest", "Bucket is missing ObjectLockConfiguration"))
}

/// A change of what protects a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LockChange {
    LegalHold(bool),
    /// `to`: `None` removes it. `bypasses_governance`: the request asked for that, and may.
    Retention {
        to: Option<Retention>,
        bypasses_governance: bool,
    },
}

impl LockChange {
    /// Changes the metadata of a version, or refuses.
    pub(crate) fn apply(self, metadata: &mut Metadata, now_ms: u64) -> Result<(), StoreError> {
        let (names, lock): (&[&str], _) = match self {
            LockChange::LegalHold(is_on) => {
                let legal_hold = Some(is_on);
                (
                    &[LEGAL_HOLD],
                    AskedLock {
                        legal_hold,
                        retention: None,
                    },
                )
            }
            LockChange::Retention { to, bypasses_governance } => {
                if !may_become(metadata, to, now_ms, bypasses_governance) {
                    return Err(StoreError::Locked);
                }
                (
                    &[LOCK_MODE, RETAIN_UNTIL],
                    AskedLock {
                        retention: to,
                        legal_hold: None,
                    },
                )
            }
        };
        metadata.pairs.retain(|(name, _)| !names.contains(&name.as_str()));
        metadata.pairs.extend(lock.pairs());
        Ok(())
    }
}

/// Whether the version may not be removed at this time. `bypasses_governance`: the request asked for that, and may.
pub(crate) fn is_locked(metadata: &[u8], now_ms: u64, bypasses_governance: bool) -> bool {
    let retention = retention_of(value_of(metadata, LOCK_MODE), value_of(metadata, RETAIN_UNTIL));
    value_of(metadata, LEGAL_HOLD) == Some("ON") || retention.is_some_and(|retention| binds(retention, now_ms, bypasses_governance))
}

/// Whether a retention may take the place of the one that is there. A longer one of the same mode always may.
fn may_become(metadata: &Metadata, to: Option<Retention>, now_ms: u64, bypasses_governance: bool) -> bool {
    let Some(now) = retention_of(metadata.get(LOCK_MODE), metadata.get(RETAIN_UNTIL)) else {
        return true;
    };
    let is_as_strong = to.is_some_and(|to| to.mode == now.mode && to.until_ms >= now.until_ms);
    is_as_strong || !binds(now, now_ms, bypasses_governance)
}

fn binds(retention: Retention, now_ms: u64, bypasses_governance: bool) -> bool {
    now_ms < retention.until_ms && !(bypasses_governance && retention.mode == RetentionMode::Governance)
}

fn retention_of(mode: Option<&str>, until: Option<&str>) -> Option<Retention> {
    Some(Retention {
        mode: RetentionMode::from_name(mode?).unwrap_or(RetentionMode::Compliance),
        until_ms: until.and_then(utc_date::parse).unwrap_or(u64::MAX),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use RetentionMode::{Compliance, Governance};

    fn metadata(pairs: &[(&str, &str)]) -> Metadata {
        let pairs = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        Metadata { pairs: pairs.collect() }
    }

    #[test]
    fn only_governance_retention_can_be_bypassed() {
        let until = (RETAIN_UNTIL, "1970-01-01T00:00:10Z");
        let locked =
            |pairs: &[(&str, &str)], now_ms: u64| [false, true].map(|bypasses| is_locked(&metadata(pairs).encode(), now_ms, bypasses));
        assert_eq!(locked(&[], 0), [false, false]);
        assert_eq!(locked(&[(LEGAL_HOLD, "ON")], 99_999), [true, true]);
        assert_eq!(locked(&[(LEGAL_HOLD, "OFF")], 0), [false, false]);
        assert_eq!(locked(&[(LOCK_MODE, "COMPLIANCE"), until], 9_999), [true, true]);
        assert_eq!(locked(&[(LOCK_MODE, "COMPLIANCE"), until], 10_000), [false, false]);
        assert_eq!(locked(&[(LOCK_MODE, "GOVERNANCE"), until], 9_999), [true, false]);
        assert_eq!(locked(&[(LOCK_MODE, "GOVERNANCE"), (RETAIN_UNTIL, "soon")], 9_999), [true, false]);
        assert_eq!(locked(&[(LOCK_MODE, "COMPLIANCE")], u64::MAX - 1), [true, true]);
        assert_eq!(locked(&[(LOCK_MODE, "STRICT"), until], 9_999), [true, true]);
    }

    #[test]
    fn a_retention_only_becomes_stronger_unless_governance_is_bypassed_or_it_is_over() {
        let retention = |mode, until_ms| Some(Retention { mode, until_ms });
        for (from, to, allowed) in [
            (None, retention(Compliance, 20), [true, true]),
            (retention(Compliance, 20), retention(Compliance, 20), [true, true]),
            (retention(Compliance, 20), retention(Compliance, 21), [true, true]),
            (retention(Compliance, 20), retention(Compliance, 19), [false, false]),
            (retention(Compliance, 20), retention(Governance, 30), [false, false]),
            (retention(Compliance, 20), None, [false, false]),
            (retention(Governance, 20), retention(Governance, 30), [true, true]),
            (retention(Governance, 20), retention(Governance, 19), [false, true]),
            (retention(Governance, 20), retention(Compliance, 30), [false, true]),
            (retention(Governance, 20), None, [false, true]),
            (retention(Compliance, 10), None, [true, true]),
        ] {
            let before = AskedLock {
                retention: from,
                legal_hold: Some(true),
            }
            .pairs();
            for (bypasses_governance, allowed) in [false, true].into_iter().zip(allowed) {
                let mut metadata = Metadata { pairs: before.clone() };
                let changed = LockChange::Retention { to, bypasses_governance }.apply(&mut metadata, 10);
                let (expected, after) = if allowed { (Ok(()), to) } else { (Err(StoreError::Locked), from) };
                assert_eq!(changed, expected, "{from:?} {to:?} {bypasses_governance}");
                assert_eq!(retention_of(metadata.get(LOCK_MODE), metadata.get(RETAIN_UNTIL)), after);
                assert_eq!(metadata.get(LEGAL_HOLD), Some("ON"));
            }
        }
    }

    #[test]
    fn a_hold_is_set_and_lifted_and_leaves_the_rest() {
        let mut held = metadata(&[("a", "1"), (LOCK_MODE, "COMPLIANCE"), (LEGAL_HOLD, "ON")]);
        LockChange::LegalHold(false).apply(&mut held, 0).expect("lifted");
        assert_eq!(held, metadata(&[("a", "1"), (LOCK_MODE, "COMPLIANCE"), (LEGAL_HOLD, "OFF")]));
    }
}
