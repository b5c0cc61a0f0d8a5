//! Estimates the work of listings, so that only a few large ones run at once (fair-shares.md, "Control plane").

use openlake_qos::User;
use std::cell::RefCell;
use std::collections::HashMap;

const FULL_PAGE_KEYS: u64 = 1000;
/// A listing without any key costs about as much as this many keys.
const BASE_KEYS: u64 = 32;
/// The length of a key's entry in a reply, roughly.
const ENTRY_BYTES: u64 = 256;
/// Full pages that run at once on a small node. They keep its control plane busy.
const FEWEST_PAGES: u64 = 4;
const MAX_USERS: usize = 4096;

/// The work of the listings that may run at once on a node. With more cores, more of each page is done beside the control plane.
pub(super) fn listing_capacity(cores: usize) -> u64 {
    FEWEST_PAGES.max(cores as u64) * (FULL_PAGE_KEYS + BASE_KEYS)
}

/// The recent size of each user's pages. Most listings allow a full page and get a few keys, so their limit alone says little.
#[derive(Default)]
pub(super) struct PageSizes(RefCell<HashMap<User, u64>>);

impl PageSizes {
    /// The expected work of a listing that allows `max_keys`.
    pub fn weight(&self, user: User, max_keys: u64) -> u64 {
        let recent = self.0.borrow().get(&user).copied().unwrap_or(FULL_PAGE_KEYS);
        BASE_KEYS + recent.min(max_keys)
    }

    /// The estimate rises at once and falls slowly, so that small pages between large ones do not hide them.
    pub fn note_reply(&self, user: User, body_bytes: usize) {
        let mut sizes = self.0.borrow_mut();
        if sizes.len() >= MAX_USERS {
            sizes.clear();
        }
        let keys = (body_bytes as u64 / ENTRY_BYTES).min(FULL_PAGE_KEYS);
        let recent = sizes.entry(user).or_insert(keys);
        *recent = keys.max(*recent * 7 / 8);
    }
}
