//! TCP proxies between members: each carries one direction of a link, and can be cut.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// A port that leads to another one.
pub(super) struct Wire {
    pub(super) port: u16,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    is_cut: AtomicBool,
    /// Counts the cuts after which connections end: they lose what was on its way.
    breaks: AtomicU64,
    /// Chunks that a cut has held up.
    held: AtomicU64,
    /// How long each chunk takes.
    delay_ms: AtomicU64,
    is_closed: AtomicBool,
}

impl Wire {
    /// A wire to this port. Nobody needs to listen there yet.
    pub(super) fn to(target: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port for a wire");
        let port = listener.local_addr().expect("an address").port();
        let state = Arc::new(State::default());
        let theirs = Arc::clone(&state);
        std::thread::spawn(move || {
            for source in listener.incoming().map_while(Result::ok) {
                if theirs.is_closed.load(Ordering::Relaxed) {
                    return;
                }
                if let Ok(target) = TcpStream::connect(("127.0.0.1", target)) {
                    join(source, target, &theirs);
                }
            }
        });
        Self { port, state }
    }

    /// Lets messages take so long from now on.
    pub(super) fn delay(&self, delay_ms: u64) {
        self.state.delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    pub(super) fn cut(&self) {
        self.state.is_cut.store(true, Ordering::SeqCst);
    }

    /// Ends a cut. What it has held up arrives late, or never if the connections `break`.
    pub(super) fn mend(&self, breaks: bool) {
        let breaks = u64::from(breaks);
        self.state.breaks.fetch_add(breaks, Ordering::SeqCst);
        self.state.is_cut.store(false, Ordering::SeqCst);
    }

    /// Chunks that cuts have held up so far.
    pub(super) fn held(&self) -> u64 {
        self.state.held.load(Ordering::Relaxed)
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.state.is_closed.store(true, Ordering::SeqCst);
        self.mend(true);
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

fn join(source: TcpStream, target: TcpStream, state: &Arc<State>) {
    let (Ok(back), Ok(answers)) = (source.try_clone(), target.try_clone()) else {
        return;
    };
    let _ = target.set_nodelay(true);
    let state = Arc::clone(state);
    std::thread::spawn(move || carry(source, target, Some(&state)));
    std::thread::spawn(move || carry(answers, back, None));
}

/// Carries bytes until one end closes. Answers of the handshake pass a cut: it has one direction.
fn carry(mut source: TcpStream, mut target: TcpStream, state: Option<&State>) {
    let mut chunk = vec![0; 1 << 16];
    let breaks = || state.map_or(0, |state| state.breaks.load(Ordering::SeqCst));
    let begin = breaks();
    loop {
        let count = source.read(&mut chunk).unwrap_or(0);
        let delay_ms = state.map_or(0, |state| state.delay_ms.load(Ordering::Relaxed));
        std::thread::sleep(Duration::from_millis(delay_ms));
        if let Some(state) = state
            && state.is_cut.load(Ordering::SeqCst)
        {
            state.held.fetch_add(1, Ordering::Relaxed);
            while state.is_cut.load(Ordering::SeqCst) {
                std::thread::sleep(Duration::from_millis(2));
            }
        }
        if count == 0 || breaks() != begin || target.write_all(&chunk[..count]).is_err() {
            break;
        }
    }
    let _ = source.shutdown(Shutdown::Both);
    let _ = target.shutdown(Shutdown::Both);
}
