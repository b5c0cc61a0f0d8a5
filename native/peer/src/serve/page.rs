//! Truncates a scan page that does not fit in a frame. The caller continues after the shorter page.

use openlake_drive::{Answer, Covers, ScanRows};

/// The first half of a page's rows (at least one), covering up to the last of them.
pub fn first_half(rows: &ScanRows, backfilling: bool) -> Answer {
    let (rows, last) = rows.first((rows.len() / 2).max(1));
    let covers = if rows.is_empty() { Covers::End } else { Covers::UpTo(last) };
    Answer::Page { rows, covers, backfilling }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use openlake_drive::{KeyState, ScanRow};

    #[test]
    fn a_truncated_page_reports_its_end() {
        let rows = ["a", "b", "c"].map(|name| ScanRow {
            name: Bytes::from(name),
            state: KeyState::default(),
        });
        let Answer::Page { rows, covers, backfilling } = first_half(&rows.into_iter().collect(), true) else {
            panic!("not a page")
        };
        assert_eq!((rows.len(), covers, backfilling), (1, Covers::UpTo(Bytes::from("a")), true));
    }
}
