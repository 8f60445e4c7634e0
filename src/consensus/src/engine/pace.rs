//! Paced followers: the host says when the next append goes. To the crate, their window is closed.

use raft::ProgressState;

use super::{Engine, IN_FLIGHT_MAX};

impl Engine {
    fn lacks_entries(&self, replica: u64) -> bool {
        self.raw.raft.prs().get(replica).is_some_and(|progress| progress.next_idx <= self.last())
    }

    pub fn set_paced(&mut self, replica: u64, is_paced: bool) {
        if !self.leads() {
            return;
        }
        self.raw.raft.adjust_max_inflight_msgs(replica, if is_paced { 0 } else { IN_FLIGHT_MAX });
        if !is_paced && self.lacks_entries(replica) {
            self.raw.raft.send_append(replica);
        }
    }

    /// The crate keeps the size of a window from term to term.
    pub(super) fn end_pacing(&mut self) {
        for (_, progress) in self.raw.raft.mut_prs().iter_mut() {
            progress.ins.set_cap(IN_FLIGHT_MAX);
        }
    }

    /// Returns whether entries went.
    pub fn send_append(&mut self, replica: u64, may_be_empty: bool) -> bool {
        let Some(progress) = self.raw.raft.prs().get(replica) else { return false };
        let (next, state) = (progress.next_idx, progress.state);
        if !self.leads()
            || state != ProgressState::Replicate
            || !(may_be_empty || self.lacks_entries(replica))
        {
            return false;
        }
        let raft = &mut self.raw.raft;
        raft.adjust_max_inflight_msgs(replica, IN_FLIGHT_MAX);
        raft.send_append(replica);
        raft.adjust_max_inflight_msgs(replica, 0);
        raft.prs().get(replica).is_some_and(|progress| progress.next_idx > next)
    }
}
