//! The availability invariant: with as many drives down as a write quorum has shards to spare, whatever version a reader finds can be decoded.

use crate::config::Config;
use crate::state::{Answer, State};

impl Config {
    /// Not checked in explorations that replace a drive.
    pub fn is_decodable(&self, state: &State) -> bool {
        if self.blanks > 0 {
            return true;
        }
        let outages = state.distinct_subsets(0..self.drives, self.spare).into_iter();
        outages.filter(|down| down.count_ones() as usize == self.spare).all(|down| {
            let there = (0..self.drives)
                .filter(|drive| down >> drive & 1 == 0)
                .map(|drive| state.drives[drive]);
            let answers: Vec<Answer> = there
                .map(|drive| Answer {
                    records: drive.records,
                    marks: drive.marks,
                    backfilling: drive.backfilling,
                    ..Answer::default()
                })
                .collect();
            let found = self.evaluate(state, &answers);
            found.record.is_none_or(|record| found.holders >= self.shards_of(&record))
        })
    }
}
