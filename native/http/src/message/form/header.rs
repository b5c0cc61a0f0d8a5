//! Parses the header of a form part, which names its field, and the request's Content-Type, which names the boundary.

use crate::message::encoding::percent_decode;

/// The body is no form, for this reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Malformed(pub &'static str);

/// The field that a part is, and the name of its file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    pub name: String,
    pub filename: Option<String>,
}

impl Part {
    /// Reads the header lines of a part.
    pub(super) fn parse(header: &[u8]) -> Result<Part, Malformed> {
        let text = std::str::from_utf8(header).map_err(|_| Malformed("The header of a field is not UTF-8."))?;
        let disposition = text.split("\r\n").find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.trim().eq_ignore_ascii_case("content-disposition").then_some(value)
        });
        let (kind, parameters) = split_parameters(disposition.unwrap_or_default())?;
        let get = |wanted: &str| parameters.iter().find(|(name, _)| name == wanted).map(|(_, value)| value.as_str());
        let name = get("name").filter(|_| kind == "form-data");
        let name = name.ok_or(Malformed("A field has no header 'Content-Disposition: form-data' with a name."))?;
        Ok(Part {
            name: name.to_owned(),
            filename: get("filename*").and_then(decode_extended).or(get("filename").map(str::to_owned)),
        })
    }
}

/// The length of the header lines including the empty line, or `None` if more input is needed.
pub(super) fn length(input: &[u8]) -> Option<usize> {
    if input.starts_with(b"\r\n") {
        return Some(2);
    }
    input.windows(4).position(|window| window == b"\r\n\r\n").map(|place| place + 4)
}

/// The boundary that the Content-Type of a form names. `None`: it is that of something else.
pub(crate) fn boundary_of(content_type: &str) -> Option<Result<String, Malformed>> {
    let is_form = |kind: &str| kind == "multipart/form-data";
    match split_parameters(content_type) {
        Ok((kind, parameters)) if is_form(&kind) => {
            let boundary = parameters.into_iter().find(|(name, value)| name == "boundary" && !value.is_empty());
            Some(
                boundary
                    .map(|(_, value)| value)
                    .ok_or(Malformed("The Content-Type names no boundary.")),
            )
        }
        Ok(_) => None,
        Err(malformed) => Some(Err(malformed)),
    }
}

/// A header value `KIND; NAME=VALUE; NAME="VALUE"`: the kind and the names in lower case.
fn split_parameters(text: &str) -> Result<(String, Vec<(String, String)>), Malformed> {
    let (kind, mut rest) = text.split_once(';').unwrap_or((text, ""));
    let mut parameters = Vec::new();
    loop {
        rest = rest.trim_start_matches([' ', '\t', ';']);
        let Some((name, value)) = rest.split_once('=') else { break };
        let (value, behind) = match value.strip_prefix('"') {
            Some(quoted) => unquote(quoted).ok_or(Malformed("A quoted string in a header is not terminated."))?,
            None => {
                let (value, behind) = value.split_once(';').unwrap_or((value, ""));
                (value.trim().to_owned(), behind)
            }
        };
        parameters.push((name.trim().to_ascii_lowercase(), value));
        rest = behind;
    }
    Ok((kind.trim().to_ascii_lowercase(), parameters))
}

/// Reads up to the closing quote, and returns the rest. A backslash is literal unless a quote or backslash follows, because some browsers
/// send full Windows paths.
fn unquote(text: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut characters = text.char_indices().peekable();
    while let Some((place, character)) = characters.next() {
        match (character, characters.peek()) {
            ('"', _) => return Some((value, text.get(place + 1..)?)),
            ('\\', Some((_, escaped @ ('"' | '\\')))) => {
                value.push(*escaped);
                characters.next();
            }
            _ => value.push(character),
        }
    }
    None
}

/// `UTF-8''na%C3%AFve.txt` (RFC 8187), as older Python clients send names beyond ASCII.
fn decode_extended(text: &str) -> Option<String> {
    let (charset, rest) = text.split_once('\'')?;
    let (_language, encoded) = rest.split_once('\'')?;
    let bytes = percent_decode(encoded.as_bytes()).filter(|_| charset.eq_ignore_ascii_case("utf-8"))?;
    String::from_utf8(bytes).ok()
}
