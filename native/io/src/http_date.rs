//! Dates as S3 writes them: HTTP dates (`Sun, 06 Nov 1994 08:49:37 GMT`, RFC 9110 section 5.6.7), and the basic ISO form in signatures
//! (`19941106T084937Z`). Both are UTC.

use crate::utc_date::{date_of, days_of};

const WEEKDAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
/// Ends of HTTP dates. Some clients write numbers.
const ZONES: [&str; 4] = [" GMT", " UTC", " +0000", " -0000"];
const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// Seconds since 1970, or `None` for an impossible date or time. A leap second counts as the second after it.
fn seconds(year: u64, month: u64, day: u64, hour: u64, minute: u64, second: u64) -> Option<u64> {
    if !(1970..=9999).contains(&year) || !(1..=12).contains(&month) || hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let days = days_of(year, month, day).filter(|days| date_of(*days) == (year, month, day))?;
    Some(days * 86_400 + hour * 3600 + minute * 60 + second)
}

/// Writes an HTTP date.
pub fn http_date(seconds: u64) -> String {
    let mut text = String::with_capacity(29);
    push_http_date(&mut text, seconds);
    text
}

/// Appends an HTTP date.
pub fn push_http_date(text: &mut String, seconds: u64) {
    let days = seconds / 86_400;
    let (year, month, day) = date_of(days);
    let weekday = WEEKDAYS[(days % 7) as usize];
    let month = MONTHS[(month - 1) as usize];
    text.push_str(weekday);
    text.push_str(", ");
    push_digits(text, day, 2);
    for part in [" ", month, " "] {
        text.push_str(part);
    }
    push_digits(text, year, 4);
    for (separator, number) in [(' ', seconds / 3600 % 24), (':', seconds / 60 % 60), (':', seconds % 60)] {
        text.push(separator);
        push_digits(text, number, 2);
    }
    text.push_str(" GMT");
}

/// Appends the last `digits` decimal digits. Every reply has a date, and `format!` takes ten times as long.
fn push_digits(text: &mut String, number: u64, digits: u32) {
    for place in (0..digits).rev() {
        text.push(char::from(b'0' + (number / 10_u64.pow(place) % 10) as u8));
    }
}

/// Reads an HTTP date in any of the three forms of RFC 9110:
///
/// ```text
/// Sun, 06 Nov 1994 08:49:37 GMT
/// Sunday, 06-Nov-94 08:49:37 GMT
/// Sun Nov  6 08:49:37 1994
/// ```
pub fn parse_http_date(text: &str) -> Option<u64> {
    let (day, month, year, time) = match text.split_once(", ") {
        Some((_, rest)) => {
            let rest = ZONES.iter().find_map(|zone| rest.strip_suffix(zone))?;
            let (date, time) = rest.rsplit_once(' ')?;
            let mut fields = date.split([' ', '-']);
            let (day, month, year) = (fields.next()?, fields.next()?, fields.next()?);
            (fields.next().is_none() && day.len() <= 2).then_some((day, month, year, time))?
        }
        None => {
            let mut fields = text.split_ascii_whitespace().skip(1);
            let (month, day, time, year) = (fields.next()?, fields.next()?, fields.next()?, fields.next()?);
            (fields.next().is_none() && year.len() == 4 && day.len() <= 2).then_some((day, month, year, time))?
        }
    };
    let year = match year.len() {
        // Nothing here is older than 1970.
        2 => number(year, 2).map(|year| if year < 70 { 2000 + year } else { 1900 + year })?,
        _ => number(year, 4)?,
    };
    let month = MONTHS.iter().position(|name| *name == month)? as u64 + 1;
    let mut clock = time.split(':').map(|field| number(field, 2));
    let (hour, minute, second) = (clock.next()??, clock.next()??, clock.next()??);
    if clock.next().is_some() {
        return None;
    }
    seconds(year, month, number(day, day.len())?, hour, minute, second)
}

/// Reads `YYYYMMDDTHHMMSSZ`.
pub fn parse_basic(text: &str) -> Option<u64> {
    let (date, rest) = text.split_at_checked(8)?;
    let time = rest.strip_prefix('T')?.strip_suffix('Z')?;
    if time.len() != 6 {
        return None;
    }
    let part = |text: &str, from: usize, to: usize| number(text.get(from..to)?, to - from);
    seconds(
        part(date, 0, 4)?,
        part(date, 4, 6)?,
        part(date, 6, 8)?,
        part(time, 0, 2)?,
        part(time, 2, 4)?,
        part(time, 4, 6)?,
    )
}

/// Writes `YYYY-MM-DDTHH:MM:SS.000Z`, as the XML of S3 has it.
pub fn iso_date(seconds: u64) -> String {
    let (year, month, day) = date_of(seconds / 86_400);
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.000Z")
}

/// Writes `YYYYMMDDTHHMMSSZ`.
pub fn basic(seconds: u64) -> String {
    let (year, month, day) = date_of(seconds / 86_400);
    let (hour, minute, second) = (seconds / 3600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{year:04}{month:02}{day:02}T{hour:02}{minute:02}{second:02}Z")
}

/// Reads a number of exactly `digits` decimal digits.
fn number(text: &str, digits: usize) -> Option<u64> {
    if text.len() != digits || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    text.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn dates_of_the_standards_are_read_and_written() {
        assert_eq!(http_date(784_111_777), "Sun, 06 Nov 1994 08:49:37 GMT");
        for text in [
            "Sun, 06 Nov 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 08:49:37 -0000",
            "Sunday, 06-Nov-94 08:49:37 GMT",
            "Sun Nov  6 08:49:37 1994",
        ] {
            assert_eq!(parse_http_date(text), Some(784_111_777), "{text}");
        }
        assert_eq!(parse_http_date("Friday, 06-Nov-26 08:49:37 GMT"), Some(1_793_954_977));
        assert_eq!(parse_basic("20130524T000000Z"), Some(1_369_353_600));
        assert_eq!(iso_date(1_369_353_600), "2013-05-24T00:00:00.000Z");
        assert_eq!(http_date(0), "Thu, 01 Jan 1970 00:00:00 GMT");
    }

    #[test]
    fn impossible_dates_are_refused() {
        for bad in [
            "",
            "20130524",
            "20130524T000000",
            "20131324T000000Z",
            "20130230T000000Z",
            "20130524T250000Z",
            "2013052aT000000Z",
            "€€€€€€€",
        ] {
            assert_eq!(parse_basic(bad), None, "{bad}");
        }
        for bad in [
            "",
            "Sun",
            "Sun, 06 Nov 1994 08:49:37 CET",
            "Sun, 06 Nov 1994 08:49:37",
            "Sun Nov  6 08:49:37 94",
            "Sun, 31 Feb 1994 08:49:37 GMT",
            "Sun, 06 Nov 1994 08:49 GMT",
        ] {
            assert_eq!(parse_http_date(bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn every_second_returns(seconds in 0u64..253_402_300_799) {
            prop_assert_eq!(parse_http_date(&http_date(seconds)), Some(seconds));
            prop_assert_eq!(parse_basic(&basic(seconds)), Some(seconds));
        }
        #[test]
        fn any_text_is_read_or_refused(text in "\\PC{0,40}") {
            let _ = (parse_basic(&text), parse_http_date(&text));
        }
    }
}
