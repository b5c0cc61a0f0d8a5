//! Moments as ISO 8601 text: every form that clients send, and the one form that is written.
//!
//! They are civil times in UTC, because jiff's `Timestamp` ends a day before 9999-12-31, which clients use for "never".

use jiff::SignedDuration;
use jiff::civil::{DateTime, date};
use jiff::fmt::temporal::Pieces;
use std::borrow::Cow;

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);
/// The last millisecond of the year 9999.
const LATEST_MS: u64 = 253_402_300_799_999;
/// jiff refuses a finer fraction of a second.
const FRACTION_DIGITS: usize = 9;

/// Milliseconds since 1970 of a date and time with a UTC offset: `2026-12-31T23:59:59Z`, `20261231T235959.5+0100`. Fractions of a
/// millisecond and leap seconds are rounded up, so that nothing expires early.
pub fn parse(text: &str) -> Option<u64> {
    let text = cut_to_nanoseconds(text.trim());
    let pieces = Pieces::parse(&*text).ok().filter(|_| !text.ends_with(']'))?;
    let local = pieces.date().to_datetime(pieces.time()?).duration_since(EPOCH);
    // jiff reads a leap second as the second before it.
    let leap = SignedDuration::from_secs(text.contains(":60").into());
    // jiff accepts offsets of up to 26 hours, and RFC 3339 does not.
    let offset = pieces.to_numeric_offset().filter(|offset| offset.seconds().abs() < 24 * 3600)?;
    let utc = local + leap - SignedDuration::from_secs(offset.seconds().into());
    let millis = u128::try_from(utc.as_nanos()).ok()?.div_ceil(1_000_000);
    u64::try_from(millis).ok().filter(|millis| *millis <= LATEST_MS)
}

/// The form that is written: `2026-12-31T23:59:59.000Z`.
pub fn format(millis: u64) -> String {
    format!("{:.3}Z", civil(millis))
}

/// Writes a moment by a `strftime` pattern.
pub fn strftime(pattern: &str, seconds: u64) -> impl std::fmt::Display {
    civil(seconds.saturating_mul(1000)).strftime(pattern)
}

/// Seconds since 1970 of a UTC time that matches a `strptime` pattern.
pub(crate) fn strptime(pattern: &str, text: &str) -> Option<u64> {
    let time = DateTime::strptime(pattern, text).ok()?;
    time.duration_since(EPOCH).as_secs().try_into().ok()
}

/// The same day and time some years later; the first of March for a 29th of February that is not there.
pub fn years_later(millis: u64, years: u64) -> u64 {
    let now = civil(millis);
    let later = || {
        let year = now.year().checked_add(years.try_into().ok()?)?;
        let first_of_month = now.with().year(year).day(1).build().ok()?;
        let days = SignedDuration::from_hours(24 * i64::from(now.day() - 1));
        (first_of_month.duration_since(EPOCH) + days).as_millis().try_into().ok()
    };
    later().unwrap_or(LATEST_MS)
}

/// A moment after the year 9999 becomes the end of that year.
fn civil(millis: u64) -> DateTime {
    EPOCH.saturating_add(std::time::Duration::from_millis(millis))
}

/// Stored policies may have fractions of any length.
fn cut_to_nanoseconds(text: &str) -> Cow<'_, str> {
    let Some((whole, rest)) = text.split_once(['.', ',']) else {
        return Cow::Borrowed(text);
    };
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    Cow::Owned([whole, ".", &rest[..digits.min(FRACTION_DIGITS)], &rest[digits..]].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 24 * 3600 * 1000;

    #[test]
    fn every_form_that_clients_send_is_read() {
        for (text, millis) in [
            ("1970-01-01T00:00:00Z", 0),
            ("2000-02-29T12:00:00.5Z", 951_825_600_500),
            ("2026-12-22T23:00:00.123Z", 1_797_980_400_123),
            ("2026-12-22T23:00:00.123456Z", 1_797_980_400_124),
            ("2026-12-22T23:00:00.123000000Z", 1_797_980_400_123),
            ("2026-12-22T23:00:00,123000000000Z", 1_797_980_400_123),
            ("9999-12-31T23:59:59.999Z", LATEST_MS),
            ("2026-12-22T23:00:00+00:00", 1_797_980_400_000),
            ("2026-12-23T00:30:00+0130", 1_797_980_400_000),
            ("2026-12-22T18:00:00-05", 1_797_980_400_000),
            ("20261222T230000Z", 1_797_980_400_000),
            ("2026-12-22 23:00Z", 1_797_980_400_000),
            ("2026-12-22T22:59:60Z", 1_797_980_400_000),
        ] {
            assert_eq!(parse(text), Some(millis), "{text}");
        }
    }

    #[test]
    fn what_names_no_moment_is_refused() {
        for text in [
            "",
            "soon",
            "2026-12-22",
            "2026-12-22T00:00:00",
            "2026-13-22T00:00:00Z",
            "2026-02-29T00:00:00Z",
            "2026-12-00T00:00:00Z",
            "2026-12-22T24:00:00Z",
            "2026-1222T00:00:00Z",
            "2026-12-22T00:00:00.Z",
            "2026-12-22T00:00:00Z+1",
            "2026-12-22T00:00:00+1",
            "2026-12-22T00:00:00+25:00",
            "1969-12-31T00:00:00Z",
            "1970-01-01T00:00:00+01:00",
            "+026-12-22T00:00:00Z",
            "10000-01-01T00:00:00Z",
            "9999-12-31T23:59:59-01:00",
            "2026-12-22T00:00:00Z[Europe/Paris]",
            "a-b-cTd:e:fZ",
        ] {
            assert_eq!(parse(text), None, "{text}");
        }
    }

    #[test]
    fn what_is_written_is_read_again() {
        assert_eq!(format(1_797_980_400_123), "2026-12-22T23:00:00.123Z");
        for day in (0..2_932_896).step_by(97) {
            let millis = day * DAY_MS + day % DAY_MS;
            assert_eq!(parse(&format(millis)), Some(millis));
        }
        assert_eq!(format(u64::MAX), "9999-12-31T23:59:59.999Z");
    }

    #[test]
    fn years_keep_the_day() {
        let later = |text: &str, years: u64| format(years_later(parse(text).expect(text), years));
        assert_eq!(later("2026-12-22T23:00:00.5Z", 1), "2027-12-22T23:00:00.500Z");
        assert_eq!(later("2028-02-29T00:00:00Z", 1), "2029-03-01T00:00:00.000Z");
        assert_eq!(later("2028-02-29T00:00:00Z", 100), "2128-02-29T00:00:00.000Z");
        assert_eq!(later("2028-02-29T00:00:00Z", 8000), "9999-12-31T23:59:59.999Z");
    }
}
