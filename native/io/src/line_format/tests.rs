//! The line format, as the control plane writes it.

use super::*;

#[test]
fn a_line_is_split_at_its_first_space() {
    let text = "rule\nprefix a b\nprefix c\nid \n";
    assert_eq!(
        lines(text).collect::<Vec<_>>(),
        [("rule", ""), ("prefix", "a b"), ("prefix", "c"), ("id", "")]
    );
    assert_eq!((get(text, "prefix"), get(text, "pre")), (Some("a b"), None));
}

#[test]
fn a_value_is_decoded_once() {
    assert_eq!(unescape("a%0D%0Ab%20%C2%85ü%250A"), "a\r\nb \u{85}ü%0A");
    for malformed in ["100%", "%0", "%zz", "%FF", "%ü"] {
        assert_eq!((try_unescape(malformed), unescape(malformed).as_str()), (None, malformed));
    }
}
