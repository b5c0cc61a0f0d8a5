//! How far a pass over both listings has come (linked-buckets.md, "Imports").
//!
//! Its text is the last key that is done, U+0001, and the other fields in hex. A position of 0.3.0 is only the key.

use crate::link::coordination::context::Link;
use crate::link::coordination::records::PAGE;
use crate::link::record::failure::{Cause, Failure};
use crate::link::record::wire::{decode, encode};
use openlake_checksum::{hex, vec_from_hex};
use openlake_peer::wire_struct;
use openlake_remote::{ListedPage, RemoteBucket, RemoteError};

const SEPARATOR: char = '\u{1}';
/// That of a key. The token of a step has two positions, and must fit into a URL.
const MAX_TEXT_BYTES: usize = 1024;
/// MinIO continues a token from a cached listing, which must be much younger than the tombstones of its keys.
const TOKEN_LIFETIME_MS: u64 = 600_000;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Position {
    /// All local keys up to this one are done, and so are those that the remote has listed until now.
    pub after: String,
    /// Asks for the remote's next page; empty: that page follows `page_after`.
    token: String,
    /// The greatest key of the earlier pages; `None`: it is `after`.
    page_after: Option<String>,
    /// Of the request that began the chain of tokens.
    listed_ms: u64,
    /// The remote may list a key before `after` at any time.
    pub is_unsorted: bool,
}

wire_struct!(Position { token, page_after, listed_ms, is_unsorted; after });

impl Position {
    pub fn parse(text: &str) -> Position {
        let parsed = text.rsplit_once(SEPARATOR);
        let parsed = parsed.and_then(|(after, rest)| Some((after, decode::<Position>(&vec_from_hex(rest)?)?)));
        match parsed {
            Some((after, position)) => Position {
                after: after.to_owned(),
                ..position
            },
            None => Position::after_key(text.to_owned()),
        }
    }
    pub fn after_key(after: String) -> Position {
        Position {
            after,
            ..Position::default()
        }
    }
    pub fn text(&self) -> String {
        let text = format!("{}{SEPARATOR}{}", self.after, hex(&encode(self)));
        if text.len() <= MAX_TEXT_BYTES || self.is_unsorted {
            text
        } else {
            self.after.clone()
        }
    }
    /// The key up to which nothing is left to import.
    pub fn imported_through(&self) -> &str {
        if self.is_unsorted { "" } else { &self.after }
    }
    pub fn page_after(&self) -> &str {
        self.page_after.as_deref().unwrap_or(&self.after)
    }
    /// A later position within the same page of the remote.
    pub fn within_page(&self, key: &str) -> Position {
        Position {
            after: key.max(&self.after).to_owned(),
            page_after: Some(self.page_after().to_owned()),
            ..self.clone()
        }
    }
    /// The position after a truncated page whose greatest key is `last`.
    pub fn after_page(&self, last: &str, token: Option<String>) -> Result<Position, Failure> {
        if token.as_ref().map_or(self.is_unsorted, |token| *token == self.token) {
            let text = "the remote's listing is not sorted, and its continuation tokens do not advance, so keys would be missed";
            return Err(Failure::new(Cause::Denied, text));
        }
        Ok(Position {
            token: token.unwrap_or_default(),
            // A page that was asked for again ends earlier if the remote has gained keys.
            page_after: Some(last.max(self.page_after()).to_owned()).filter(|last| *last < self.after),
            ..self.within_page(last)
        })
    }

    /// Lists the remote's next page. Only a token finds all keys in every order, but a sorted listing can also continue after a key.
    pub async fn list(&mut self, link: &Link, remote: &dyn RemoteBucket, prefix: &str) -> Result<ListedPage, Failure> {
        let now_ms = link.coordinator().wall_ms();
        let is_fresh = now_ms < self.listed_ms.saturating_add(TOKEN_LIFETIME_MS);
        if !self.token.is_empty() && (is_fresh || self.is_unsorted) {
            let list = async || {
                remote
                    .continue_list(prefix, &self.token, PAGE)
                    .await
                    .map_err(RemoteError::of_remote)
            };
            match link.ask(list).await {
                Err(failure) if self.is_unsorted && (is_fresh || failure.is_transient()) => return Err(failure),
                Err(_) => {}
                listed => return listed,
            }
        }
        // The request is not the one that the page began with.
        if !std::mem::take(&mut self.token).is_empty() || self.is_unsorted && !self.page_after().is_empty() {
            self.page_after = None;
        }
        self.listed_ms = now_ms;
        let after = if self.is_unsorted { "" } else { self.page_after() };
        let list = async || remote.list(prefix, after, PAGE).await.map_err(RemoteError::of_remote);
        link.ask(list).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_position_sorts_with_its_key_and_a_key_is_a_position(key in "[a\\x01/ä0]{0,6}", token in "[a\\x01/]{1,6}", next in "[ -~]") {
            let plain = Position::parse(&key);
            prop_assert_eq!(&plain, &Position::after_key(key.clone()));
            let position = plain.after_page(&key, Some(token)).expect("it advances").within_page(&key);
            prop_assert_eq!(&Position::parse(&position.text()), &position);
            prop_assert!(key < position.text() && position.text() < key + &next);
        }
    }
}
