//! The availability invariant: with floor(m/2) drives down, whatever version a reader finds can be decoded.

use crate::config::Config;
use crate::state::{Answer, State};

impl Config {
    /// Not checked in explorations that replace a drive.
    pub fn is_decodable(&self, state: &State) -> bool {
        if self.blanks > 0 {
            return true;
        }
        let up = self.write_quorum.max(self.drives - (self.drives - self.data) / 2);
        (0_u32..1 << self.drives).filter(|set| set.count_ones() as usize == up).all(|set| {
            let there = (0..self.drives)
                .filter(|drive| set >> drive & 1 == 1)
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
