//! A FIFO queue of waiting tasks.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

/// The tickets of the waiting tasks.
#[derive(Default)]
pub(crate) struct Line {
    /// In ascending order, so that a position is found by binary search.
    tickets: RefCell<VecDeque<u64>>,
    next: Cell<u64>,
}

impl Line {
    /// Takes the last position.
    pub(crate) fn join(&self) -> Ticket<'_> {
        let number = self.next.get();
        self.next.set(number + 1);
        self.tickets.borrow_mut().push_back(number);
        Ticket { line: self, number }
    }
}

/// A position in the line, given up when it is dropped.
pub(crate) struct Ticket<'line> {
    line: &'line Line,
    number: u64,
}

impl Ticket<'_> {
    /// How many are in front.
    pub(crate) fn ahead(&self) -> usize {
        self.line.tickets.borrow().partition_point(|number| *number < self.number)
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let position = self.ahead();
        self.line.tickets.borrow_mut().remove(position);
    }
}

#[cfg(test)]
mod tests {
    use super::Line;

    #[test]
    fn who_leaves_lets_all_behind_move_up() {
        let line = Line::default();
        let (first, second, third) = (line.join(), line.join(), line.join());
        assert_eq!((first.ahead(), second.ahead(), third.ahead()), (0, 1, 2));
        drop(second);
        assert_eq!((first.ahead(), third.ahead(), line.join().ahead()), (0, 1, 2));
    }
}
