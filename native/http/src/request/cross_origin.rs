//! Evaluates cross-origin requests against the CORS rules of their bucket.
//!
//! The control plane stores the rules as one keyword and value per line (`node/s3/settings/cors.ts`). Each rule begins with the line
//! `rule`. Other keywords than these are only for the control plane.
//!
//! ```text
//! rule
//! origin https://*.example.com
//! method PUT
//! header x-amz-*
//! expose ETag
//! age 3000
//! ```

/// A cross-origin request or preflight.
pub(crate) struct CorsRequest<'r> {
    pub origin: &'r str,
    pub method: &'r str,
    /// Headers that it wants to send; only a preflight names them.
    pub headers: Vec<&'r str>,
}

/// The CORS response headers, or `None` if no rule matches.
pub(crate) fn allow(rules: &str, asked: &CorsRequest<'_>) -> Option<Vec<(&'static str, String)>> {
    let lines: Vec<(&str, &str)> = openlake_io::line_format::lines(rules).collect();
    let mut rules = lines.split(|(word, _)| *word == "rule");
    rules.find_map(|rule| answer(rule, asked))
}

fn answer(rule: &[(&str, &str)], asked: &CorsRequest<'_>) -> Option<Vec<(&'static str, String)>> {
    let all = |word: &'static str| rule.iter().filter(move |(name, _)| *name == word).map(|(_, value)| *value);
    let origin = all("origin").find(|pattern| fits(pattern, asked.origin))?;
    all("method").find(|method| *method == asked.method)?;
    let may_send = |header: &&str| all("header").any(|pattern| fits(&pattern.to_ascii_lowercase(), &header.to_ascii_lowercase()));
    if !asked.headers.iter().all(may_send) {
        return None;
    }
    let list = |values: Vec<&str>| values.join(", ");
    let mut headers = Vec::new();
    if origin == "*" {
        headers.push(("access-control-allow-origin", "*".to_owned()));
    } else {
        headers.push(("access-control-allow-origin", asked.origin.to_owned()));
        headers.push(("access-control-allow-credentials", "true".to_owned()));
    }
    headers.push(("access-control-allow-methods", list(all("method").collect())));
    if !asked.headers.is_empty() {
        headers.push(("access-control-allow-headers", list(asked.headers.clone()).to_ascii_lowercase()));
    }
    let exposed: Vec<&str> = all("expose").collect();
    if !exposed.is_empty() {
        headers.push(("access-control-expose-headers", list(exposed)));
    }
    if let Some(seconds) = all("age").next() {
        headers.push(("access-control-max-age", seconds.to_owned()));
    }
    Some(headers)
}

/// Whether a pattern, with one `*` at most, describes all of a text.
fn fits(pattern: &str, text: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == text,
        Some((start, end)) => text.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: &str = "rule\nid uploads\norigin https://*.example.com\norigin http://localhost\nmethod PUT\nmethod GET\nheader X-Amz-*\n\
                         header content-type\nexpose ETag\nexpose x-amz-request-id\nage 3000\nrule\norigin *\nmethod GET\n";

    fn allowed(origin: &str, method: &str, headers: &[&str]) -> Option<String> {
        let asked = CorsRequest {
            origin,
            method,
            headers: headers.to_vec(),
        };
        let headers = allow(RULES, &asked)?;
        Some(headers.iter().map(|(name, value)| format!("{name}: {value}\n")).collect())
    }

    #[test]
    fn the_first_rule_that_fits_answers() {
        assert_eq!(
            allowed("https://app.example.com", "PUT", &["Content-Type", "x-amz-date"]).as_deref(),
            Some(
                "access-control-allow-origin: https://app.example.com\naccess-control-allow-credentials: true\n\
                 access-control-allow-methods: PUT, GET\naccess-control-allow-headers: content-type, x-amz-date\n\
                 access-control-expose-headers: ETag, x-amz-request-id\naccess-control-max-age: 3000\n"
            )
        );
        assert_eq!(
            allowed("https://example.org", "GET", &[]).as_deref(),
            Some("access-control-allow-origin: *\naccess-control-allow-methods: GET\n")
        );
    }

    #[test]
    fn what_no_rule_allows_gets_no_answer() {
        for (origin, method, headers) in [
            ("https://example.org", "PUT", &[][..]),
            ("https://app.example.com", "DELETE", &[]),
            ("https://app.example.com", "PUT", &["x-other"]),
            ("https://app.example.com", "put", &[]),
            ("https://app.example.com.evil.org", "PUT", &[]),
            ("http://app.example.com", "PUT", &[]),
            ("HTTP://LOCALHOST", "PUT", &[]),
        ] {
            assert_eq!(allowed(origin, method, headers), None, "{origin} {method} {headers:?}");
        }
        let asked = CorsRequest {
            origin: "https://example.org",
            method: "GET",
            headers: Vec::new(),
        };
        assert_eq!(allow("", &asked), None);
    }

    #[test]
    fn one_star_matches_any_text() {
        for (pattern, text, expected) in [
            ("*", "", true),
            ("a*c", "abbc", true),
            ("a*c", "ac", true),
            ("ab*bc", "abc", false),
            ("a*", "ba", false),
            ("abc", "abc", true),
            ("abc", "ab", false),
        ] {
            assert_eq!(fits(pattern, text), expected, "{pattern} {text}");
        }
    }
}
