//! Whose work something is, and whether users compete.

use openlake_io::Instant;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

/// A user counts as active for this long after its last request.
const ACTIVE_FOR: Duration = Duration::from_secs(2);

/// The identity behind a request's key. It is valid only within one process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct User(u64);

impl User {
    /// The node's own work, and work whose user is unknown.
    pub const NODE: User = User(0);
    pub const ROOT: User = User(2);
    pub const ANONYMOUS: User = User(4);

    /// The user or role with this unique ID. Its number is odd, unlike those above.
    pub fn named(id: &str) -> User {
        let mut hasher = DefaultHasher::new();
        id.hash(&mut hasher);
        User(hasher.finish() | 1)
    }
}

/// Tells whether more than one user has been active recently.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Contention {
    last: Option<(User, Instant)>,
    until: Instant,
}

impl Contention {
    /// Notes a request, and returns whether users compete now.
    pub fn note(&mut self, user: User, now: Instant) -> bool {
        if let Some((other, at)) = self.last.replace((user, now))
            && other != user
        {
            self.until = at.after(ACTIVE_FOR);
        }
        now < self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_compete_only_while_both_are_active() {
        let (alice, bob) = (User::named("user alice"), User::named("user bob"));
        let requests = [
            (alice, 10),
            (alice, 11),
            (bob, 12),
            (alice, 12),
            (alice, 13),
            (alice, 14),
            (bob, 20),
        ];
        let mut contention = Contention::default();
        let competing = requests.map(|(user, second)| contention.note(user, Instant(second * 1_000_000_000)));
        assert_eq!(competing, [false, false, true, true, true, false, false]);
    }
}
