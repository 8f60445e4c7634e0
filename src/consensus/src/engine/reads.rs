//! Confirmed reads (read index).
//!
//! The crate matches heartbeat replies to reads by the name that the asker chose. A question that
//! arrives twice would be confirmed by late replies to the first, and all reads before it too. So the
//! leader asks under serial numbers of its own.

use std::collections::VecDeque;

use raft::ReadState;
use raft::eraftpb::{Entry, Message, MessageType};

use super::Engine;
use crate::message::{bytes_of, pair};

const LEADER: u64 = u64::MAX; // as the asker of a serial number: no replica has this id

struct Read {
    serial: u64,
    asker: u64,
    request: u64,
}

#[derive(Default)]
pub struct Reads {
    waiting: VecDeque<Read>,
    serial: u64,
    term: u64, // of those that wait
}

impl Engine {
    pub fn confirm(&mut self, request: u64) {
        let id = self.raw.raft.id;
        if self.leads() {
            self.lead_read(id, request);
        } else {
            self.raw.read_index(bytes_of(id, request));
        }
    }

    pub(super) fn lead_read(&mut self, asker: u64, request: u64) {
        let (raft, reads) = (&self.raw.raft, &mut self.reads);
        if !raft.commit_to_current_term() {
            return; // the crate would drop it; the asker asks again
        }
        if reads.term != raft.term {
            reads.term = raft.term;
            reads.waiting.clear();
        }
        reads.serial += 1;
        reads.waiting.push_back(Read { serial: reads.serial, asker, request });
        self.raw.read_index(bytes_of(LEADER, reads.serial));
    }

    /// Who asked for the read with that serial number, and under which number.
    fn take_read(&mut self, serial: u64) -> Option<(u64, u64)> {
        let at = self.reads.waiting.iter().position(|read| read.serial == serial)?;
        self.reads.waiting.drain(..=at).next_back().map(|read| (read.asker, read.request))
    }

    pub(super) fn answer_read(&mut self, read: &ReadState) {
        let id = self.raw.raft.id;
        let asked = match pair(&read.request_ctx) {
            Some((LEADER, serial)) => self.take_read(serial),
            own => own.filter(|&(asker, _)| asker == id),
        };
        let Some((asker, request)) = asked else { return };
        if asker == id {
            let host = self.host();
            return (host.ops.confirmed)(host.cookie, request, read.index);
        }
        let (term, index) = (self.reads.term, read.index);
        let mut reply = Message { from: id, to: asker, term, index, ..Default::default() };
        let data = bytes_of(asker, request).into();
        reply.set_msg_type(MessageType::MsgReadIndexResp);
        reply.set_entries(vec![Entry { data, ..Default::default() }].into());
        self.send(&reply);
    }
}
