//! Truncates a scan page that does not fit in a frame. The caller continues after the shorter page.

use openlake_drive::{Answer, Covers};

/// The first half of a page's rows, covering up to the last of them. `None` if it is no page of several rows.
pub fn first_half(answer: Answer) -> Option<Answer> {
    match answer {
        Answer::Page { rows, backfilling, .. } if rows.len() > 1 => {
            let (rows, last) = rows.first(rows.len() / 2);
            let covers = Covers::UpTo(last);
            Some(Answer::Page { rows, covers, backfilling })
        }
        Answer::RoutedPage { cursors, page } => {
            let page = Box::new(first_half(*page)?);
            Some(Answer::RoutedPage { cursors, page })
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use openlake_drive::{Cursors, KeyState, ScanRow};

    fn page(names: &[&'static str], covers: Covers) -> Answer {
        let row = |name: &&'static str| ScanRow {
            name: Bytes::from(*name),
            state: KeyState::default(),
        };
        Answer::Page {
            rows: names.iter().map(row).collect(),
            covers,
            backfilling: true,
        }
    }

    #[test]
    fn a_truncated_page_reports_its_end_and_keeps_its_cursors() {
        let (whole, half) = (page(&["a", "b", "c"], Covers::End), page(&["a"], Covers::UpTo(Bytes::from("a"))));
        assert_eq!(first_half(whole.clone()), Some(half.clone()));
        let routed = |page| Answer::RoutedPage {
            cursors: Box::new(Cursors {
                sequence: 7,
                ..Cursors::default()
            }),
            page: Box::new(page),
        };
        assert_eq!(first_half(routed(whole)), Some(routed(half.clone())));
        assert_eq!(first_half(routed(half)), None);
    }
}
