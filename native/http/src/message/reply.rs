//! Replies: status, header lines, and where the body comes from.

use crate::message::data_path::DataPath;
use crate::message::short_text::ShortBytes;
use bytes::Bytes;

/// Where a reply's body comes from.
pub(crate) enum Content<R> {
    /// No `content-length`: there is no body (204, 304), or the operation sends it in chunks.
    None,
    /// The reply to a HEAD: the length of the body that a GET would send.
    HeadOnly(u64),
    Bytes(Bytes),
    /// An object: its first bytes, and the reader of the others.
    Stream {
        first: Bytes,
        reader: R,
        length: u64,
    },
}

/// A reply, without the header lines that all replies of the connection have.
pub(crate) struct Reply<R> {
    pub status: u16,
    /// Header lines, each with its CRLF.
    pub lines: Vec<u8>,
    pub content: Content<R>,
    /// The operation's name, if the control plane answered; otherwise empty.
    pub operation: String,
    /// The result for each object that the request body named, for logs: one line each with status, error code, version ID and key.
    pub objects: String,
    /// Whom and what a request of IAM or STS was about, for logs: a line with name and value for each.
    pub about: String,
    /// The bytes that the client gets in another way, which count in place of the body: by RDMA, or from their holders.
    pub moved_bytes: u64,
    /// How the client gets the bytes of an object.
    pub path: DataPath,
    /// For logs: the size of the object or part that was read or written, and that of the source of a copy.
    pub object_bytes: Option<u64>,
    pub source_bytes: Option<u64>,
}

impl<R> Reply<R> {
    /// An empty reply.
    pub(crate) fn new(status: u16) -> Reply<R> {
        Reply {
            status,
            lines: Vec::with_capacity(512),
            content: Content::None,
            operation: String::new(),
            objects: String::new(),
            about: String::new(),
            moved_bytes: 0,
            path: DataPath::Http,
            object_bytes: None,
            source_bytes: None,
        }
    }
    /// Sets the content.
    pub(crate) fn with(mut self, content: Content<R>) -> Reply<R> {
        self.content = content;
        self
    }
    /// Adds a header. Control characters become spaces, so that no value can end the line.
    pub(crate) fn header(&mut self, name: &str, value: &str) {
        push_clean(&mut self.lines, name.as_bytes());
        self.lines.extend_from_slice(b": ");
        push_clean(&mut self.lines, value.as_bytes());
        self.lines.extend_from_slice(b"\r\n");
    }
    /// Adds a header with a decimal value.
    pub(crate) fn number_header(&mut self, name: &'static str, value: u64) {
        self.lines.extend_from_slice(name.as_bytes());
        self.lines.extend_from_slice(b": ");
        push_number(&mut self.lines, value);
        self.lines.extend_from_slice(b"\r\n");
    }
    /// The value of a header that was added.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        let mut lines = std::str::from_utf8(&self.lines).ok()?.lines();
        lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
    /// How many bytes the client gets besides the head.
    pub(crate) fn body_bytes(&self) -> u64 {
        match &self.content {
            _ if self.moved_bytes > 0 => self.moved_bytes,
            Content::None | Content::HeadOnly(_) => 0,
            Content::Bytes(bytes) => bytes.len() as u64,
            Content::Stream { length, .. } => *length,
        }
    }
    /// The whole head, in the memory of `lines`, which it takes. `common`: the lines that all replies of the connection have.
    pub(crate) fn head(&mut self, common: &[u8]) -> Bytes {
        let mut head = ShortBytes::empty();
        head.extend_from_slice(b"HTTP/1.1 ");
        push_number(&mut head, u64::from(self.status));
        head.push(b' ');
        head.extend_from_slice(reason(self.status).as_bytes());
        head.extend_from_slice(b"\r\n");
        head.extend_from_slice(common);
        head.extend_from_slice(&self.lines);
        let length = match &self.content {
            Content::None => None,
            Content::HeadOnly(length) | Content::Stream { length, .. } => Some(*length),
            Content::Bytes(bytes) => Some(bytes.len() as u64),
        };
        if let Some(length) = length {
            head.extend_from_slice(b"content-length: ");
            push_number(&mut head, length);
            head.extend_from_slice(b"\r\n");
        }
        head.extend_from_slice(b"\r\n");
        self.lines.clear();
        self.lines.extend_from_slice(&head);
        std::mem::take(&mut self.lines).into()
    }
}

fn push_clean(target: &mut Vec<u8>, bytes: &[u8]) {
    let start = target.len();
    target.extend_from_slice(bytes);
    for byte in &mut target[start..] {
        let is_control = *byte < b' ' && *byte != b'\t' || *byte == 0x7f;
        *byte = if is_control { b' ' } else { *byte };
    }
}

/// Appends `number` in decimal.
fn push_number(target: &mut Vec<u8>, mut number: u64) {
    let mut digits = [0; 20];
    let mut place = digits.len();
    loop {
        place -= 1;
        digits[place] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            break;
        }
    }
    target.extend_from_slice(&digits[place..]);
}

/// The reason phrase of a status (RFC 9110 section 15).
pub(crate) fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        201 => "Created",
        202 => "Accepted",
        204 => "No Content",
        206 => "Partial Content",
        301 => "Moved Permanently",
        302 => "Found",
        303 => "See Other",
        304 => "Not Modified",
        307 => "Temporary Redirect",
        308 => "Permanent Redirect",
        400 => "Bad Request",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        409 => "Conflict",
        411 => "Length Required",
        412 => "Precondition Failed",
        413 => "Content Too Large",
        416 => "Range Not Satisfiable",
        500 => "Internal Server Error",
        501 => "Not Implemented",
        503 => "Service Unavailable",
        507 => "Insufficient Storage",
        _ => "Other",
    }
}

/// Replaces `{name}` in the template of error bodies by the value of that name, which is XML already.
pub(crate) fn fill_template(template: &str, values: &[(&str, String)]) -> String {
    let mut text = String::with_capacity(template.len() + 128);
    let mut rest = template;
    while let Some(open) = rest.find('{') {
        let (before, after) = rest.split_at(open);
        text.push_str(before);
        let known = values
            .iter()
            .find_map(|(name, value)| after.get(1..)?.strip_prefix(name)?.strip_prefix('}').map(|rest| (value, rest)));
        match known {
            Some((value, behind)) => {
                text.push_str(value);
                rest = behind;
            }
            None => {
                text.push('{');
                rest = after.get(1..).unwrap_or_default();
            }
        }
    }
    text.push_str(rest);
    text
}

/// Text as XML holds it. Characters that XML 1.0 forbids become U+FFFD.
pub(crate) fn escaped(value: &str) -> String {
    let mut target = String::with_capacity(value.len());
    for character in value.chars() {
        match character {
            '&' => target.push_str("&amp;"),
            '<' => target.push_str("&lt;"),
            '>' => target.push_str("&gt;"),
            '"' => target.push_str("&quot;"),
            '\'' => target.push_str("&apos;"),
            '\t' | '\n' => target.push(character),
            '\u{0}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => target.push('\u{fffd}'),
            _ => target.push(character),
        }
    }
    target
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn templates_are_filled_once_and_escaped() {
        let values = [("code", escaped("A<B")), ("message", escaped("{code} & 'x'\u{1}"))];
        assert_eq!(
            fill_template("<C>{code}</C><M>{message}</M>{other}{", &values),
            "<C>A&lt;B</C><M>{code} &amp; &apos;x&apos;\u{fffd}</M>{other}{"
        );
    }

    #[test]
    fn header_values_cannot_end_their_line() {
        let mut reply = Reply::<()>::new(200).with(Content::Bytes(Bytes::from_static(b"ok")));
        reply.header("x-a", "1\r\nx-b: 2");
        let head = reply.head(b"date: now\r\n");
        assert_eq!(head, "HTTP/1.1 200 OK\r\ndate: now\r\nx-a: 1  x-b: 2\r\ncontent-length: 2\r\n\r\n");
    }
}
