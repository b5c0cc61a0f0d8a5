//! Adoption of a blank drive (protocol.md, "Blank drives").
//!
//! Its minimum ballot and backfill ballot are durable before it gets its generation, and without a generation it answers nothing. A crash
//! in between leaves a blank drive, which is adopted again.

use crate::format::{Identity, Superblock};
use crate::ownership::Ownership;
use crate::protocol::{Answer, Ballot};

impl Ownership {
    /// Begins to serve as `generation`: nothing at or below `min_ballot` is accepted, and what is missing there is unknown.
    pub async fn adopt(&self, min_ballot: Ballot, generation: u32) -> Result<(), Answer> {
        if !self.is_blank() || generation == 0 {
            let now = self.generation.get();
            let text = format!("a drive of generation {now} cannot be adopted as generation {generation}");
            return Err(Answer::Failed(text));
        }
        self.acceptor.begin_backfilling(min_ballot).await?;
        self.write_generation(generation).await.map_err(Answer::Failed)?;
        self.generation.set(generation);
        Ok(())
    }
    async fn write_generation(&self, generation: u32) -> Result<(), String> {
        let location = self.io.location();
        let found = location.superblock().await?.superblock;
        let written = Superblock {
            sequence: found.sequence + 1,
            identity: Identity {
                generation,
                ..found.identity.clone()
            },
            ..found
        };
        let result = location.write_superblock(&written).await;
        result.map_err(|error| {
            self.io.note_failed_flush();
            format!("the superblock cannot be written: {error}")
        })
    }
}
