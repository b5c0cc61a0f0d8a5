//! Dates as S3 writes them: HTTP dates (`Sun, 06 Nov 1994 08:49:37 GMT`, RFC 9110 section 5.6.7), and the basic ISO form in signatures
//! (`19941106T084937Z`). Both are UTC.

use crate::utc_date::{self, strftime, strptime};
use std::fmt::Write;

const BASIC: &str = "%Y%m%dT%H%M%SZ";
/// Ends of HTTP dates. Some clients write numbers.
const ZONES: [&str; 4] = [" GMT", " UTC", " +0000", " -0000"];
/// What clients write between the weekday and the zone.
const HTTP_PATTERNS: [&str; 4] = ["%d %b %Y %T", "%d-%b-%y %T", "%d-%b-%Y %T", "%d %b %y %T"];

/// Writes an HTTP date.
pub fn http_date(seconds: u64) -> String {
    let mut text = String::with_capacity(29);
    push_http_date(&mut text, seconds);
    text
}

/// Appends an HTTP date.
pub fn push_http_date(text: &mut String, seconds: u64) {
    // Writing to a string cannot fail.
    let _ = write!(text, "{}", strftime("%a, %d %b %Y %T GMT", seconds));
}

/// Reads an HTTP date in any of the three forms of RFC 9110:
///
/// ```text
/// Sun, 06 Nov 1994 08:49:37 GMT
/// Sunday, 06-Nov-94 08:49:37 GMT
/// Sun Nov  6 08:49:37 1994
/// ```
///
/// The weekday is ignored.
pub fn parse_http_date(text: &str) -> Option<u64> {
    let Some((_, rest)) = text.split_once(", ") else {
        return strptime("%b %e %T %Y", text.trim().split_once(' ')?.1.trim_start());
    };
    let rest = ZONES.iter().find_map(|zone| rest.strip_suffix(zone))?;
    HTTP_PATTERNS.iter().find_map(|pattern| strptime(pattern, rest))
}

/// Reads `YYYYMMDDTHHMMSSZ`.
pub fn parse_basic(text: &str) -> Option<u64> {
    // Signatures use parts of the text by their position, and `strptime` would accept short fields, signs and spaces.
    let has_full_fields = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    has_full_fields.then(|| strptime(BASIC, text))?
}

/// Writes `YYYY-MM-DDTHH:MM:SS.000Z`, as the XML of S3 has it.
pub fn iso_date(seconds: u64) -> String {
    utc_date::format(seconds.saturating_mul(1000))
}

/// Writes `YYYYMMDDTHHMMSSZ`.
pub fn basic(seconds: u64) -> String {
    strftime(BASIC, seconds).to_string()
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
            "Mon, 6 Nov 94 08:49:37 UTC",
            "Sun, 06-Nov-1994 08:49:37 +0000",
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
            "2013524T000000Z",
            "201305 4T000000Z",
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
