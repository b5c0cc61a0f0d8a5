//! The names of one folder, in the order of a list. Those of subfolders end with a slash.

use crate::fault::is_absent;
use crate::name::is_shown;
use openlake_io::{Entry, EntryKind};
use std::collections::BTreeSet;
use std::io;
use std::ops::Bound;

/// Names of a folder that are held at once, some 30 MB. A larger folder is read in ranges of a quarter as many.
pub(crate) const NAMES_HELD: usize = 500_000;

/// All names of a folder within a range.
#[derive(Default)]
pub(crate) struct Names {
    sorted: BTreeSet<Box<[u8]>>,
    /// Inclusive.
    start: Vec<u8>,
    /// Exclusive. `None`: no name follows.
    end: Option<Box<[u8]>>,
}

/// What [`Names::first_from`] finds.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Name(Vec<u8>),
    End,
    /// The range that starts here has to be read.
    Unread(Vec<u8>),
}

impl Names {
    /// All names, unless there are more than `most`.
    pub(crate) fn read_few(folder: &Entry, most: usize) -> io::Result<Option<Names>> {
        let mut names = Vec::new();
        let has_more = folder.any_name(|name, kind| {
            names.extend(listed_name(folder, name, kind));
            names.len() > most
        })?;
        Ok((!has_more).then(|| Names {
            sorted: names.into_iter().collect(),
            ..Names::default()
        }))
    }
    /// All names if there are at most `most`, else a range that starts at `wanted`.
    pub(crate) fn read(folder: &Entry, wanted: &[u8], most: usize) -> io::Result<Names> {
        let (mut range, mut names, mut is_complete) = (Names::default(), Vec::new(), true);
        folder.each_name(|name, kind| {
            names.extend(listed_name(folder, name, kind).filter(|name| range.covers(name)));
            if names.len() > most {
                is_complete = false;
                range.narrow(&mut names, wanted, most.div_ceil(4));
            }
        })?;
        if !is_complete {
            range.narrow(&mut names, wanted, most.div_ceil(4));
        }
        range.sorted = names.into_iter().collect();
        Ok(range)
    }
    fn narrow(&mut self, names: &mut Vec<Box<[u8]>>, wanted: &[u8], most: usize) {
        self.start = wanted.to_vec();
        names.retain(|name| **name >= *wanted);
        if names.len() > most {
            self.end = Some(names.select_nth_unstable(most).1.clone());
            names.truncate(most);
        }
    }
    /// A copy of up to `most` names starting at `from`, which must be within the range.
    pub(crate) fn part(&self, from: &[u8], most: usize) -> Names {
        let mut names = self.sorted.range::<[u8], _>((Bound::Included(from), Bound::Unbounded)).cloned();
        Names {
            sorted: names.by_ref().take(most).collect(),
            start: from.to_vec(),
            end: names.next().or_else(|| self.end.clone()),
        }
    }
    /// Whether a name is within the range.
    pub(crate) fn covers(&self, name: &[u8]) -> bool {
        *name >= *self.start && self.end.as_deref().is_none_or(|end| name < end)
    }
    /// The first name that is not below `from`.
    pub(crate) fn first_from(&self, from: &[u8]) -> Next {
        if !self.covers(from) {
            return Next::Unread(from.to_vec());
        }
        let first = self.sorted.range::<[u8], _>((Bound::Included(from), Bound::Unbounded)).next();
        match (first, &self.end) {
            (Some(name), _) => Next::Name(name.to_vec()),
            (None, Some(end)) => Next::Unread(end.to_vec()),
            (None, None) => Next::End,
        }
    }
    pub(crate) fn insert(&mut self, name: &[u8]) {
        if self.covers(name) {
            self.sorted.insert(name.into());
        }
    }
    pub(crate) fn remove(&mut self, name: &[u8]) {
        self.sorted.remove(name);
    }
    pub(crate) fn count(&self) -> usize {
        self.sorted.len()
    }
}

/// A name as lists have it; `None` if it is neither a file nor a folder, or hidden.
pub(crate) fn listed_name(folder: &Entry, name: &[u8], kind: Option<EntryKind>) -> Option<Box<[u8]>> {
    if !is_shown(name) {
        return None;
    }
    let examine = || match folder.status_of(name) {
        Ok(status) => Some(status.kind),
        // A list reports the error when it describes the file.
        Err(error) => (!is_absent(&error)).then_some(EntryKind::File),
    };
    match kind.or_else(examine)? {
        EntryKind::File => Some(name.into()),
        EntryKind::Folder => Some([name, b"/"].concat().into()),
        EntryKind::Other => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_of_any_size_yield_all_names_in_order() {
        let sources = Entry::folder_at(&std::path::absolute("src").expect("a path")).expect("a folder");
        let all = Names::read_few(&sources, 1000).expect("read").expect("few").sorted;
        for most in 1..=all.len() {
            let (mut names, mut from, mut found) = (Names::read(&sources, b"", most).expect("read"), Vec::new(), Vec::new());
            loop {
                match names.first_from(&from) {
                    Next::Name(name) => {
                        from = [&name[..], b"\0"].concat();
                        found.push(name.into_boxed_slice());
                    }
                    Next::Unread(start) => (names, from) = (Names::read(&sources, &start, most).expect("read").part(&start, 2), start),
                    Next::End => break,
                }
                assert!(names.count() <= most);
            }
            assert_eq!(found, Vec::from_iter(all.iter().cloned()));
        }
    }
}
