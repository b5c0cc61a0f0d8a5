//! The Content-Type of files that were not written through S3, by extension, so that browsers display them. Others get S3's default.

/// File types that users view during a training run.
const TYPES: [(&str, &str); 24] = [
    ("avif", "image/avif"),
    ("css", "text/css"),
    ("csv", "text/csv"),
    ("gif", "image/gif"),
    ("gz", "application/gzip"),
    ("htm", "text/html"),
    ("html", "text/html"),
    ("ipynb", "application/json"),
    ("jpeg", "image/jpeg"),
    ("jpg", "image/jpeg"),
    ("js", "text/javascript"),
    ("json", "application/json"),
    ("log", "text/plain"),
    ("md", "text/markdown"),
    ("mp3", "audio/mpeg"),
    ("mp4", "video/mp4"),
    ("pdf", "application/pdf"),
    ("png", "image/png"),
    ("svg", "image/svg+xml"),
    ("txt", "text/plain"),
    ("wav", "audio/wav"),
    ("webp", "image/webp"),
    ("xml", "application/xml"),
    ("zip", "application/zip"),
];

/// `None`: unknown.
pub(crate) fn content_type_of(name: &[u8]) -> Option<&'static str> {
    let (_, end) = std::str::from_utf8(name).ok()?.rsplit_once('.')?;
    let found = TYPES.iter().find(|(known, _)| known.eq_ignore_ascii_case(end));
    found.map(|(_, content_type)| *content_type)
}

#[cfg(test)]
mod tests {
    use super::content_type_of;

    #[test]
    fn the_extension_determines_the_type() {
        assert_eq!(content_type_of(b"loss.PNG"), Some("image/png"));
        assert_eq!(content_type_of("é.tar.gz".as_bytes()), Some("application/gzip"));
        assert_eq!([&b"png"[..], b"a.safetensors", b"a.", b"\xff.png"].map(content_type_of), [None; 4]);
    }
}
