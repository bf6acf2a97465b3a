//! A peer that completes the handshake, and then leaves its connection to the test.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};

use runtime::internal::lifecycle::{Action, ConnectionId, Lifecycle, MemoryFiles, Route, Settings};
use transport::environment::ClusterIdentity;
use transport::{NodeId, Time, Token};

/// The node under test.
const NODE: NodeId = NodeId(1);

/// A node of the cluster `test`, without a secret. It supports only cluster version 0.
pub(crate) struct FakePeer(Lifecycle);

impl FakePeer {
    pub(crate) fn new(id: NodeId) -> Self {
        let mut lifecycle = Lifecycle::new(Settings::new("test"), 7, Time::ZERO);
        let view = ClusterIdentity::default();
        lifecycle.open(id, Token::NONE, view, &mut MemoryFiles::new()).unwrap();
        Self(lifecycle)
    }

    /// Takes connections from `accept` until a link opens. The first ones store the storage IDs.
    pub(crate) fn accept<S: Read + Write>(&mut self, mut accept: impl FnMut() -> S) -> S {
        loop {
            let mut stream = accept();
            let id = self.0.accepted(Ipv4Addr::LOCALHOST.into());
            if self.shake_hands(id, &mut stream) {
                return stream;
            }
        }
    }

    /// Dials the node once. Returns `None` unless the link opens.
    pub(crate) fn dial(&mut self, address: SocketAddr) -> Option<TcpStream> {
        self.0.disconnect(NODE);
        self.0.connect(NODE, address.to_string());
        self.0.tick(Time::ZERO, Time::ZERO);
        let mut actions = std::iter::from_fn(|| self.0.next_action());
        let id =
            actions.find_map(|it| if let Action::Dial(id, _) = it { Some(id) } else { None })?;

        let mut stream = TcpStream::connect(address).unwrap();
        self.0.connected(id);
        self.shake_hands(id, &mut stream).then_some(stream)
    }

    fn shake_hands(&mut self, id: ConnectionId, stream: &mut (impl Read + Write)) -> bool {
        let mut unread = Vec::new();
        loop {
            let mut is_closed = false;
            while let Some(action) = self.0.next_action() {
                match action {
                    Action::Send(_, bytes) => stream.write_all(&bytes).unwrap(),
                    Action::Store(file, _) => self.0.stored(file, Ok(())),
                    Action::Close(_) => is_closed = true,
                    other => panic!("unexpected {other:?}"),
                }
            }
            if is_closed || self.0.route(NODE) == Route::Send(id) {
                return !is_closed;
            }

            unread.extend(read_frame(stream));
            unread.drain(..self.0.received(id, &unread));
        }
    }
}

/// The next frame, with its header of 9 bytes.
pub(crate) fn read_frame(stream: &mut impl Read) -> Vec<u8> {
    let mut frame = vec![0; 9];
    stream.read_exact(&mut frame).unwrap();
    let length = u32::from_le_bytes(*frame.first_chunk().unwrap());
    frame.resize(9 + length as usize, 0);
    stream.read_exact(&mut frame[9..]).unwrap();
    frame
}
