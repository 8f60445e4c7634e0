//! Who leads, and how far the others are.

use raft::{ProgressState, StateRole};

use super::Engine;
use crate::abi::{Progress, View};

const TURN_TICKS: usize = 4; // between two that stand for election when a leader is gone

impl Engine {
    /// The voters that are left stand one after the other, so that two hardly ever share the votes;
    /// who begins differs between groups and terms.
    pub fn gone(&mut self, replica: u64) {
        let raft = &self.raw.raft;
        if raft.leader_id != replica || self.leads() {
            return;
        }
        let mut voters: Vec<u64> =
            raft.prs().conf().voters().ids().iter().filter(|&id| id != replica).collect();
        voters.sort_unstable();
        let Some(index) = voters.iter().position(|&id| id == raft.id) else { return };
        let begins =
            voters.iter().fold(raft.term, |sum, id| sum.wrapping_add(*id)) % voters.len() as u64;
        let turn = (index + voters.len() - begins as usize) % voters.len();
        self.raw.raft.leader_id = 0;
        self.settle();
        self.raw.raft.election_elapsed = self.time_out.saturating_sub(1 + TURN_TICKS * turn);
    }

    /// The crate does the same when it has heard no majority for an election time-out.
    pub fn resign(&mut self) {
        if self.leads() {
            let term = self.raw.raft.term;
            self.raw.raft.become_follower(term, 0);
            self.settle();
        }
    }

    pub fn view(&self) -> View {
        let raft = &self.raw.raft;
        let (last, commit) = (self.last(), raft.raft_log.committed);
        let has_all = |progress: &raft::Progress| {
            progress.matched == last && progress.committed_index == last
        };
        let is_settled = match raft.state {
            StateRole::Leader => {
                self.takes()
                    && raft.pending_read_count() == 0
                    && raft.prs().iter().all(|(_, p)| has_all(p))
            }
            StateRole::Follower => raft.leader_id != 0,
            _ => false,
        };
        View {
            role: self.role(),
            takes: self.takes(),
            is_quiescent: commit == last && is_settled && self.is_durable(),
            has_one_voter: raft.prs().is_singleton(),
            leader: raft.leader_id,
            term: raft.term,
            last,
            commit,
        }
    }

    pub fn progress(&self, give: &mut dyn FnMut(Progress)) {
        if !self.leads() {
            return;
        }
        let (id, learners) = (self.raw.raft.id, self.raw.raft.prs().conf().learners());
        for (&replica, progress) in self.raw.raft.prs().iter() {
            give(Progress {
                replica,
                durable: progress.matched,
                is_learner: learners.contains(&replica),
                is_active: progress.recent_active || replica == id,
                needs_a_state: progress.state == ProgressState::Snapshot,
            });
        }
    }
}
