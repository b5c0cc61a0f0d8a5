//! The calendar, and moments as ISO 8601 text: every form that clients send, and the one form that is written.

const DAY_MS: u64 = 24 * 3600 * 1000;
/// From the first of March of year 0 to 1970.
const DAYS_TO_1970: u64 = 719_468;
/// The last millisecond of the year 9999.
const LATEST_MS: u64 = 253_402_300_799_999;

/// Milliseconds since 1970 of a date and time with a UTC offset: `2026-12-31T23:59:59Z`, `20261231T235959.5+0100`. Fractions of a
/// millisecond are rounded up, so that nothing expires early.
pub fn parse(text: &str) -> Option<u64> {
    let (date, time) = text.trim().split_once(['T', 't', ' '])?;
    let (time, zone) = time.split_at(time.find(['Z', 'z', '+', '-'])?);
    let (time, fraction) = time.split_once(['.', ',']).unwrap_or((time, "0"));
    let [year, month, day] = numbers(date, '-', [4, 2, 2])?;
    let [hour, minute, second] =
        numbers(time, ':', [2, 2, 2]).or_else(|| numbers(time, ':', [2, 2]).map(|[hour, minute]| [hour, minute, 0]))?;
    // A leap second counts as the second after it.
    if fraction.is_empty() || !is_digits(fraction) || !(1..=12).contains(&month) || hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let days = days_of(year, month, day)?;
    if date_of(days) != (year, month, day) {
        return None;
    }
    let (millis, rest) = fraction.split_at(fraction.len().min(3));
    let millis = format!("{millis:0<3}").parse::<u64>().ok()? + u64::from(rest.bytes().any(|digit| digit != b'0'));
    let there = ((days * 24 + hour) * 60 + minute) * 60_000 + second * 1000 + millis;
    let utc = match (zone.chars().next()?, east_of_utc(zone.get(1..)?)?) {
        ('Z' | 'z', _) if zone.len() > 1 => return None,
        ('+', offset) => there.checked_sub(offset)?,
        (_, offset) => there + offset,
    };
    Some(utc).filter(|utc| *utc <= LATEST_MS)
}

/// The form that is written: `2026-12-31T23:59:59.000Z`.
pub fn format(millis: u64) -> String {
    let millis = millis.min(LATEST_MS);
    let (year, month, day) = date_of(millis / DAY_MS);
    let seconds = millis / 1000;
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!(
        "{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{:03}Z",
        millis % 1000
    )
}

/// The same day and time some years later; the first of March for a 29th of February that is not there.
pub fn years_later(millis: u64, years: u64) -> u64 {
    let (year, month, day) = date_of(millis / DAY_MS);
    days_of(year + years, month, day).map_or(LATEST_MS, |days| days * DAY_MS + millis % DAY_MS)
}

/// Milliseconds of an offset like `01:00`, `0100` or `01`; none for nothing.
fn east_of_utc(offset: &str) -> Option<u64> {
    let [hours, minutes] = match offset.len() {
        0 => [0, 0],
        2 => numbers(offset, ':', [2]).map(|[hours]| [hours, 0])?,
        _ => numbers(offset, ':', [2, 2])?,
    };
    (hours < 24 && minutes < 60).then_some((hours * 60 + minutes) * 60_000)
}

/// Fixed-width numbers, with the separator between all of them or nowhere.
fn numbers<const COUNT: usize>(text: &str, separator: char, digits: [usize; COUNT]) -> Option<[u64; COUNT]> {
    let is_separated = text.contains(separator);
    let (mut rest, mut numbers) = (text, [0; COUNT]);
    for (place, (number, digits)) in numbers.iter_mut().zip(digits).enumerate() {
        if place > 0 && is_separated {
            rest = rest.strip_prefix(separator)?;
        }
        let (own, behind) = rest.split_at_checked(digits)?;
        *number = own.parse().ok().filter(|_| is_digits(own))?;
        rest = behind;
    }
    rest.is_empty().then_some(numbers)
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Days from 1970 to a date; of a date that is not there, those to the day as many days behind the month's first. Years begin in March here, so that the day more of a leap year comes last.
pub fn days_of(year: u64, month: u64, day: u64) -> Option<u64> {
    let (year, month) = if month > 2 {
        (year, month - 3)
    } else {
        (year.checked_sub(1)?, month + 9)
    };
    let days = year * 365 + year / 4 - year / 100 + year / 400 + (month * 153 + 2) / 5 + day;
    days.checked_sub(DAYS_TO_1970 + 1)
}

/// Year, month and day of a number of days since 1970 (Howard Hinnant, "chrono-compatible low-level date algorithms").
pub fn date_of(days: u64) -> (u64, u64, u64) {
    let days = days + DAYS_TO_1970;
    let (era, day) = (days / 146_097, days % 146_097);
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let (year, day) = (year + era * 400, day - (153 * month + 2) / 5 + 1);
    if month < 10 {
        (year, month + 3, day)
    } else {
        (year + 1, month - 9, day)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_that_clients_send_is_read() {
        for (text, millis) in [
            ("1970-01-01T00:00:00Z", 0),
            ("2000-02-29T12:00:00.5Z", 951_825_600_500),
            ("2026-12-22T23:00:00.123Z", 1_797_980_400_123),
            ("2026-12-22T23:00:00.123456Z", 1_797_980_400_124),
            ("2026-12-22T23:00:00.123000000Z", 1_797_980_400_123),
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
            "1969-12-31T00:00:00Z",
            "1970-01-01T00:00:00+01:00",
            "+026-12-22T00:00:00Z",
            "10000-01-01T00:00:00Z",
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
    }
}
