//! Divides the memory for spans equally among the users who read, and a user's part among its readers.

use crate::user::User;
use std::collections::BTreeMap;

/// The readers of one core, and the memory of their spans.
#[derive(Default)]
pub(super) struct Readers {
    by_user: BTreeMap<User, OfUser>,
    span_bytes: usize,
}

#[derive(Clone, Copy, Default, PartialEq)]
struct OfUser {
    readers: usize,
    span_bytes: usize,
}

impl Readers {
    pub fn span_bytes(&self) -> usize {
        self.span_bytes
    }
    pub fn add_reader(&mut self, user: User) {
        self.change(user, |own| own.readers += 1);
    }
    pub fn remove_reader(&mut self, user: User) {
        self.change(user, |own| own.readers -= 1);
    }
    pub fn add_span(&mut self, user: User, bytes: usize) {
        self.span_bytes += bytes;
        self.change(user, |own| own.span_bytes += bytes);
    }
    pub fn remove_span(&mut self, user: User, bytes: usize) {
        self.span_bytes -= bytes;
        self.change(user, |own| own.span_bytes -= bytes);
    }
    /// Whether others read too, and a further span would take a user beyond its share. `room`: what spans can still get.
    pub fn exceeds_share(&self, user: User, bytes: usize, room: usize) -> bool {
        let held = self.of(user).span_bytes;
        self.by_user.len() > 1 && held > 0 && held + bytes > self.share_of_user(room)
    }
    fn share_of_user(&self, room: usize) -> usize {
        (self.span_bytes + room) / self.by_user.len().max(1)
    }
    /// What the other users hold is not lent, but the rest of their shares is.
    pub fn share_of_reader(&self, user: User, room: usize) -> usize {
        let own = self.of(user);
        self.share_of_user(room).max(own.span_bytes + room) / own.readers.max(1)
    }
    fn of(&self, user: User) -> OfUser {
        self.by_user.get(&user).copied().unwrap_or_default()
    }
    fn change(&mut self, user: User, change: impl FnOnce(&mut OfUser)) {
        let own = self.by_user.entry(user).or_default();
        change(own);
        if *own == OfUser::default() {
            self.by_user.remove(&user);
        }
    }
}
