//! TCP proxies between members: each carries one direction of a link, and can be cut.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// A TCP proxy that forwards connections to another port.
pub(crate) struct Proxy {
    pub(crate) port: u16,
    state: Arc<State>,
}

#[derive(Default)]
struct State {
    is_cut: AtomicBool,
    /// The number of cuts that ended by closing the connections, which loses the data in flight.
    breaks: AtomicU64,
    /// The number of chunks that were blocked by a cut.
    held: AtomicU64,
    /// The delay of each chunk.
    delay_ms: AtomicU64,
    is_closed: AtomicBool,
}

impl Proxy {
    /// Starts a proxy to this port, which need not be listening yet.
    pub(crate) fn to(target: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port for the proxy");
        let port = listener.local_addr().expect("an address").port();
        let state = Arc::new(State::default());

        let shared = Arc::clone(&state);
        std::thread::spawn(move || {
            for source in listener.incoming().map_while(Result::ok) {
                if shared.is_closed.load(Ordering::Relaxed) {
                    return;
                }
                if let Ok(target) = TcpStream::connect(("127.0.0.1", target)) {
                    spawn_forwarders(source, target, &shared);
                }
            }
        });
        Self { port, state }
    }

    /// Sets the delay of all further messages.
    pub(crate) fn delay(&self, delay_ms: u64) {
        self.state.delay_ms.store(delay_ms, Ordering::Relaxed);
    }

    pub(crate) fn cut(&self) {
        self.state.is_cut.store(true, Ordering::SeqCst);
    }

    /// Ends a cut. The blocked data arrives late, or is lost if `breaks` closes the connections.
    pub(crate) fn heal(&self, breaks: bool) {
        let breaks = u64::from(breaks);
        self.state.breaks.fetch_add(breaks, Ordering::SeqCst);
        self.state.is_cut.store(false, Ordering::SeqCst);
    }

    /// The number of chunks that cuts have blocked so far.
    pub(crate) fn held(&self) -> u64 {
        self.state.held.load(Ordering::Relaxed)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.state.is_closed.store(true, Ordering::SeqCst);
        self.heal(true);
        // Wake the thread that is blocked in `accept`.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

fn spawn_forwarders(source: TcpStream, target: TcpStream, state: &Arc<State>) {
    let (Ok(back), Ok(responses)) = (source.try_clone(), target.try_clone()) else {
        return;
    };
    let _ = target.set_nodelay(true);
    let state = Arc::clone(state);
    std::thread::spawn(move || forward(source, target, Some(&state)));
    std::thread::spawn(move || forward(responses, back, None));
}

/// Forwards bytes until one side closes. A cut is one-way, so handshake responses still pass.
fn forward(mut source: TcpStream, mut target: TcpStream, state: Option<&State>) {
    let mut chunk = vec![0; 1 << 16];
    let breaks = || state.map_or(0, |state| state.breaks.load(Ordering::SeqCst));
    let initial_breaks = breaks();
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
        if count == 0 || breaks() != initial_breaks || target.write_all(&chunk[..count]).is_err() {
            break;
        }
    }

    let _ = source.shutdown(Shutdown::Both);
    let _ = target.shutdown(Shutdown::Both);
}
