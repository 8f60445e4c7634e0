//! The engine behind src/journal/raft/consensus.h, which is its manual: the crate `raft`, which orders
//! numbers and never sees the bytes of an entry.

mod abi;
mod engine;
mod host;
mod message;

use std::any::Any;
use std::cell::RefCell;
use std::ffi::{CString, c_char, c_void};
use std::panic::{AssertUnwindSafe, catch_unwind, set_hook};
use std::sync::Once;

use abi::{ERR_CORRUPT, Message, OK, Ops, Progress, Setup, Status, View, told};
use engine::{Damage, Engine};

pub struct Consensus {
    engine: Option<Engine>, // None: damaged
    why: CString,
}

thread_local! {
    static WHERE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// What a panic says is kept for consensus_why instead of being printed.
fn hear_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        set_hook(Box::new(|panic| {
            let location = panic
                .location()
                .map_or(String::new(), |at| format!(" ({}:{})", at.file(), at.line()));
            WHERE.with(|text| text.replace(location));
        }));
    });
}

fn damage_of(panic: Box<dyn Any + Send>) -> Damage {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic");
    text.to_owned() + &WHERE.with(|location| location.take())
}

fn contain<T>(work: impl FnOnce() -> Result<T, Damage>) -> Result<T, Damage> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| Err(damage_of(panic)))
}

fn discard<T>(thing: T) {
    let _ = catch_unwind(AssertUnwindSafe(|| drop(thing)));
}

impl Consensus {
    fn call(&mut self, work: impl FnOnce(&mut Engine) -> Result<Status, Damage>) -> u32 {
        let Some(engine) = &mut self.engine else { return told(ERR_CORRUPT) };
        told(contain(|| work(engine)).unwrap_or_else(|damage| self.poison(damage)))
    }

    fn poison(&mut self, damage: Damage) -> Status {
        self.why = CString::new(damage.replace('\0', " ")).unwrap_or_default();
        discard(self.engine.take());
        ERR_CORRUPT
    }

    fn run(&mut self, work: impl FnOnce(&mut Engine)) -> u32 {
        self.call(|engine| {
            work(engine);
            Ok(OK)
        })
    }
}

/// # Safety
/// As consensus.h says; so for all functions here. `out` is where a pointer is expected.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn consensus_open(
    setup: &Setup,
    ops: &Ops,
    cookie: *mut c_void,
    out: &mut *mut Consensus,
) -> u32 {
    hear_panics();
    let mut made = Consensus { engine: None, why: CString::default() };
    let status = match contain(|| Engine::open(setup, ops, cookie)) {
        Ok(engine) => {
            made.engine = Some(engine);
            OK
        }
        Err(damage) => made.poison(damage),
    };
    *out = Box::into_raw(Box::new(made));
    told(status)
}

/// # Safety
/// See consensus_open.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn consensus_close(consensus: *mut Consensus) {
    if !consensus.is_null() {
        discard(unsafe { Box::from_raw(consensus) });
    }
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_tick(consensus: &mut Consensus) -> u32 {
    consensus.run(|engine| engine.tick())
}

/// # Safety
/// See consensus_open.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn consensus_receive(consensus: &mut Consensus, message: &Message) -> u32 {
    consensus.call(|engine| unsafe { engine.receive(message) })
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_propose(consensus: &mut Consensus, count: usize) -> u32 {
    consensus.call(|engine| engine.propose(count))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_pump(consensus: &mut Consensus, out_sync_id: &mut u64) -> u32 {
    consensus.call(|engine| {
        *out_sync_id = engine.pump();
        Ok(OK)
    })
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_synced(consensus: &mut Consensus, sync_id: u64) -> u32 {
    consensus.run(|engine| engine.synced(sync_id))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_fetched(consensus: &mut Consensus) -> u32 {
    consensus.run(|engine| engine.fetched())
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_confirm(consensus: &mut Consensus, request: u64) -> u32 {
    consensus.run(|engine| engine.confirm(request))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_change(consensus: &mut Consensus, kind: u32, replica: u64) -> u32 {
    consensus.call(|engine| engine.change(kind, replica))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_transfer(consensus: &mut Consensus, to: u64) -> u32 {
    consensus.call(|engine| Ok(engine.transfer(to)))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_report_snapshot(
    consensus: &mut Consensus,
    replica: u64,
    is_whole: bool,
) -> u32 {
    consensus.run(|engine| engine.report_snapshot(replica, is_whole))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_unreachable(consensus: &mut Consensus, replica: u64) -> u32 {
    consensus.run(|engine| engine.unreachable(replica))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_set_paced(
    consensus: &mut Consensus,
    replica: u64,
    is_paced: bool,
) -> u32 {
    consensus.run(|engine| engine.set_paced(replica, is_paced))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_send_append(
    consensus: &mut Consensus,
    replica: u64,
    may_be_empty: bool,
    out_has_entries: &mut bool,
) -> u32 {
    consensus.run(|engine| *out_has_entries = engine.send_append(replica, may_be_empty))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_gone(consensus: &mut Consensus, replica: u64) -> u32 {
    consensus.run(|engine| engine.gone(replica))
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_resign(consensus: &mut Consensus) -> u32 {
    consensus.run(Engine::resign)
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_view(consensus: &Consensus, out_view: &mut View) {
    let view = consensus.engine.as_ref().map(|engine| contain(|| Ok(engine.view())));
    *out_view = view.and_then(Result::ok).unwrap_or_default();
}

/// # Safety
/// See consensus_open.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn consensus_progress(
    consensus: &Consensus,
    out_list: *mut Progress,
    max: usize,
) -> usize {
    let mut count = 0;
    let mut give = |progress| {
        if count < max {
            unsafe { out_list.add(count).write(progress) };
        }
        count += 1;
    };
    if let Some(engine) = &consensus.engine {
        let _ = catch_unwind(AssertUnwindSafe(|| engine.progress(&mut give)));
    }
    count
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_why(consensus: &Consensus) -> *const c_char {
    consensus.why.as_ptr()
}

#[unsafe(no_mangle)]
pub extern "C" fn consensus_is_built() -> bool {
    true
}

/// For consensus_test.c.
#[unsafe(no_mangle)]
pub static CONSENSUS_SIZES: [usize; 9] = abi::SIZES;
