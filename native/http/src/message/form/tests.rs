//! Forms come back as they were sent, however they are cut and whatever their files look like.

use super::*;
use proptest::prelude::*;

/// A field and its content.
type Field = (Part, Vec<u8>);

fn field(name: &str, filename: Option<&str>, content: &[u8]) -> Field {
    let part = Part {
        name: name.to_owned(),
        filename: filename.map(str::to_owned),
    };
    (part, content.to_vec())
}

/// Decodes a body that comes in pieces of these lengths, over and over; `None`: it has no end.
fn decode(boundary: &str, body: &[u8], pieces: &[usize]) -> Result<Option<Vec<Field>>, Malformed> {
    let mut decoder = FormDecoder::new(boundary);
    let (mut body, mut pieces) = (body, pieces.iter().cycle());
    let mut fields: Vec<Field> = Vec::new();
    let mut ends_now = false;
    loop {
        let event = decoder.next()?;
        let (_, content) = match &event {
            Event::Part(part) => {
                fields.push((part.clone(), Vec::new()));
                continue;
            }
            Event::End => return Ok(Some(fields)),
            _ => fields
                .last_mut()
                .map_or((None, None), |(part, content)| (Some(part), Some(content))),
        };
        match event {
            Event::Data(bytes) => {
                assert!(!bytes.is_empty() && !ends_now, "the last byte comes with the end");
                content.expect("a part began").extend_from_slice(&bytes);
                ends_now = matches!(decoder.state, State::PartEnd { .. });
            }
            Event::PartEnd => {
                assert!(
                    ends_now || content.is_some_and(|content| content.is_empty()),
                    "an end without the last byte"
                );
                ends_now = false;
            }
            _ if body.is_empty() => return Ok(None),
            _ => {
                let length = pieces.next().map_or(1, |length| *length).clamp(1, body.len());
                let (piece, rest) = body.split_at(length);
                decoder.push(Bytes::copy_from_slice(piece));
                body = rest;
            }
        }
    }
}

fn encode(boundary: &str, fields: &[Field]) -> Vec<u8> {
    let mut body = Vec::new();
    for (Part { name, filename }, content) in fields {
        let filename = filename.as_ref().map_or(String::new(), |name| format!("; filename=\"{name}\""));
        body.extend_from_slice(format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"{filename}\r\n\r\n").as_bytes());
        body.extend_from_slice(content);
        body.extend_from_slice(b"\r\n");
    }
    body.extend_from_slice(format!("--{boundary}--\r\n").as_bytes());
    body
}

/// Whether a content holds a line that ends it, by the grammar of RFC 2046.
fn holds_delimiter(boundary: &str, content: &[u8]) -> bool {
    let text: String = content.iter().map(|byte| char::from(*byte)).collect::<String>() + "\r\n";
    let (lines, delimiter) = (format!("\r\n{text}"), format!("\r\n--{boundary}"));
    let mut behind = lines.split(&delimiter).skip(1);
    behind.any(|rest| rest.starts_with("--") || rest.trim_start_matches([' ', '\t']).starts_with("\r\n") || rest.trim().is_empty())
}

#[test]
fn forms_of_browsers_and_curl_are_read() {
    let fields = [
        field("key", None, b"a b"),
        field("empty", None, b""),
        field("file", Some("C:\\dir\\b.txt"), b"1\r\n2\r\n"),
        field("submit", None, b"Upload"),
    ];
    let body = encode("x-1", &fields);
    assert_eq!(decode("x-1", &body, &[1000]), Ok(Some(fields.to_vec())));
    let body = b"ignored\r\n--x \t\r\ncontent-disposition:form-data;NAME=key\r\nX: y\r\n\r\nv\r\n--x--tail";
    assert_eq!(decode("x", body, &[1000]), Ok(Some(vec![field("key", None, b"v")])));
    for (disposition, filename) in [
        ("filename=\"a \\\"b\\\" ; c\"", "a \"b\" ; c"),
        ("filename=plain.txt", "plain.txt"),
        ("filename=\"x\"; filename*=UTF-8''na%C3%AFve%20.txt", "na\u{ef}ve .txt"),
    ] {
        let body = format!("--x\r\nContent-Disposition: form-data; name=\"file\"; {disposition}\r\n\r\n\r\n--x--");
        assert_eq!(
            decode("x", body.as_bytes(), &[7]),
            Ok(Some(vec![field("file", Some(filename), b"")])),
            "{disposition}"
        );
    }
}

#[test]
fn a_malformed_form_is_reported() {
    assert_eq!(
        decode("x", b"--x\r\nContent-Disposition: form-data; name=a\r\n\r\nb\r\n--x", &[5]),
        Ok(None)
    );
    assert_eq!(decode("x", b"", &[5]), Ok(None));
    for header in [
        "Content-Type: text/plain",
        "Content-Disposition: form-data",
        "Content-Disposition: file; name=\"file\"",
        "Content-Disposition: form-data; name=\"a",
    ] {
        let body = format!("--x\r\n{header}\r\n\r\nb\r\n--x--");
        assert!(decode("x", body.as_bytes(), &[5]).is_err(), "{header}");
    }
    for (content_type, boundary) in [
        (
            "multipart/form-data; boundary=----WebKitFormBoundaryAbc",
            Some(Ok("----WebKitFormBoundaryAbc")),
        ),
        ("Multipart/Form-Data;charset=utf-8;Boundary=\"a b:c\"", Some(Ok("a b:c"))),
        ("multipart/form-data", Some(Err(()))),
        ("multipart/form-data; boundary=", Some(Err(()))),
        ("multipart/mixed; boundary=a", None),
        ("", None),
    ] {
        let found = boundary_of(content_type).map(|boundary| boundary.map_err(|_| ()));
        assert_eq!(found, boundary.map(|boundary| boundary.map(str::to_owned)), "{content_type}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    /// Contents that look like delimiters come back as they were, however the body is cut.
    #[test]
    fn contents_come_back_whatever_they_look_like(
        boundary in "[a-]{1,3}",
        contents in proptest::collection::vec(proptest::collection::vec(0usize..9, 0..12), 1..4),
        pieces in proptest::collection::vec(1usize..40, 1..6),
    ) {
        let fragments = ["\r\n--", &boundary, "\r", "\n", "-", "a", " ", "\r\n", "\r\n\r\n"];
        let contents = contents.iter().map(|content| content.iter().map(|index| fragments[*index]).collect::<String>());
        let fields: Vec<Field> = contents.map(|content| field("name", Some("f"), content.as_bytes())).collect();
        prop_assume!(fields.iter().all(|(_, content)| !holds_delimiter(&boundary, content)));
        let body = encode(&boundary, &fields);
        prop_assert_eq!(decode(&boundary, &body, &pieces), Ok(Some(fields)));
    }

    /// Any bytes give the same result in one piece as in many.
    #[test]
    fn the_cuts_between_pieces_mean_nothing(
        body in proptest::collection::vec(0usize..10, 0..40),
        pieces in proptest::collection::vec(1usize..9, 1..6),
    ) {
        let header = "Content-Disposition: form-data; name=a\r\n\r\n";
        let fragments = ["\r\n--a", "--a", "\r\n", "\r", "-", "--", "a", " ", header, "\r\n--a\r\n"];
        let body: String = body.iter().map(|index| fragments[*index]).collect();
        prop_assert_eq!(decode("a", body.as_bytes(), &pieces), decode("a", body.as_bytes(), &[body.len()]));
    }
}
