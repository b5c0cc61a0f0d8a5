//! A record of the access log: one JSON object per request. It contains no signature and no query values.

use crate::metrics::slow::SlowRequest;
use openlake_io::line_format::{lines, unescape};
use openlake_io::utc_date;
use std::fmt::Write;

/// The fields of a record in addition to those of the slow request log.
pub(crate) struct AccessLine<'r> {
    pub request: &'r SlowRequest,
    /// `root`, `user alice`, `role ci`, `anonymous` or `admin`; empty: the signature was refused.
    pub who: &'r str,
    pub session: &'r str,
    pub access_key: &'r str,
    pub method: &'r str,
    pub version: &'r str,
    /// The source of a copy, as `BUCKET/KEY`.
    pub copy_source: &'r str,
    /// The permission that the client lacked.
    pub denied: &'r str,
    /// The subjects of an IAM or STS request: one line with name and value for each.
    pub about: &'r str,
    pub user_agent: &'r str,
    pub received_bytes: u64,
    pub sent_bytes: u64,
    pub wall_ms: u64,
}

impl AccessLine<'_> {
    /// The line, without its end. What a request does not have is left out.
    pub(crate) fn json(&self) -> String {
        let request = self.request;
        let time = utc_date::format(self.wall_ms);
        let (bucket, key) = request.object.split_once('/').unwrap_or((&request.object, ""));
        let client = request.client.map(|client| client.to_canonical().to_string()).unwrap_or_default();
        let mut line = String::with_capacity(384);
        line.push('{');
        for (name, value) in [
            ("time", time.as_str()),
            ("request", &request.request_id),
            ("client", &client),
            ("who", self.who),
            ("session", self.session),
            ("accessKey", self.access_key),
            ("method", self.method),
            ("operation", &request.operation),
            ("bucket", bucket),
            ("key", key),
            ("versionId", self.version),
            ("copySource", self.copy_source),
            ("error", &request.error),
            ("denied", self.denied),
            ("userAgent", self.user_agent),
        ] {
            if !value.is_empty() {
                push_field(&mut line, name, value);
            }
        }
        let mut about = String::new();
        for (name, value) in lines(self.about) {
            push_field(&mut about, name, &unescape(value));
        }
        if let Some(fields) = about.strip_suffix(',') {
            line.extend(["\"about\":{", fields, "},"]);
        }
        // Writing to a string can't fail.
        let _ = write!(
            line,
            "\"status\":{},\"receivedBytes\":{},\"sentBytes\":{},\"milliseconds\":{:.3}}}",
            request.status,
            self.received_bytes,
            self.sent_bytes,
            request.times.total.as_secs_f64() * 1000.0
        );
        line
    }
}

/// Appends a JSON member and a comma.
fn push_field(line: &mut String, name: &str, value: &str) {
    push_text(line, name);
    line.push(':');
    push_text(line, value);
    line.push(',');
}

/// Appends a JSON string. Unicode line separators are escaped too, so that a key cannot forge a log line.
fn push_text(line: &mut String, text: &str) {
    line.push('"');
    for character in text.chars() {
        match character {
            '"' => line.push_str("\\\""),
            '\\' => line.push_str("\\\\"),
            '\u{0}'..='\u{1f}' | '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' => {
                let _ = write!(line, "\\u{:04x}", u32::from(character));
            }
            other => line.push(other),
        }
    }
    line.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::slow::Times;
    use std::time::Duration;

    #[test]
    fn a_line_is_one_object_whatever_the_key_is() {
        let request = SlowRequest {
            operation: "GetObject".to_owned(),
            object: "bucket/a/\"b\"\\\n\u{2028}ö".to_owned(),
            status: 404,
            error: "NoSuchKey".to_owned(),
            body_bytes: 0,
            client: Some([10, 0, 0, 1].into()),
            times: Times {
                total: Duration::from_micros(1250),
                ..Times::default()
            },
            request_id: "1F".to_owned(),
        };
        let line = AccessLine {
            request: &request,
            who: "user alice",
            session: "",
            access_key: "AKIA",
            method: "",
            version: "",
            copy_source: "",
            denied: "",
            about: "UserName a\"%0Ab\nStatus Active\n",
            user_agent: "",
            received_bytes: 0,
            sent_bytes: 210,
            wall_ms: 1_798_027_200_042,
        };
        assert_eq!(
            line.json(),
            "{\"time\":\"2026-12-23T12:00:00.042Z\",\"request\":\"1F\",\"client\":\"10.0.0.1\",\"who\":\"user alice\",\
             \"accessKey\":\"AKIA\",\"operation\":\"GetObject\",\"bucket\":\"bucket\",\"key\":\"a/\\\"b\\\"\\\\\\u000a\\u2028ö\",\
             \"error\":\"NoSuchKey\",\"about\":{\"UserName\":\"a\\\"\\u000ab\",\"Status\":\"Active\"},\
             \"status\":404,\"receivedBytes\":0,\"sentBytes\":210,\"milliseconds\":1.250}"
        );
    }
}
