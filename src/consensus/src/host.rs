//! What the engine sees of the log: numbers, asked of the host.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ffi::c_void;

use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Snapshot};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

use crate::abi::{Change, Member, Members, Ops, State};

pub struct Host {
    pub ops: Ops,
    pub cookie: *mut c_void,
    /// Of the entries that `append` named.
    pub last: Cell<u64>,
    /// So many of a run follow them, in the same term (engine/runs.rs).
    pub implied: Cell<u64>,
    /// Those that are not applied.
    pub changes: RefCell<VecDeque<Change>>,
    /// `sendable` said 0.
    pub awaits: Cell<bool>,
    hard: HardState,
    members: ConfState,
}

pub fn members_of(list: &[Member]) -> ConfState {
    let side = |is_learner| {
        list.iter().filter(|m| m.is_learner == is_learner).map(|m| m.replica).collect()
    };
    ConfState { voters: side(false), learners: side(true), ..Default::default() }
}

pub fn list_of(members: &ConfState) -> Vec<Member> {
    let side = |ids: &[u64], is_learner| -> Vec<Member> {
        ids.iter().map(|&replica| Member { replica, is_learner }).collect()
    };
    [side(&members.voters, false), side(&members.learners, true)].concat()
}

impl Host {
    pub fn new(
        ops: Ops,
        cookie: *mut c_void,
        last: u64,
        hard: HardState,
        members: ConfState,
    ) -> Host {
        let (last, changes, awaits) = (Cell::new(last), RefCell::default(), Cell::new(false));
        Host { ops, cookie, last, implied: Cell::new(0), changes, awaits, hard, members }
    }

    pub fn first(&self) -> u64 {
        (self.ops.first)(self.cookie)
    }

    /// Takes the first change that is not applied, if it is not above commit.
    pub fn next_change(&self, commit: u64) -> Option<Change> {
        let mut changes = self.changes.borrow_mut();
        if changes.front()?.index > commit {
            return None;
        }
        changes.pop_front()
    }

    /// Entries [low, high) without their bytes; of the kinds only changes of members matter here.
    fn list(&self, low: u64, high: u64) -> Vec<Entry> {
        let mut list: Vec<Entry> =
            (low..high).map(|index| Entry { index, ..Default::default() }).collect();
        for change in self.changes.borrow().iter().filter(|c| (low..high).contains(&c.index)) {
            list[(change.index - low) as usize].set_entry_type(EntryType::EntryConfChange);
        }
        list
    }

    /// The entries of an append. The host decides how many of its own; a run goes whole.
    fn list_to_send(&self, low: u64, high: u64) -> Result<Vec<Entry>> {
        let last = self.last.get().min(high - 1);
        let to = if low > last { last } else { (self.ops.sendable)(self.cookie, low, last) };
        if to < low && low <= last {
            self.awaits.set(true);
            return Err(Error::Store(StorageError::LogTemporarilyUnavailable));
        }
        if to < last || self.implied.get() == 0 {
            return Ok(self.list(low, high.min(to + 1)));
        }
        // An append needs only its first and last index, and the run ends with entry `high`.
        Ok([low, high].map(|index| Entry { index, ..Default::default() }).into())
    }
}

impl Storage for Host {
    fn initial_state(&self) -> Result<RaftState> {
        Ok(RaftState { hard_state: self.hard.clone(), conf_state: self.members.clone() })
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max: impl Into<Option<u64>>,
        why: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        if low < self.first() {
            return Err(Error::Store(StorageError::Compacted));
        }
        if why.can_async() {
            return self.list_to_send(low, high);
        }
        if max.into().is_some() {
            // Committed, in a Ready: only the last one is looked at, as Engine has the changes. A
            // shorter list than asked for is taken as it is.
            return Ok(self.list(high - 1, high));
        }
        Ok(self.list(low, high)) // whether there are changes that are not applied
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index + 1 < self.first() {
            return Err(Error::Store(StorageError::Compacted));
        }
        if index > self.last_index()? {
            return Err(Error::Store(StorageError::Unavailable));
        }
        Ok((self.ops.term)(self.cookie, index.min(self.last.get())))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.first())
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last.get() + self.implied.get())
    }

    fn snapshot(&self, index: u64, to: u64) -> Result<Snapshot> {
        let mut state = State { index: 0, term: 0, members: Members::NONE };
        let is_there = (self.ops.snapshot)(self.cookie, to, &mut state);
        let members = if is_there { unsafe { state.members.as_slice() } } else { &[] };
        // Who is not among the members of a state passes over it.
        if state.index < index || !members.iter().any(|m| m.replica == to) {
            return Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable));
        }
        Ok(snapshot_of(&state, members))
    }
}

pub fn snapshot_of(state: &State, members: &[Member]) -> Snapshot {
    let mut snapshot = Snapshot::default();
    let facts = snapshot.mut_metadata();
    facts.index = state.index;
    facts.term = state.term;
    facts.set_conf_state(members_of(members));
    snapshot
}
