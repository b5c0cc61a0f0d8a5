//! Compares two listings of the archive. A PUT with an unknown outcome may take effect between them, and nothing else may change.

use bytes::Bytes;

/// A PUT with an unknown outcome.
#[derive(Clone)]
pub(super) struct InDoubt {
    pub key: Bytes,
    pub size: u64,
}

impl InDoubt {
    fn is_listed_in(&self, line: &str) -> bool {
        line.contains(&format!("key: {:?}, size: {},", self.key, self.size))
    }
}

/// Whether `now` is `before` with at most one further version for each PUT.
pub(super) fn explain_changes(puts: &[InDoubt], before: &str, now: &str) -> bool {
    let mut lines: Vec<&str> = now.lines().collect();
    let mut changed_keys = Vec::new();
    for put in puts {
        let was_listed = before.lines().any(|line| put.is_listed_in(line));
        if !was_listed && let Some(index) = lines.iter().position(|line| put.is_listed_in(line)) {
            lines.remove(index);
            changed_keys.push(format!("key: {:?},", put.key));
        }
    }
    // The late version may have become the current one.
    let comparable = |line: &str| match changed_keys.iter().any(|key| line.contains(key)) {
        true => line.replace("is_newest: true", "is_newest: false"),
        false => line.to_owned(),
    };
    lines.into_iter().map(comparable).eq(before.lines().map(comparable))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of keys and sizes, with each key's newest version first.
    fn listing(versions: &[(&str, u64)]) -> String {
        let line = |(index, (key, size)): (usize, &(&str, u64))| {
            let is_newest = index == 0 || versions[index - 1].0 != *key;
            format!("key: b\"{key}\", size: {size}, is_newest: {is_newest}")
        };
        versions.iter().enumerate().map(line).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn only_the_version_of_a_put_in_doubt_may_appear() {
        let puts = [("a", 7), ("c", 8)].map(|(key, size)| InDoubt { key: key.into(), size });
        let before = listing(&[("a", 1), ("b", 2)]);
        let is_explained = |versions: &[(&str, u64)]| explain_changes(&puts, &before, &listing(versions));
        assert!(is_explained(&[("a", 1), ("b", 2)]));
        assert!(is_explained(&[("a", 7), ("a", 1), ("b", 2)]));
        assert!(is_explained(&[("a", 1), ("b", 2), ("c", 8)]));

        assert!(!is_explained(&[("a", 7), ("b", 2)]), "a version is lost");
        assert!(!is_explained(&[("a", 7), ("a", 7), ("a", 1), ("b", 2)]), "it took effect twice");
        assert!(!is_explained(&[("a", 9), ("a", 1), ("b", 2)]), "another size");
        assert!(!is_explained(&[("a", 1), ("b", 7), ("b", 2)]), "another key");
    }
}
