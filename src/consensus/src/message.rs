//! Messages as consensus.h has them, and as the crate has them.

use raft::CAMPAIGN_TRANSFER;
use raft::eraftpb::{Entry, EntryType, Message, MessageType};

use crate::abi::{self, ENTRY_FIRST, ENTRY_PLAIN, Members, State};
use crate::host::{list_of, snapshot_of};

const TYPES: [(u32, MessageType); 12] = [
    (abi::APPEND, MessageType::MsgAppend),
    (2, MessageType::MsgAppendResponse),
    (3, MessageType::MsgHeartbeat),
    (4, MessageType::MsgHeartbeatResponse),
    (5, MessageType::MsgRequestPreVote),
    (6, MessageType::MsgRequestPreVoteResponse),
    (7, MessageType::MsgRequestVote),
    (8, MessageType::MsgRequestVoteResponse),
    (9, MessageType::MsgTimeoutNow),
    (10, MessageType::MsgReadIndex),
    (11, MessageType::MsgReadIndexResp),
    (12, MessageType::MsgSnapshot),
];

/// The crate carries an entry's kind through: in fields that it does not read.
pub fn entry_from(entry: &abi::Entry, index: u64) -> Entry {
    let mut made = Entry { term: entry.term, index, ..Default::default() };
    made.sync_log = entry.kind == ENTRY_PLAIN;
    if entry.is_change() {
        made.set_entry_type(EntryType::EntryConfChange);
        made.context = [entry.kind as u64, entry.replica]
            .iter()
            .flat_map(|n| n.to_le_bytes())
            .collect::<Vec<_>>()
            .into();
    }
    made
}

pub fn entry_to(entry: &Entry) -> abi::Entry {
    let kind = if entry.sync_log { ENTRY_PLAIN } else { ENTRY_FIRST };
    let (kind, replica) = pair(&entry.context).unwrap_or((kind as u64, 0));
    abi::Entry { term: entry.term, replica, kind: kind as u32 }
}

/// What a read is known by: (asker, request).
pub fn bytes_of(asker: u64, request: u64) -> Vec<u8> {
    [asker.to_le_bytes(), request.to_le_bytes()].concat()
}

pub fn pair(bytes: &[u8]) -> Option<(u64, u64)> {
    let (a, b) = (bytes.get(..8)?, bytes.get(8..16)?);
    Some((u64::from_le_bytes(a.try_into().ok()?), u64::from_le_bytes(b.try_into().ok()?)))
}

/// None: no message that a replica sends.
///
/// # Safety
/// The message's pointers have as much as it says.
pub unsafe fn message_from(message: &abi::Message) -> Option<Message> {
    let kind = TYPES.iter().find(|(kind, _)| *kind == message.kind)?.1;
    let mut made = Message {
        from: message.from,
        to: message.to,
        term: message.term,
        index: message.index,
        log_term: message.index_term,
        commit: message.commit,
        commit_term: message.commit_term,
        reject: message.is_rejected,
        reject_hint: message.hint,
        ..Default::default()
    };
    made.set_msg_type(kind);
    match kind {
        MessageType::MsgAppend => {
            let entries = unsafe { abi::slice_of(message.entries, message.count) };
            if entries.len() != message.count {
                return None;
            }
            let made_of = |(i, entry)| entry_from(entry, message.index + 1 + i as u64);
            made.set_entries(entries.iter().enumerate().map(made_of).collect());
        }
        MessageType::MsgSnapshot => {
            let state =
                State { index: message.index, term: message.index_term, members: message.members };
            made.set_snapshot(snapshot_of(&state, unsafe { message.members.as_slice() }));
        }
        MessageType::MsgRequestVote if message.is_forced => made.context = CAMPAIGN_TRANSFER.into(),
        MessageType::MsgHeartbeat | MessageType::MsgHeartbeatResponse if message.asker != 0 => {
            made.context = bytes_of(message.asker, message.request).into();
        }
        MessageType::MsgReadIndex | MessageType::MsgReadIndexResp => {
            let data = bytes_of(message.asker, message.request).into();
            made.set_entries(vec![Entry { data, ..Default::default() }].into());
        }
        _ => {}
    }
    // Only a question for the leader has no term.
    let is_whole = made.from != 0 && (made.term != 0) != (kind == MessageType::MsgReadIndex);
    is_whole.then_some(made)
}

/// Calls `give` with the message; None when consensus.h has no such type.
pub fn message_to(message: &Message, give: impl FnOnce(&abi::Message)) -> Option<()> {
    let kind = TYPES.iter().find(|(_, kind)| *kind == message.get_msg_type())?.0;
    let about = message
        .entries
        .first()
        .filter(|_| kind == 10 || kind == 11)
        .map_or(&message.context, |e| &e.data);
    let is_forced = about[..] == *CAMPAIGN_TRANSFER;
    let (asker, request) = pair(about).filter(|_| !is_forced).unwrap_or((0, 0));
    let state = message.get_snapshot().get_metadata();
    let members = list_of(state.get_conf_state());
    let is_state = message.get_msg_type() == MessageType::MsgSnapshot;
    give(&abi::Message {
        kind,
        is_rejected: message.reject,
        is_forced,
        from: message.from,
        to: message.to,
        term: message.term,
        index: if is_state { state.index } else { message.index },
        index_term: if is_state { state.term } else { message.log_term },
        commit: message.commit,
        commit_term: message.commit_term,
        hint: message.reject_hint,
        asker,
        request,
        entries: std::ptr::null(),
        count: match (message.entries.first(), message.entries.last()) {
            (Some(first), Some(last)) if kind == abi::APPEND => {
                (last.index - first.index + 1) as usize
            }
            _ => 0,
        },
        members: Members { list: members.as_ptr(), count: members.len() },
    });
    Some(())
}
