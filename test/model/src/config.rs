//! The configuration of an exploration: erasure set, operations and bounds. README.md explains the letters.

use crate::bugs::Bugs;
use crate::record::{BLIND, INITIAL, Record, WriteId};
use crate::state::{DRIVES, Drive, OPERATIONS, Operation, State};

/// What an operation does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Put,
    Delete,
    /// PUT with If-None-Match: *.
    Create,
    /// PUT with If-Match on a writer's value.
    Replace(WriteId),
    Get,
    /// Collection of tombstones.
    Collect,
    Heal,
    /// What a drive does about records that stay unmarked.
    Resolve,
    /// A later request that finishes operation 0, whose coordinator crashed, with the same write id and the ballots it had noted.
    Retry,
}

impl Kind {
    /// Reads a letter.
    pub fn parse(letter: char) -> Option<Kind> {
        Some(match letter {
            'P' => Kind::Put,
            'D' => Kind::Delete,
            'I' => Kind::Create,
            'M' => Kind::Replace(INITIAL),
            'A' => Kind::Replace(1),
            'G' => Kind::Get,
            'C' => Kind::Collect,
            'H' => Kind::Heal,
            'S' => Kind::Resolve,
            'R' => Kind::Retry,
            _ => return None,
        })
    }
    /// Has a condition.
    pub fn is_conditional(self) -> bool {
        matches!(self, Kind::Create | Kind::Replace(_))
    }
    /// Neither seen nor caused by a client.
    pub fn is_upkeep(self) -> bool {
        matches!(self, Kind::Collect | Kind::Heal | Kind::Resolve)
    }
}

/// One exploration.
#[derive(Clone, Debug)]
pub struct Config {
    pub drives: usize,
    pub data: usize,
    pub write_quorum: usize,
    pub read_quorum: usize,
    /// With this many drives down, whatever version a reader finds must be decodable.
    pub spare: usize,
    pub operations: Vec<Kind>,
    /// Clocks at which an operation may begin.
    pub clocks: Vec<u8>,
    /// Prepares per operation.
    pub rounds: u8,
    /// Whether the key holds a version at the start.
    pub starts_with_value: bool,
    pub blanks: u8,
    pub restarts: u8,
    /// Readers may write back at the record's own ballot.
    pub same_ballot: bool,
    pub commit_marks: bool,
    /// GETs read a range, which needs no further holders of a committed version.
    pub reads_ranges: bool,
    /// Operation 0 writes a small object, of which a read quorum has enough shards.
    pub starts_narrow: bool,
    /// Pairs: the second operation begins after the first ended.
    pub order: Vec<(usize, usize)>,
    pub bugs: Bugs,
}

fn default_write_quorum(drives: usize, data: usize) -> usize {
    (drives - (drives - data).div_ceil(2)).max(drives / 2 + 1)
}

impl Config {
    /// A set of `drives` slots with `data` data shards; everything else as small as it gets.
    pub fn new(drives: usize, data: usize, operations: &str) -> Option<Config> {
        let kinds: Option<Vec<Kind>> = operations.chars().map(Kind::parse).collect();
        let kinds = kinds.filter(|kinds| kinds.len() <= OPERATIONS && drives <= DRIVES && (1..drives).contains(&data))?;
        let write_quorum = default_write_quorum(drives, data);
        Some(Config {
            drives,
            data,
            write_quorum,
            read_quorum: drives - write_quorum + 1,
            spare: ((drives - data) / 2).min(drives - write_quorum),
            operations: kinds,
            clocks: vec![1],
            rounds: 1,
            starts_with_value: false,
            blanks: 0,
            restarts: 0,
            same_ballot: true,
            commit_marks: true,
            reads_ranges: false,
            starts_narrow: false,
            order: Vec::new(),
            bugs: Bugs::default(),
        })
    }
    /// Chooses W. `false`: it is not a majority, or cannot be decoded.
    pub fn set_write_quorum(&mut self, quorum: usize) -> bool {
        let is_valid = (self.data.max(self.drives / 2 + 1)..=self.drives).contains(&quorum);
        if is_valid {
            (self.write_quorum, self.read_quorum) = (quorum, self.drives - quorum + 1);
            self.spare = (quorum - self.data).min(self.drives - quorum);
        }
        is_valid
    }
    /// The W by which a plain read evaluates responses.
    pub fn readers_write_quorum(&self) -> usize {
        if self.bugs.default_reader() {
            default_write_quorum(self.drives, self.data)
        } else {
            self.write_quorum
        }
    }
    /// Reads one letter of the command line's flags.
    pub fn flag(&mut self, letter: char) -> bool {
        match letter {
            'i' => self.starts_with_value = true,
            's' => self.commit_marks = false,
            'f' => self.same_ballot = false,
            'v' => self.restarts = 1,
            'b' => self.blanks += 1,
            'q' => self.reads_ranges = true,
            'n' => self.starts_narrow = true,
            _ => return letter == '-',
        }
        true
    }
    /// Plants a bug by name.
    pub fn plant(&mut self, name: &str) -> bool {
        self.write_quorum -= usize::from(name == "w_small");
        if name == "default_reader" {
            self.read_quorum = self.drives - default_write_quorum(self.drives, self.data) + 1;
        }
        self.bugs.plant(name)
    }
    /// The operation that has this write id.
    pub fn writer(&self, write_id: WriteId) -> Option<Kind> {
        self.operations.get(usize::from(write_id).checked_sub(1)?).copied()
    }
    /// Shards that are needed to read what an operation writes.
    pub fn shards_needed(&self, write_id: WriteId) -> usize {
        match self.writer(write_id) {
            Some(Kind::Delete) => 1,
            _ if self.starts_narrow && write_id == self.write_id(0) => self.data.min(self.read_quorum),
            _ => self.data,
        }
    }
    /// Drives that must hold a record before it can be re-proposed.
    pub fn shards_of(&self, record: &Record) -> usize {
        if record.tombstone { 1 } else { self.shards_needed(record.write_id) }
    }
    /// Whether its writer set no condition and wrote in one round.
    pub fn is_unconditional(&self, write_id: WriteId) -> bool {
        matches!(self.writer(write_id), Some(Kind::Put | Kind::Delete))
    }
    /// Write id under which an operation writes.
    pub fn write_id(&self, operation: usize) -> WriteId {
        match self.operations[operation] {
            Kind::Retry => 1,
            _ => operation as WriteId + 1,
        }
    }
    /// The initial state: all drives hold the initial version, if there is one, with its commit mark.
    pub fn first_state(&self) -> State {
        let initial = Record {
            ballot: INITIAL,
            write_id: INITIAL,
            origin: INITIAL,
            base: BLIND,
            tombstone: false,
        };
        let records = Vec::from_iter(self.starts_with_value.then_some(initial));
        let held = records.iter().fold(0, |set, record| set | 1 << record.ballot);
        let mut drives = vec![Drive::default(); self.drives];
        for drive in &mut drives {
            drive.records = held;
            drive.marks = held;
            drive.min_ballot = records.last().map_or(0, |record| record.ballot);
        }
        State {
            drives,
            operations: [Operation::default(); OPERATIONS],
            records,
            committed: 0,
            dropped: 0,
            blanks: self.blanks,
            restarts: self.restarts,
        }
    }
}
