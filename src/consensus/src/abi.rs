//! What src/journal/raft/consensus.h declares, field by field. src/journal/raft/consensus_test.c compares the
//! sizes.

use std::ffi::c_void;
use std::slice;

/// Slots in the host's table.
pub type Status = usize;
pub const OK: Status = 0;
pub const ERR_SYNTAX: Status = 1;
pub const ERR_NOT_FOUND: Status = 2;
pub const ERR_EXISTS: Status = 3;
pub const ERR_CLOSED: Status = 4;
pub const ERR_DENIED: Status = 5;
pub const ERR_CORRUPT: Status = 6;
pub const ERR_BUSY: Status = 7;

unsafe extern "C" {
    static consensus_statuses: [u32; 8]; // src/journal/raft/consensus_status.c
}

/// What base/status.h calls it.
pub fn told(status: Status) -> u32 {
    unsafe { consensus_statuses[status] }
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Member {
    pub replica: u64,
    pub is_learner: bool,
}

/// A C array with its length.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Members {
    pub list: *const Member,
    pub count: usize,
}

impl Members {
    pub const NONE: Members = Members { list: std::ptr::null(), count: 0 };

    /// # Safety
    /// `list` has `count` members.
    pub unsafe fn as_slice<'a>(&self) -> &'a [Member] {
        unsafe { slice_of(self.list, self.count) }
    }
}

/// # Safety
/// `list` has `count` items, or is NULL.
pub unsafe fn slice_of<'a, T>(list: *const T, count: usize) -> &'a [T] {
    if list.is_null() {
        return &[];
    }
    unsafe { slice::from_raw_parts(list, count) }
}

#[repr(C)]
#[derive(Clone, Copy)]
pub struct State {
    pub index: u64,
    pub term: u64,
    pub members: Members,
}

pub const ENTRY_PLAIN: u32 = 0;
pub const ENTRY_FIRST: u32 = 1;
pub const ENTRY_ADD_VOTER: u32 = 2;
pub const ENTRY_ADD_LEARNER: u32 = 3;
pub const ENTRY_REMOVE: u32 = 4;

#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct Entry {
    pub term: u64,
    pub replica: u64,
    pub kind: u32,
}

impl Entry {
    pub fn is_change(&self) -> bool {
        self.kind >= ENTRY_ADD_VOTER
    }
}

/// A change of members in the log.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct Change {
    pub index: u64,
    pub entry: Entry,
}

/// A kind of message.
pub const APPEND: u32 = 1;

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Message {
    pub kind: u32,
    pub is_rejected: bool,
    pub is_forced: bool,
    pub from: u64,
    pub to: u64,
    pub term: u64,
    pub index: u64,
    pub index_term: u64,
    pub commit: u64,
    pub commit_term: u64,
    pub hint: u64,
    pub asker: u64,
    pub request: u64,
    pub entries: *const Entry,
    pub count: usize,
    pub members: Members,
}

pub const FOLLOWER: u32 = 0;
pub const CANDIDATE: u32 = 1;
pub const LEADER: u32 = 2;

type Cookie = *mut c_void;

#[repr(C)]
#[derive(Clone, Copy)]
pub struct Ops {
    pub first: extern "C" fn(Cookie) -> u64,
    pub term: extern "C" fn(Cookie, u64) -> u64,
    pub sendable: extern "C" fn(Cookie, u64, u64) -> u64,
    pub snapshot: extern "C" fn(Cookie, u64, *mut State) -> bool,
    pub role: extern "C" fn(Cookie, u32, u64, u64),
    pub vote: extern "C" fn(Cookie, u64, u64, u64),
    pub install: extern "C" fn(Cookie, *const State),
    pub append: extern "C" fn(Cookie, u64, *const Entry, usize, bool),
    pub send: extern "C" fn(Cookie, *const Message),
    pub commit: extern "C" fn(Cookie, u64),
    pub confirmed: extern "C" fn(Cookie, u64, u64),
}

#[repr(C)]
pub struct Setup {
    pub replica: u64,
    pub term: u64,
    pub vote: u64,
    pub commit: u64,
    pub last: u64,
    pub state: State,
    pub changes: *const Change,
    pub change_count: usize,
    pub seed: u64,
    pub election_ticks: u32,
    pub heartbeat_ticks: u32,
    pub host_tells_commits: bool,
}

#[repr(C)]
#[derive(Default)]
pub struct View {
    pub role: u32,
    pub takes: bool,
    pub is_quiescent: bool,
    pub has_one_voter: bool,
    pub leader: u64,
    pub term: u64,
    pub last: u64,
    pub commit: u64,
}

#[repr(C)]
pub struct Progress {
    pub replica: u64,
    pub durable: u64,
    pub is_learner: bool,
    pub is_active: bool,
    pub needs_a_state: bool,
}

/// In the order of consensus_test.c.
pub const SIZES: [usize; 9] = [
    size_of::<Member>(),
    size_of::<State>(),
    size_of::<Entry>(),
    size_of::<Change>(),
    size_of::<Message>(),
    size_of::<Ops>(),
    size_of::<Setup>(),
    size_of::<View>(),
    size_of::<Progress>(),
];
