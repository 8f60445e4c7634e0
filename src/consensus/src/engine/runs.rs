//! Runs: plain entries that continue the log in the current term.
//!
//! The crate copies each entry several times, although those of a run differ only in their index.
//! So it gets only the last one. It finds the others in its storage, like any entries that are
//! written and not durable yet, and the next pump hands them to the host together with the last.
//! Nothing can replace them meanwhile: until then the engine takes no entries and no snapshot.

use raft::StateRole;

use super::Engine;
use crate::abi;

/// `Host::entries` names a run by two entries, and the crate must take that for a list cut short.
const RUN_MIN: usize = 4;

impl Engine {
    fn may_begin_run(&self, count: usize) -> bool {
        let raft = &self.raw.raft;
        count >= RUN_MIN && !self.has_unstable() && raft.raft_log.last_term() == raft.term
    }

    /// Returns how many of a run's entries the crate does not get.
    fn begin_run(&mut self, count: usize) -> usize {
        let implied = count - 1;
        self.host().implied.set(implied as u64);
        self.raw.raft.raft_log.unstable.offset += implied as u64;
        implied
    }

    /// Returns how many of so many new entries the leader must propose to the crate.
    pub(super) fn shorten_proposal(&mut self, count: usize) -> usize {
        count - if self.may_begin_run(count) { self.begin_run(count) } else { 0 }
    }

    /// Shortens only an append that the crate is certain to accept whole.
    ///
    /// # Safety
    /// The message's pointers have as much as it says.
    pub(super) unsafe fn shorten_append(&mut self, message: &abi::Message) -> abi::Message {
        let raft = &self.raw.raft;
        let entries = unsafe { abi::slice_of(message.entries, message.count) };
        let is_run = message.kind == abi::APPEND
            && self.may_begin_run(entries.len())
            && raft.state == StateRole::Follower
            && raft.leader_id != 0
            && (message.from, message.to, message.term) == (raft.leader_id, raft.id, raft.term)
            && (message.index, message.index_term) == (self.last(), raft.term)
            && entries
                .iter()
                .all(|entry| (entry.kind, entry.term) == (abi::ENTRY_PLAIN, raft.term));
        if !is_run {
            return *message;
        }
        let implied = self.begin_run(entries.len());
        let index = message.index + implied as u64;
        abi::Message { index, entries: &entries[implied], count: 1, ..*message }
    }
}
