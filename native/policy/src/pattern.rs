//! IAM patterns with wildcards and policy variables.

use crate::glob::Glob;
use crate::prefix_key::PrefixFilter;
use crate::request::ConditionContext;

/// A piece of a pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Piece {
    Character(char),
    /// `?`
    OneCharacter,
    /// `*`
    AnyText,
    /// `${key}` or `${key, 'default'}`: the value of a condition key, in which wildcards mean themselves.
    Variable {
        key: String,
        default: Option<String>,
    },
}

impl Piece {
    fn character(&self) -> Option<char> {
        match self {
            Piece::Character(character) => Some(*character),
            _ => None,
        }
    }
}

/// The values of a pattern's variables together. Twice the longest key; it keeps a long header from multiplying the size of a policy.
const MAX_SUBSTITUTED_CHARACTERS: usize = 2048;

/// A text to compare with. Most patterns end with their first wildcard, and most texts differ before it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pattern {
    /// The literal prefix before the first wildcard or variable.
    beginning: String,
    rest: Vec<Piece>,
    /// `rest`, unless it has variables.
    compiled: Option<Glob>,
}

impl Pattern {
    /// With wildcards and variables.
    pub fn parse(text: &str) -> Pattern {
        Pattern::read(text, true)
    }
    /// Parses a pattern in which `*` and `?` are literal. Variables are still substituted.
    pub fn parse_plain(text: &str) -> Pattern {
        Pattern::read(text, false)
    }

    fn read(text: &str, has_wildcards: bool) -> Pattern {
        let (mut pieces, mut rest) = (Vec::new(), text);
        while let Some(character) = rest.chars().next() {
            if let Some((variable, behind)) = rest.strip_prefix("${").and_then(|inner| inner.split_once('}')) {
                pieces.push(read_variable(variable));
                rest = behind;
                continue;
            }
            pieces.push(match character {
                '*' if has_wildcards => Piece::AnyText,
                '?' if has_wildcards => Piece::OneCharacter,
                other => Piece::Character(other),
            });
            rest = rest.get(character.len_utf8()..).unwrap_or_default();
        }
        let has_variables = pieces.iter().any(|piece| matches!(piece, Piece::Variable { .. }));
        let is_special = |piece: &Piece| !matches!(piece, Piece::Character(_));
        let rest = pieces.split_off(pieces.iter().position(is_special).unwrap_or(pieces.len()));
        Pattern {
            beginning: pieces.iter().filter_map(Piece::character).collect(),
            compiled: (!has_variables).then(|| compile(rest.iter().cloned())),
            rest,
        }
    }

    /// The filter that all matching texts pass.
    pub fn filter(&self) -> PrefixFilter {
        PrefixFilter::of_prefix(&self.beginning)
    }
    /// Whether the pattern matches the whole text.
    pub fn matches(&self, text: &str, context: &dyn ConditionContext) -> bool {
        let Some(text) = text.strip_prefix(self.beginning.as_str()) else {
            return false;
        };
        match (&self.rest[..], &self.compiled) {
            ([], _) => text.is_empty(),
            ([Piece::AnyText], _) => true,
            (_, Some(glob)) => glob.matches(text),
            (_, None) => self
                .with_values(context, text.len())
                .is_some_and(|rest| compile(rest).matches(text)),
        }
    }
    /// Matches case-insensitively. The pattern must have no wildcards.
    pub fn matches_ignoring_case(&self, text: &str, context: &dyn ConditionContext) -> bool {
        self.with_values(context, text.len()).is_some_and(|rest| {
            let wanted = self.beginning.chars().chain(rest.iter().filter_map(Piece::character));
            wanted.flat_map(char::to_lowercase).eq(text.chars().flat_map(char::to_lowercase))
        })
    }

    /// `rest` with the values of its variables. `None`: it cannot match, as a variable has no value or the values are too long.
    fn with_values(&self, context: &dyn ConditionContext, text_bytes: usize) -> Option<Vec<Piece>> {
        let mut pieces = Vec::with_capacity(self.rest.len());
        let mut room = text_bytes.min(MAX_SUBSTITUTED_CHARACTERS);
        for piece in &self.rest {
            let Piece::Variable { key, default } = piece else {
                pieces.push(piece.clone());
                continue;
            };
            let mut values = context.values(key);
            // A multivalued key cannot be a variable.
            let value = if values.len() == 1 { values.pop() } else { default.clone() }?;
            room = room.checked_sub(value.chars().count())?;
            pieces.extend(value.chars().map(Piece::Character));
        }
        Some(pieces)
    }
}

/// The pieces have no variables.
fn compile(pieces: impl IntoIterator<Item = Piece>) -> Glob {
    let mut glob = Glob::default();
    for piece in pieces {
        match piece {
            Piece::Character(character) => glob.push(character),
            Piece::OneCharacter => glob.push_any_character(),
            Piece::AnyText => glob.push_any_text(),
            Piece::Variable { .. } => {}
        }
    }
    glob
}

/// Parses the text between `${` and `}`. `${*}`, `${?}` and `${$}` are literal characters.
fn read_variable(text: &str) -> Piece {
    if let ("*" | "?" | "$", Some(character)) = (text, text.chars().next()) {
        return Piece::Character(character);
    }
    let (key, default) = match text.split_once(',') {
        Some((key, default)) => (key, Some(default.trim().trim_matches('\'').to_owned())),
        None => (text, None),
    };
    Piece::Variable {
        key: fold_key(key.trim()),
        default,
    }
}

/// Normalizes a condition key for lookup in [`ConditionContext`]. The tag key after a slash is case-sensitive.
pub(crate) fn fold_key(key: &str) -> String {
    match key.split_once('/') {
        Some((name, tag)) => format!("{}/{tag}", name.to_ascii_lowercase()),
        None => key.to_ascii_lowercase(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::prefix_key::PrefixKey;
    use proptest::collection::vec;
    use proptest::prelude::*;

    struct Alice;

    impl ConditionContext for Alice {
        fn values(&self, key: &str) -> Vec<String> {
            match key {
                "aws:username" => vec!["al*ce".to_owned()],
                "s3:requestobjecttagkeys" => vec!["a".to_owned(), "b".to_owned()],
                _ => Vec::new(),
            }
        }
    }

    #[test]
    fn wildcards_and_variables() {
        for (pattern, text, expected) in [
            ("", "", true),
            ("*", "", true),
            ("*", "a/b/c", true),
            ("a*c", "abbc", true),
            ("a*c", "abcb", false),
            ("*a*b", "xaxbxab", true),
            ("a?c", "aöc", true),
            ("a?c", "ac", false),
            ("?", "", false),
            ("home/${aws:username}/*", "home/al*ce/x", true),
            ("home/${AWS:UserName}/*", "home/alice/x", false),
            ("home/${aws:userid}/*", "home//x", false),
            ("home/${aws:userid, 'guest'}/*", "home/guest/x", true),
            ("${s3:RequestObjectTagKeys}", "a", false),
            ("a${*}b", "a*b", true),
            ("a${*}b", "axb", false),
            ("${$}{x}", "${x}", true),
            ("${unclosed", "${unclosed", true),
        ] {
            assert_eq!(Pattern::parse(pattern).matches(text, &Alice), expected, "{pattern} {text}");
        }
        assert!(Pattern::parse_plain("a*").matches("a*", &Alice));
        assert!(!Pattern::parse_plain("a*").matches("ab", &Alice));
        assert!(Pattern::parse_plain("GRÖSSE").matches_ignoring_case("größe".replace('ß', "ss").as_str(), &Alice));
    }

    /// The textbook dynamic program: `reached[n]` is true if the pattern so far matches the first n characters.
    fn matches_slowly(pattern: &str, text: &str) -> bool {
        let text: Vec<char> = text.chars().collect();
        let mut reached: Vec<bool> = (0..=text.len()).map(|length| length == 0).collect();
        for wanted in pattern.chars() {
            let next = |length: usize| match wanted {
                '*' => reached[..=length].contains(&true),
                _ => length > 0 && reached[length - 1] && (wanted == '?' || wanted == text[length - 1]),
            };
            reached = (0..=text.len()).map(next).collect();
        }
        reached[text.len()]
    }

    /// A backtracking matcher takes 10^10 steps for each of these, which is minutes.
    #[test]
    fn near_misses_do_not_take_quadratic_time() {
        let (run, text) = ("a".repeat(10_000), "a".repeat(1_000_000));
        for pattern in [format!("*{run}b"), format!("*{run}b*"), format!("*{run}b*${{aws:username}}")] {
            assert!(!Pattern::parse(&pattern).matches(&text, &Alice));
        }
    }

    proptest! {
        #[test]
        fn short_patterns_match_as_defined(pattern in "[aö*?]{0,8}", text in "[aö]{0,10}") {
            prop_assert_eq!(Pattern::parse(&pattern).matches(&text, &Alice), matches_slowly(&pattern, &text));
        }
        #[test]
        fn segments_longer_than_a_word_match_as_defined(pattern in "[*][a?]{60,135}b[a?]{0,3}[*]b?", text in "a{50,150}b?a{0,4}b?") {
            prop_assert_eq!(Pattern::parse(&pattern).matches(&text, &Alice), matches_slowly(&pattern, &text));
        }
        #[test]
        fn no_text_is_missed_for_its_outline(
            patterns in vec("(arn:aws:s3:::)?(abbabbab){0,3}[ab]?[*]?[ab]?", 1..4),
            text in "(arn:aws:s3:::)?(abbabbab){0,3}[ab]{0,2}",
        ) {
            let patterns: Vec<Pattern> = patterns.iter().map(|pattern| Pattern::parse(pattern)).collect();
            let filter = patterns.iter().map(Pattern::filter).reduce(PrefixFilter::or).expect("one pattern");
            let described = patterns.iter().any(|pattern| pattern.matches(&text, &Alice));
            prop_assert!(!described || filter.may_match(PrefixKey::of(&text)));
        }
    }
}
