//! Keeps the cursors of all erasure sets consistent while families move between them (rebalancing.md, "Listings and background walks").
//!
//! A source's page omits the families that have left. The targets' pages may be older than that handoff, so they are requested again.

use crate::admission::destinations_of_listing;
use crate::error::StoreError;
use crate::list::set_cursor::{SetCursor, after};
use crate::set::bucket_view::BucketView;
use crate::set::coordinator::Coordinator;
use crate::set::destination::Destination;
use crate::set::routing::Routing;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::Cursors;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_peer::ClusterLayout;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// One cursor for each destination of a listing.
pub(super) struct Merge {
    pub cursors: Vec<SetCursor>,
    layout: Arc<ClusterLayout>,
    routing: Routing,
    /// The handoff cursors that each set has reported last.
    reported: BTreeMap<u32, Cursors>,
    /// The listing is complete below this name.
    from: Bytes,
    /// It is complete for that name too.
    is_taken: bool,
    /// Rows that were skipped because another set had their common prefix too.
    pub repeated_rows: usize,
}

impl Merge {
    /// `open` creates the cursor of a destination, starting at `from`.
    pub async fn new(
        coordinator: &Rc<Coordinator>,
        bucket: BucketView,
        from: &Bytes,
        open: impl Fn(Destination) -> Result<SetCursor, StoreError>,
    ) -> Result<Merge, StoreError> {
        let layout = coordinator.slots.layout();
        let destinations = destinations_of_listing(coordinator, &layout, bucket.terms()).await?;
        let routing = coordinator.routing.borrow().within(&layout);
        let mut cursors = Vec::with_capacity(destinations.len());
        for destination in destinations {
            cursors.push(open(destination)?.of_home(&routing));
        }
        Ok(Merge {
            cursors,
            layout,
            routing,
            reported: BTreeMap::new(),
            from: from.clone(),
            is_taken: false,
            repeated_rows: 0,
        })
    }

    /// Records that a row was taken, and drops it from the other cursors: two sets return a family that moved between their pages.
    pub fn note_taken(&mut self, name: &Bytes) {
        (self.from, self.is_taken) = (name.clone(), true);
        if !self.layout.placements.moves.is_empty() {
            for cursor in self.cursors.iter_mut().filter(|cursor| cursor.peek() == Some(name)) {
                cursor.pop();
            }
        }
    }

    /// Moves all cursors to a name. `None`: to the end.
    pub fn skip_to(&mut self, from: Option<Bytes>) {
        for cursor in &mut self.cursors {
            self.repeated_rows += usize::from(cursor.peek().zip(from.as_ref()).is_some_and(|(name, from)| name < from));
            cursor.skip_to(from.as_ref());
        }
        if let Some(from) = from {
            (self.from, self.is_taken) = (from, false);
        }
    }

    /// Reads until no cursor is hungry. The arguments are those of [`SetCursor::fill_or_rest`].
    pub async fn fill(&mut self, limit: usize, most: usize) -> Result<(), StoreError> {
        while self.cursors.iter().any(SetCursor::is_hungry) {
            // Sets with the same common prefixes run out one soon after the other, so they all read in this round.
            let is_shared = self.repeated_rows > 0;
            let reading = self.cursors.iter_mut().filter(|cursor| is_shared || cursor.is_hungry());
            let results = join_all(reading.map(async |cursor| match cursor.is_hungry() {
                true => cursor.fill_or_rest(limit, most).await,
                false => cursor.read_ahead(limit).await,
            }))
            .await;
            results.into_iter().collect::<Result<(), StoreError>>()?;
            self.follow_handoffs();
        }
        Ok(())
    }

    /// Restarts the sets that may have received families. Sources keep their rows, so the listing advances however often their cursors do.
    fn follow_handoffs(&mut self) {
        let placements = &self.layout.placements;
        let mut first_advanced = placements.moves.len();
        for cursor in &mut self.cursors {
            let Some(cursors) = cursor.take_reported() else { continue };
            if self.routing.learn(cursor.set(), &cursors) {
                first_advanced = first_advanced.min(first_change(self.reported.get(&cursor.set()), &cursors));
            }
            self.reported.insert(cursor.set(), cursors);
        }
        // A family that one move has handed off may already have passed the later ones.
        let advanced = first_advanced..placements.moves.len();
        if advanced.is_empty() || is_on(Mutation::ListKeepsPage) {
            return;
        }
        let from = if self.is_taken { after(&self.from) } else { self.from.clone() };
        for cursor in &mut self.cursors {
            if advanced.clone().any(|index| placements.is_target(index, cursor.set())) {
                cursor.restart(from.clone(), &self.routing);
            }
        }
    }
}

/// The first move whose position may have changed.
fn first_change(before: Option<&Cursors>, now: &Cursors) -> usize {
    let Some(before) = before.filter(|before| before.series == now.series) else {
        return 0;
    };
    let pairs = before.positions.iter().zip(&now.positions);
    pairs.take_while(|(before, now)| before == now).count()
}
