//! One replica: the crate's RawNode with what it leaves to its host.

mod pace;
mod pump;
mod reads;
mod runs;
mod view;

use std::collections::VecDeque;

use raft::eraftpb::{Entry, HardState, Message, MessageType};
use raft::{Config, RawNode, SnapshotStatus, StateRole};

use crate::abi::{self, OK, Setup, Status};
use crate::host::{Host, members_of};
use crate::message::{entry_from, message_from};

const IN_FLIGHT_MAX: usize = 128; // appends to one replica; then it is waited for

/// Why the replica is damaged.
pub type Damage = String;

/// What a sync lets go.
struct Wait {
    sync_id: u64,
    ready: u64, // the last Ready that it stands for
    messages: Vec<Message>,
}

pub struct Engine {
    raw: RawNode<Host>,
    waits: VecDeque<Wait>,
    reads: reads::Reads,
    free: Vec<Message>, // synced, and not sent yet
    is_received: bool,  // what the log has not got yet
    told_role: (u32, u64, u64),
    told_commit: u64,
    noted: (u64, u64), // term and vote of the last note
    term_sync_id: u64, // of that note
    election_ticks: usize,
    time_out: usize,
    time_out_of: (u64, StateRole, u64),
    random: u64,
}

impl Engine {
    pub fn open(
        setup: &Setup,
        ops: &abi::Ops,
        cookie: *mut std::ffi::c_void,
    ) -> Result<Engine, Damage> {
        let state = &setup.state;
        let commit = setup.commit.max(state.index);
        if commit > setup.last {
            return Err(format!("entry {commit} was committed, the last one is {}", setup.last));
        }
        let last_term =
            if setup.last == state.index { state.term } else { (ops.term)(cookie, setup.last) };
        if last_term > setup.term {
            return Err(format!(
                "the last entry is of term {last_term}, the last vote of {}",
                setup.term
            ));
        }
        let hard = HardState { term: setup.term, vote: setup.vote, commit, ..Default::default() };
        let members = members_of(unsafe { state.members.as_slice() });
        let host = Host::new(*ops, cookie, setup.last, hard, members);
        let changes = unsafe { abi::slice_of(setup.changes, setup.change_count) };
        let waiting = changes.iter().copied().filter(|change| change.index > state.index);
        host.changes.replace(waiting.collect());
        let or = |ticks: u32, usual| if ticks == 0 { usual } else { ticks as usize };
        let election_ticks = or(setup.election_ticks, 10);
        let config = Config {
            id: setup.replica,
            election_tick: election_ticks,
            heartbeat_tick: or(setup.heartbeat_ticks, 1),
            applied: state.index,
            max_size_per_msg: raft::NO_LIMIT, // Host::entries decides
            max_inflight_msgs: IN_FLIGHT_MAX,
            check_quorum: true,
            pre_vote: true,
            skip_bcast_commit: setup.host_tells_commits,
            batch_append: true, // a commit goes with the next entries, or alone when there are none
            ..Default::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&config, host, &logger).map_err(|error| error.to_string())?;
        let mut engine = Engine {
            raw,
            waits: VecDeque::new(),
            reads: reads::Reads::default(),
            free: Vec::new(),
            is_received: false,
            told_role: (abi::FOLLOWER, 0, setup.term),
            told_commit: state.index,
            noted: (setup.term, setup.vote),
            term_sync_id: 0,
            election_ticks,
            time_out: 0,
            time_out_of: (0, StateRole::Follower, 0),
            random: setup.seed,
        };
        engine.settle();
        Ok(engine)
    }

    fn host(&self) -> &Host {
        self.raw.store()
    }

    fn last(&self) -> u64 {
        self.raw.raft.raft_log.last_index()
    }

    /// Whether entries or a snapshot wait for the next pump.
    fn has_unstable(&self) -> bool {
        let log = &self.raw.raft.raft_log;
        !log.unstable_entries().is_empty() || log.unstable_snapshot().is_some()
    }

    fn role(&self) -> u32 {
        match self.raw.raft.state {
            StateRole::Follower => abi::FOLLOWER,
            StateRole::Leader => abi::LEADER,
            _ => abi::CANDIDATE,
        }
    }

    fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    fn takes(&self) -> bool {
        self.leads() && self.raw.raft.lead_transferee.is_none()
    }

    fn draw(&mut self, below: usize) -> usize {
        self.random = self.random.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        ((mixed ^ (mixed >> 31)) % below as u64) as usize
    }

    /// After each call of the crate, which draws election time-outs from the thread's own source.
    fn settle(&mut self) {
        let raft = &self.raw.raft;
        let now = (raft.term, raft.state, raft.leader_id);
        if now != self.time_out_of || self.time_out == 0 {
            self.time_out_of = now;
            self.time_out = self.election_ticks + self.draw(self.election_ticks);
        }
        self.raw.raft.set_randomized_election_timeout(self.time_out);
    }

    /// Whether all that this replica was told is durable: it votes for itself with that.
    fn is_durable(&self) -> bool {
        self.waits.is_empty() && self.host().last.get() == self.last()
    }

    pub fn tick(&mut self) {
        let raft = &self.raw.raft;
        let stands = !self.leads() && raft.election_elapsed + 1 >= self.time_out;
        if stands && !self.is_durable() {
            return;
        }
        if self.leads() {
            self.raw.raft.maybe_free_inflight_buffers(); // of a quiescent group
        }
        self.raw.tick();
        let raft = &mut self.raw.raft;
        // A replica without a vote never stands, so the crate would keep its silent leader for ever.
        if raft.state == StateRole::Follower && raft.pass_election_timeout() && !raft.promotable() {
            raft.leader_id = 0;
        }
        self.settle();
    }

    /// # Safety
    /// The message's pointers have as much as it says.
    pub unsafe fn receive(&mut self, message: &abi::Message) -> Result<Status, Damage> {
        let (asker, request) = (message.asker, message.request);
        let message = &unsafe { self.shorten_append(message) };
        let Some(message) = (unsafe { message_from(message) }) else { return Ok(abi::ERR_SYNTAX) };
        let raft = &self.raw.raft;
        if message.to != raft.id {
            return Ok(OK); // of another life of this server's
        }
        let kind = message.get_msg_type();
        let has_entries = kind == MessageType::MsgAppend && !message.entries.is_empty();
        if (has_entries || kind == MessageType::MsgSnapshot) && self.has_unstable() {
            return Ok(abi::ERR_BUSY);
        }
        if kind == MessageType::MsgHeartbeat
            && message.term >= raft.term
            && message.commit > self.last()
        {
            return Err(format!(
                "entry {} was acknowledged, the last one is {}",
                message.commit,
                self.last()
            ));
        }
        if kind == MessageType::MsgTimeoutNow && raft.prs().is_singleton() && !self.is_durable() {
            return Ok(OK); // it would lead at once, with what may still be lost
        }
        if kind == MessageType::MsgReadIndex && self.leads() {
            self.lead_read(asker, request);
            return Ok(OK);
        }
        self.is_received |= has_entries;
        let (from, is_rejection) = (message.from, message.reject);
        let _ = self.raw.step(message); // an error: from nobody who matters
        if is_rejection && kind == MessageType::MsgAppendResponse {
            self.raise_next_index(from);
        }
        self.settle();
        Ok(OK)
    }

    /// After a late rejection the crate may probe with entries that the follower has acknowledged.
    /// It ignores the replies to those, and so would repeat the probe for ever.
    fn raise_next_index(&mut self, replica: u64) {
        if let Some(progress) = self.raw.raft.mut_prs().get_mut(replica) {
            progress.next_idx = progress.next_idx.max(progress.matched + 1);
        }
    }

    fn propose_entries(&mut self, entries: Vec<Entry>) -> Result<Status, Damage> {
        let mut message = Message { from: self.raw.raft.id, ..Default::default() };
        message.set_msg_type(MessageType::MsgPropose);
        message.set_entries(entries.into());
        match self.raw.raft.step(message) {
            Ok(()) => Ok(OK),
            Err(error) => Err(format!("a leader refused an entry: {error}")),
        }
    }

    pub fn propose(&mut self, count: usize) -> Result<Status, Damage> {
        if !self.takes() {
            return Ok(abi::ERR_CLOSED);
        }
        if count == 0 {
            return Ok(OK);
        }
        let entry = entry_from(&abi::Entry { kind: abi::ENTRY_PLAIN, ..Default::default() }, 0);
        let count = self.shorten_proposal(count);
        self.propose_entries(vec![entry; count])
    }

    pub fn change(&mut self, kind: u32, replica: u64) -> Result<Status, Damage> {
        let entry = abi::Entry { term: 0, replica, kind };
        if !entry.is_change() || kind > abi::ENTRY_REMOVE || replica == 0 {
            return Ok(abi::ERR_SYNTAX);
        }
        if !self.takes() {
            return Ok(abi::ERR_CLOSED);
        }
        let raft = &self.raw.raft;
        if raft.has_pending_conf() {
            return Ok(abi::ERR_BUSY);
        }
        let (members, no) = (raft.prs().conf(), abi::ENTRY_REMOVE);
        let (votes, learns) =
            (members.voters().contains(replica), members.learners().contains(&replica));
        let is = if votes {
            abi::ENTRY_ADD_VOTER
        } else if learns {
            abi::ENTRY_ADD_LEARNER
        } else {
            no
        };
        if is == kind {
            return Ok(abi::ERR_EXISTS);
        }
        if replica == raft.id {
            return Ok(abi::ERR_DENIED); // the only voter leads
        }
        self.propose_entries(vec![entry_from(&entry, 0)])
    }

    pub fn synced(&mut self, sync_id: u64) {
        while self.waits.front().is_some_and(|wait| wait.sync_id <= sync_id) {
            let Some(wait) = self.waits.pop_front() else { break };
            self.raw.on_persist_ready(wait.ready);
            self.free.extend(wait.messages);
        }
        self.settle();
    }

    /// To all that lack entries.
    pub fn fetched(&mut self) {
        if !self.host().awaits.take() || !self.leads() {
            return;
        }
        let (id, last) = (self.raw.raft.id, self.last());
        let late = |(&replica, progress): (&u64, &raft::Progress)| {
            (replica != id && progress.next_idx <= last && !progress.is_paused()).then_some(replica)
        };
        let late: Vec<u64> = self.raw.raft.prs().iter().filter_map(late).collect();
        for replica in late {
            self.raw.raft.send_append(replica);
        }
    }

    pub fn transfer(&mut self, to: u64) -> Status {
        if !self.leads() {
            return abi::ERR_CLOSED;
        }
        if !self.raw.raft.prs().conf().voters().contains(to) {
            return abi::ERR_NOT_FOUND;
        }
        self.raw.transfer_leader(to);
        self.settle();
        OK
    }

    pub fn report_snapshot(&mut self, replica: u64, is_whole: bool) {
        let status = if is_whole { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
        self.raw.report_snapshot(replica, status);
    }

    pub fn unreachable(&mut self, replica: u64) {
        self.raw.report_unreachable(replica);
    }
}
