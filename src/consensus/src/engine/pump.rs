//! What calls led to, handed to the host.

use std::iter::repeat_n;

use raft::eraftpb::{ConfChange, ConfChangeType, Entry, Message, MessageType};
use raft::{Ready, StateRole};

use super::{Engine, Wait};
use crate::abi::{self, Change, Members, State};
use crate::host::list_of;
use crate::message::{entry_to, message_to};

impl Engine {
    /// Entries to the log, with a note before each change of members: a start that finds two of them
    /// must know that the first one counts.
    fn append(&mut self, entries: &[Entry]) {
        let implied = self.host().implied.take();
        let first = entries[0].index - implied;
        let list: Vec<abi::Entry> = repeat_n(entry_to(&entries[0]), implied as usize)
            .chain(entries.iter().map(entry_to))
            .collect();
        let raft = &self.raw.raft;
        let (host, commit) = (self.raw.store(), raft.raft_log.committed);
        let mut changes = host.changes.borrow_mut();
        changes.retain(|change| change.index < first);
        let give = |from: usize, to: usize| {
            let (entries, index) = (&list[from..to], first + from as u64);
            if !entries.is_empty() {
                let (at, count) = (entries.as_ptr(), entries.len());
                (host.ops.append)(host.cookie, index, at, count, self.is_received);
            }
        };
        let mut from = 0;
        for (i, entry) in list.iter().enumerate().filter(|(_, entry)| entry.is_change()) {
            let index = first + i as u64;
            give(from, i);
            (host.ops.vote)(host.cookie, raft.term, raft.vote, commit.min(index - 1));
            changes.push_back(Change { index, entry: *entry });
            from = i;
        }
        give(from, list.len());
        host.last.set(first + list.len() as u64 - 1);
    }

    fn install(&mut self, ready: &Ready) {
        let facts = ready.snapshot().get_metadata();
        let members = list_of(facts.get_conf_state());
        let members = Members { list: members.as_ptr(), count: members.len() };
        let host = self.raw.store();
        host.changes.borrow_mut().clear();
        (host.ops.install)(host.cookie, &State { index: facts.index, term: facts.term, members });
        host.last.set(facts.index);
        self.told_commit = facts.index;
    }

    /// Whether a message says something that this replica must not forget.
    fn binds(kind: MessageType) -> bool {
        use MessageType::*;
        matches!(kind, MsgAppendResponse | MsgRequestVote | MsgRequestVoteResponse)
    }

    /// With batch_append, entries may join an append that was made for other ones, and that had none:
    /// its index and term are not theirs.
    fn mend(&self, message: &mut Message) {
        let Some(first) = message.entries.first() else { return };
        let before = first.index - 1;
        if message.get_msg_type() == MessageType::MsgAppend && message.index != before {
            message.index = before;
            message.log_term = self.raw.raft.raft_log.term(before).unwrap_or(0);
        }
    }

    pub(super) fn send(&self, message: &Message) {
        let raft = &self.raw.raft;
        let is_old = message.term != raft.term || !self.leads();
        if message.get_msg_type() == MessageType::MsgAppend && is_old {
            return; // its entries may have been replaced since
        }
        let host = self.host();
        message_to(message, |message| (host.ops.send)(host.cookie, message));
    }

    fn hand_out(&mut self, mut ready: Ready) -> bool {
        let now = (self.role(), self.raw.raft.leader_id, self.raw.raft.term);
        if now != self.told_role {
            self.end_pacing();
        }
        let raft = &self.raw.raft;
        let host = self.raw.store();
        if now != self.told_role {
            self.told_role = now;
            (host.ops.role)(host.cookie, now.0, now.1, now.2);
        }
        let has_voted = (raft.term, raft.vote) != self.noted;
        if has_voted {
            self.noted = (raft.term, raft.vote);
            self.term_sync_id = ready.number();
            let before = ready.entries().first().map_or(u64::MAX, |entry| entry.index - 1);
            let commit = raft.raft_log.committed.min(before).min(host.last.get());
            (host.ops.vote)(host.cookie, raft.term, raft.vote, commit);
        }
        let has_state = !ready.snapshot().is_empty();
        if has_state {
            self.install(&ready);
        }
        let entries = ready.take_entries();
        if !entries.is_empty() {
            self.append(&entries);
        }
        let needs_sync = has_voted || has_state || !entries.is_empty();
        let number = ready.number();
        let mut messages = ready.take_messages();
        messages.append(&mut ready.take_persisted_messages());
        if needs_sync {
            self.waits.push_back(Wait { sync_id: number, ready: number, messages: Vec::new() });
        }
        // A lone voter leads before its vote is durable.
        let may_lead = self.waits.front().is_none_or(|wait| wait.sync_id > self.term_sync_id);
        for mut message in messages {
            self.mend(&mut message);
            let kind = message.get_msg_type();
            match self.waits.back_mut() {
                Some(wait)
                    if Self::binds(kind)
                        || (self.raw.raft.state == StateRole::Leader && !may_lead) =>
                {
                    wait.messages.push(message)
                }
                _ => self.send(&message),
            }
        }
        let committed = ready.take_committed_entries().last().map(|entry| entry.index);
        self.raw.advance_append_async(ready);
        match self.waits.back_mut() {
            Some(wait) => wait.ready = number,
            None => self.raw.on_persist_ready(number),
        }
        if has_state {
            // What the state has is applied; an election before the sync must not look for it.
            self.raw.raft.raft_log.applied = self.told_commit;
        }
        if let Some(index) = committed {
            self.apply(index);
        }
        needs_sync
    }

    /// Members change as soon as that is committed, whenever the host applies it.
    fn apply(&mut self, commit: u64) {
        while let Some(Change { index, entry }) = self.host().next_change(commit) {
            let mut change = ConfChange { node_id: entry.replica, ..Default::default() };
            change.set_change_type(match entry.kind {
                abi::ENTRY_ADD_VOTER => ConfChangeType::AddNode,
                abi::ENTRY_ADD_LEARNER => ConfChangeType::AddLearnerNode,
                _ => ConfChangeType::RemoveNode,
            });
            self.raw.advance_apply_to(index);
            let _ = self.raw.apply_conf_change(&change); // an error: it changes nothing, on any replica
            let raft = &mut self.raw.raft;
            if raft.state == StateRole::Leader && !raft.prs().conf().voters().contains(raft.id) {
                let term = raft.term;
                raft.become_follower(term, 0); // the crate would look for itself among the members
            }
        }
        self.raw.advance_apply_to(commit);
        self.told_commit = commit;
    }

    /// Returns the sync id.
    pub fn pump(&mut self) -> u64 {
        for message in std::mem::take(&mut self.free) {
            self.send(&message);
        }
        let (mut sync_id, commit) = (0, self.told_commit);
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            let reads = ready.take_read_states();
            let number = ready.number();
            if self.hand_out(ready) {
                sync_id = number;
            }
            for read in &reads {
                self.answer_read(read);
            }
            self.settle();
        }
        self.is_received = false;
        if self.told_commit > commit {
            let host = self.host();
            (host.ops.commit)(host.cookie, self.told_commit);
        }
        sync_id
    }
}
