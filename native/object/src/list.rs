//! Listings: pages of keys in byte order.

mod drive_pages;
mod open_keys;
pub(crate) mod page;
pub(crate) mod remains;
pub(crate) mod set_cursor;
