//! TCP connections on the simulator's network, which drops, duplicates and reorders packets.
//!
//! Each direction of a connection is a queue that both ends share. A packet carries only a position
//! in that queue, and its arrival delivers everything up to that position. A stream is therefore
//! ordered and complete until it breaks, and acknowledgements need no events.
//!
//! | state of a socket | action at each tick |
//! |---|---|
//! | undelivered items | retransmit, even after a close |
//! | undelivered items, or a closed peer, for five seconds | break the connection |
//! | held by a proxy whose delay has expired | deliver the queued frames |

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use transport::NodeId;

/// The retransmission timeout.
pub(crate) const TICK: Duration = Duration::from_millis(200);

/// The user timeout and the keepalive timeout of the runtime's sockets.
const SILENT_TICKS_MAX: u32 = 25;

/// The items that precede a greeting: the open, and the frame with the dialler's nonce.
const ITEMS_BEFORE_GREETING: u64 = 2;

/// One end of a connection. The dialling end has an even number, and its peer has the next number.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
pub(crate) struct Socket(u32);

/// A packet of a simulated TCP connection.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub struct Packet {
    source: Socket,
    /// The number of items that the source had queued.
    position: u64,
}

/// A notification for the process that owns a socket.
pub(crate) enum Arrival<F> {
    /// The peer has accepted the connection that this process dialled.
    Connected,
    /// A peer has dialled this process.
    Accepted,
    Frame(F),
    Closed,
}

enum Item<F> {
    Open,
    Frame(F),
    Close,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum State {
    /// The first packet has not arrived.
    Unknown,
    Open,
    Closed,
}

/// A proxy in front of an accepted socket, with its delay in ticks.
#[derive(Clone, Copy)]
enum Proxy {
    /// It forwards the items that precede the greeting.
    Forwarding(u32),
    /// It has the greeting, and has reset the dialler's end.
    Holding(u32),
}

struct End<F> {
    host: NodeId,
    state: State,
    proxy: Option<Proxy>,
    outgoing: VecDeque<Item<F>>,
    delivered: u64,
    silent_ticks: u32,
    is_reset: bool,
}

/// All connections of a run.
pub(crate) struct Network<F> {
    ends: Vec<End<F>>,
    /// The address that each connection was dialled at.
    addresses: Vec<String>,
    hosts: Vec<Stack>,
}

/// The sockets of one host.
#[derive(Clone, Default)]
struct Stack {
    /// The sockets that are open or have undelivered items.
    active: Vec<Socket>,
    /// The sockets that must send a packet at the end of the step.
    unsent: Vec<Socket>,
    /// The delay of the next greeting to this host, in ticks.
    proxy_ticks: Option<u32>,
}

impl Socket {
    pub(crate) const fn peer(self) -> Self {
        Self(self.0 ^ 1)
    }

    pub(crate) const fn has_dialled(self) -> bool {
        self.0.is_multiple_of(2)
    }

    const fn connection(self) -> usize {
        self.0 as usize / 2
    }
}

impl Packet {
    pub(crate) fn describe(&self) -> String {
        format!("tcp       connection {}, to item {}", self.source.connection(), self.position)
    }
}

impl<F> Network<F> {
    pub(crate) fn new(hosts: usize) -> Self {
        Self { ends: Vec::new(), addresses: Vec::new(), hosts: vec![Stack::default(); hosts] }
    }

    /// Opens a connection to `address`, which resolves to `target`.
    pub(crate) fn dial(&mut self, source: NodeId, target: NodeId, address: &str) -> Socket {
        let socket = Socket(self.ends.len() as u32);
        for (host, state) in [(source, State::Open), (target, State::Unknown)] {
            self.ends.push(End {
                host,
                state,
                proxy: None,
                outgoing: VecDeque::new(),
                delivered: 0,
                silent_ticks: 0,
                is_reset: false,
            });
        }
        self.addresses.push(address.to_owned());

        self.stack(source).active.push(socket);
        self.queue(socket, Item::Open);
        socket
    }

    pub(crate) fn send(&mut self, socket: Socket, frame: F) {
        if self.is_open(socket) {
            self.queue(socket, Item::Frame(frame));
        }
    }

    pub(crate) fn close(&mut self, socket: Socket) {
        if self.end(socket).state != State::Closed {
            self.end_mut(socket).state = State::Closed;
            self.queue(socket, Item::Close);
        }
    }

    /// Closes the sockets of a process that has exited.
    pub(crate) fn close_all(&mut self, host: NodeId) {
        for socket in self.stack(host).active.clone() {
            if self.is_open(socket) {
                self.close(socket);
            }
        }
    }

    /// Drops the sockets of a host after a power failure. Its peers are not notified.
    pub(crate) fn crash(&mut self, host: NodeId) {
        for socket in self.stack(host).active.clone() {
            self.close(socket);
        }
        *self.stack(host) = Stack::default();
    }

    /// Resets the connection of a socket. Both ends detect this at their next tick.
    pub(crate) fn reset(&mut self, socket: Socket) {
        for socket in [socket, socket.peer()] {
            self.end_mut(socket).is_reset = true;
        }
    }

    /// Routes the next connection to `host` through a proxy that delays its greeting.
    pub(crate) fn delay_next(&mut self, host: NodeId, delay: Duration) {
        self.stack(host).proxy_ticks = Some(delay.div_duration_f32(TICK) as u32);
    }

    /// Handles a packet. `listener` is the address on which the receiving host listens, if any.
    pub(crate) fn receive(
        &mut self,
        packet: Packet,
        listener: Option<&str>,
        arrivals: &mut VecDeque<(Socket, Arrival<F>)>,
    ) {
        let socket = packet.source.peer();
        if self.end(socket).state == State::Unknown {
            let host = self.host(socket);
            self.stack(host).active.push(socket);
            if self.accept(socket, listener, arrivals) {
                let ticks = self.stack(host).proxy_ticks.take();
                self.end_mut(socket).proxy = ticks.map(Proxy::Forwarding);
                self.queue(socket, Item::Open);
            }
        }

        match self.end(socket).state {
            State::Open => match self.end(socket).proxy {
                Some(Proxy::Holding(_)) => {}
                Some(Proxy::Forwarding(ticks)) if packet.position > ITEMS_BEFORE_GREETING => {
                    self.end_mut(socket).proxy = Some(Proxy::Holding(ticks));
                    self.end_mut(packet.source).is_reset = true;
                }
                _ => self.deliver(socket, packet.position, arrivals),
            },
            // Notify the sender of the close, like a TCP reset.
            State::Closed if self.is_open(packet.source) => self.mark_unsent(socket),
            State::Closed | State::Unknown => {}
        }
    }

    /// Runs the timers of a host's sockets.
    pub(crate) fn tick(&mut self, host: NodeId, arrivals: &mut VecDeque<(Socket, Arrival<F>)>) {
        let mut active = std::mem::take(&mut self.stack(host).active);
        active.retain(|&socket| {
            match self.end(socket).proxy.filter(|_| self.is_open(socket)) {
                Some(Proxy::Holding(0)) => self.release(socket, arrivals),
                Some(Proxy::Holding(ticks)) => {
                    self.end_mut(socket).proxy = Some(Proxy::Holding(ticks - 1));
                }
                _ => return self.retransmit(socket, arrivals),
            }
            true
        });
        self.stack(host).active = active;
    }

    /// The next packet that a host has to send, and its receiver.
    pub(crate) fn next_packet(&mut self, host: NodeId) -> Option<(NodeId, Packet)> {
        let source = self.stack(host).unsent.pop()?;
        let end = self.end(source);
        let position = end.delivered + end.outgoing.len() as u64;
        Some((self.host(source.peer()), Packet { source, position }))
    }

    pub(crate) fn is_open(&self, socket: Socket) -> bool {
        self.end(socket).state == State::Open
    }

    pub(crate) fn host(&self, socket: Socket) -> NodeId {
        self.end(socket).host
    }

    /// Whether a host has sockets that need ticks.
    pub(crate) fn is_active(&self, host: NodeId) -> bool {
        !self.hosts[host.0 as usize].active.is_empty()
    }

    /// The open inbound connections of a host.
    pub(crate) fn inbound(&self, host: NodeId) -> Vec<Socket> {
        let sockets = self.hosts[host.0 as usize].active.iter().copied();
        sockets.filter(|&socket| !socket.has_dialled() && self.is_open(socket)).collect()
    }

    /// Returns `false` if the connection is refused.
    fn accept(
        &mut self,
        socket: Socket,
        listener: Option<&str>,
        arrivals: &mut VecDeque<(Socket, Arrival<F>)>,
    ) -> bool {
        if listener != Some(&self.addresses[socket.connection()]) {
            self.close(socket);
            return false;
        }
        self.end_mut(socket).state = State::Open;
        arrivals.push_back((socket, Arrival::Accepted));
        true
    }

    /// Ends the delay of a proxy. If the dialler has closed meanwhile, the close is delivered
    /// later.
    fn release(&mut self, socket: Socket, arrivals: &mut VecDeque<(Socket, Arrival<F>)>) {
        self.end_mut(socket).proxy = None;
        let source = self.end(socket.peer());
        let waiting = source.outgoing.iter().filter(|item| !matches!(item, Item::Close));
        self.deliver(socket, source.delivered + waiting.count() as u64, arrivals);
    }

    fn deliver(
        &mut self,
        socket: Socket,
        position: u64,
        arrivals: &mut VecDeque<(Socket, Arrival<F>)>,
    ) {
        let source = self.end_mut(socket.peer());
        while source.delivered < position {
            let item = source.outgoing.pop_front().expect("a packet refers only to queued items");
            source.delivered += 1;
            source.silent_ticks = 0;
            match item {
                Item::Open if socket.has_dialled() => {
                    arrivals.push_back((socket, Arrival::Connected));
                }
                Item::Open => {}
                Item::Frame(frame) => arrivals.push_back((socket, Arrival::Frame(frame))),
                Item::Close => arrivals.push_back((socket, Arrival::Closed)),
            }
        }
    }

    /// Returns `false` once the socket needs no more ticks.
    fn retransmit(
        &mut self,
        socket: Socket,
        arrivals: &mut VecDeque<(Socket, Arrival<F>)>,
    ) -> bool {
        let is_orphan = self.end(socket.peer()).state == State::Closed;
        let end = self.end_mut(socket);
        let has_undelivered = !end.outgoing.is_empty();
        if has_undelivered || is_orphan {
            end.silent_ticks += 1;
        }

        let is_silent = end.is_reset || end.silent_ticks > SILENT_TICKS_MAX;
        if end.state == State::Closed && (is_silent || is_orphan || !has_undelivered) {
            return false;
        }
        if is_silent {
            arrivals.push_back((socket, Arrival::Closed));
        } else if has_undelivered && end.silent_ticks > 1 {
            self.mark_unsent(socket);
        }
        true
    }

    fn queue(&mut self, socket: Socket, item: Item<F>) {
        self.end_mut(socket).outgoing.push_back(item);
        self.mark_unsent(socket);
    }

    fn mark_unsent(&mut self, socket: Socket) {
        let host = self.host(socket);
        let unsent = &mut self.stack(host).unsent;
        if !unsent.contains(&socket) {
            unsent.push(socket);
        }
    }

    fn end(&self, socket: Socket) -> &End<F> {
        &self.ends[socket.0 as usize]
    }

    fn end_mut(&mut self, socket: Socket) -> &mut End<F> {
        &mut self.ends[socket.0 as usize]
    }

    fn stack(&mut self, host: NodeId) -> &mut Stack {
        &mut self.hosts[host.0 as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIALLER: NodeId = NodeId(0);
    const LISTENER: NodeId = NodeId(1);
    const ADDRESS: &str = "db:1";

    fn names(arrivals: VecDeque<(Socket, Arrival<&'static str>)>) -> Vec<&'static str> {
        let name = |(_, arrival)| match arrival {
            Arrival::Connected => "connected",
            Arrival::Accepted => "accepted",
            Arrival::Frame(frame) => frame,
            Arrival::Closed => "closed",
        };
        arrivals.into_iter().map(name).collect()
    }

    /// Delivers the packets of a host, and returns the arrivals at their receiver.
    fn flush(network: &mut Network<&'static str>, host: NodeId) -> Vec<&'static str> {
        let mut arrivals = VecDeque::new();
        while let Some((_, packet)) = network.next_packet(host) {
            network.receive(packet, Some(ADDRESS), &mut arrivals);
        }
        names(arrivals)
    }

    fn tick(network: &mut Network<&'static str>, host: NodeId, count: u32) -> Vec<&'static str> {
        let mut arrivals = VecDeque::new();
        (0..count).for_each(|_| network.tick(host, &mut arrivals));
        names(arrivals)
    }

    fn connected() -> (Network<&'static str>, Socket) {
        let mut network = Network::new(2);
        let socket = network.dial(DIALLER, LISTENER, ADDRESS);
        assert_eq!(flush(&mut network, DIALLER), ["accepted"]);
        assert_eq!(flush(&mut network, LISTENER), ["connected"]);
        (network, socket)
    }

    #[test]
    fn stream_survives_packet_loss_and_reordering() {
        let (mut network, socket) = connected();
        network.send(socket, "first");
        let (_, late) = network.next_packet(DIALLER).unwrap();
        network.send(socket, "second");
        network.next_packet(DIALLER).unwrap();

        tick(&mut network, DIALLER, 2);
        assert_eq!(flush(&mut network, DIALLER), ["first", "second"]);
        let mut arrivals = VecDeque::new();
        network.receive(late, Some(ADDRESS), &mut arrivals);
        assert!(arrivals.is_empty());
    }

    #[test]
    fn connection_to_wrong_address_is_refused() {
        let mut network = Network::new(2);
        network.dial(DIALLER, LISTENER, "old:1");
        assert!(flush(&mut network, DIALLER).is_empty());
        assert_eq!(flush(&mut network, LISTENER), ["closed"]);
    }

    #[test]
    fn peer_crash_is_detected_by_timeout() {
        let (mut network, _) = connected();
        network.crash(LISTENER);
        assert!(flush(&mut network, LISTENER).is_empty());
        assert!(tick(&mut network, DIALLER, SILENT_TICKS_MAX).is_empty());
        assert_eq!(tick(&mut network, DIALLER, 1), ["closed"]);
    }

    #[test]
    fn proxy_delivers_handshake_after_dialler_closes() {
        let mut network = Network::new(2);
        network.delay_next(LISTENER, 3 * TICK);
        let socket = network.dial(DIALLER, LISTENER, ADDRESS);
        network.send(socket, "nonce");
        assert_eq!(flush(&mut network, DIALLER), ["accepted", "nonce"]);
        assert_eq!(flush(&mut network, LISTENER), ["connected"]);

        network.send(socket, "greeting");
        assert!(flush(&mut network, DIALLER).is_empty());
        assert_eq!(tick(&mut network, DIALLER, 1), ["closed"]);

        network.close(socket);
        assert!(flush(&mut network, DIALLER).is_empty());
        assert!(tick(&mut network, LISTENER, 3).is_empty());
        assert_eq!(tick(&mut network, LISTENER, 1), ["greeting"]);
    }
}
