//! Integration tests of TLS links and certificate files.

use std::convert::Infallible;
use std::fs;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd,
};
use runtime::internal::UntrustedCertificate;
use runtime::{Config, Error, Runtime, Stream, Tls, TlsClient};
use tempfile::TempDir;
use testkit::sockets::{WAIT_MAX, listen, wait};
use transport::{Bytes, Context, Input, NodeId, Process, Recover, Stored, Time};

use crate::fake_peer::read_frame;

/// Sends each request to all peers, and emits what it receives.
struct Broadcaster(Vec<NodeId>);

impl Process for Broadcaster {
    type Message = (u64, Bytes);
    type Request = (u64, usize);
    type Event = (u64, usize);
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request((number, len)) => {
                let padding = Bytes::from(vec![7; len]);
                let peers = self.0.iter();
                peers.for_each(|&peer| cx.send(peer, (number, padding.clone())));
            }
            Input::Message { message, .. } => cx.emit((message.0, message.1.len())),
            _ => {}
        }
    }

    fn deadline(&self) -> Option<Time> {
        None
    }
}

impl Recover for Broadcaster {
    type Config = Vec<NodeId>;
    type Error = Infallible;

    fn recover(peers: &Vec<NodeId>, _: Vec<Stored<()>>) -> Result<Self, Infallible> {
        Ok(Self(peers.clone()))
    }
}

/// A certificate authority, with a directory for its files.
struct Authority {
    dir: TempDir,
    issuer: CertifiedIssuer<'static, KeyPair>,
}

impl Authority {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("ca.pem"), issuer.pem()).unwrap();
        Self { dir, issuer }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Writes `NAME.pem` and `NAME.key`.
    fn sign(&self, name: &str, host: &str, year: i32) {
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        params.not_after = date_time_ymd(year, 1, 1);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.issuer).unwrap();
        fs::write(self.file(&format!("{name}.pem")), certificate.pem()).unwrap();
        fs::write(self.file(&format!("{name}.key")), key.serialize_pem()).unwrap();
    }

    fn tls(&self) -> Tls {
        self.sign("node", "127.0.0.1", 4_000);
        let [ca, certificate, key] = ["ca.pem", "node.pem", "node.key"].map(|name| self.file(name));
        Tls::read(ca, certificate, key).unwrap()
    }
}

struct Node {
    runtime: Runtime<Broadcaster>,
    events: Receiver<(u64, usize)>,
    _dir: TempDir,
}

impl Node {
    /// Starts a node with one configured peer.
    fn start(id: u32, tls: Option<Tls>, peer: SocketAddr) -> Self {
        Self::listen(id, tls, peer, listen())
    }

    fn listen(id: u32, tls: Option<Tls>, peer: SocketAddr, listener: TcpListener) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (sender, events) = mpsc::channel();
        let peer_id = NodeId(3 - id);
        let config = Config::new("test", NodeId(id), dir.path(), listener);
        let mut config = config.segment_bytes(8_192).peer(peer_id, peer);
        if let Some(tls) = tls {
            config = config.tls(tls);
        }
        let handler = move |event| {
            let _ = sender.send(event);
        };
        Self {
            runtime: Runtime::start(config, &vec![peer_id], handler).unwrap(),
            events,
            _dir: dir,
        }
    }

    fn down(&self) -> Option<String> {
        self.runtime.status().unwrap().links[0].down.clone()
    }

    fn refused(&self) -> u64 {
        self.runtime.status().unwrap().refused
    }
}

#[test]
fn dial_by_name_requires_certificate_for_name() {
    let authority = Authority::new("cluster");
    authority.sign("named", "localhost", 4_000);
    let [ca, pem, key] = ["ca.pem", "named.pem", "named.key"].map(|name| authority.file(name));
    let named = Node::start(1, Some(Tls::read(ca, pem, key).unwrap()), dead_address());
    let unnamed = Node::start(1, Some(authority.tls()), dead_address());
    let dialling = Node::start(2, Some(authority.tls()), dead_address());
    let dial = |node: &Node| {
        let name = format!("localhost:{}", node.runtime.address().port());
        dialling.runtime.connect_by_name(NodeId(1), &name);
        assert_eq!(dialling.runtime.status().unwrap().links[0].name, Some(name));
    };

    dial(&unnamed);
    wait("a rejection", || dialling.down().expect("link must stay down").contains("certificate"));
    dial(&named);
    wait("the link", || dialling.down().is_none());
}

#[test]
fn ip_certificate_is_accepted_when_enabled() {
    let authority = Authority::new("cluster");
    authority.sign("other", "127.0.0.9", 4_000);
    let [ca, pem, key] = ["ca.pem", "other.pem", "other.key"].map(|name| authority.file(name));
    let other = Node::start(1, Some(Tls::read(ca, pem, key).unwrap()), dead_address());
    let unnamed = Node::start(1, Some(authority.tls()), dead_address());
    let dialling = Node::start(2, Some(authority.tls().accept_ip_certificates()), dead_address());
    let name = |node: &Node| format!("localhost:{}", node.runtime.address().port());
    dialling.runtime.connect_by_name(NodeId(1), name(&other));
    wait("a rejection", || dialling.down().expect("link must stay down").contains("certificate"));
    dialling.runtime.connect_by_name(NodeId(1), name(&unnamed));
    wait("the link", || dialling.down().is_none());
}

fn dead_address() -> SocketAddr {
    "127.0.0.1:1".parse().unwrap()
}

/// Node 2 dials node 1. Returns the reason why the link is down, and the number of connections that
/// node 1 rejected.
fn rejection(listening: Option<Tls>, dialling: Option<Tls>) -> (String, u64) {
    let one = Node::start(1, listening, dead_address());
    let two = Node::start(2, dialling, one.runtime.address());
    let mut reason = String::new();
    wait("a rejection", || {
        reason = two.down().expect("link must stay down");
        reason != "not connected yet" && one.refused() > 0
    });
    (reason, one.refused())
}

#[test]
fn messages_of_any_size_arrive_in_order() {
    let authority = Authority::new("ours");
    let tls = authority.tls();
    let listener = listen();
    let address = listener.local_addr().unwrap();
    let one = Node::start(1, Some(tls.clone()), address);
    let two = Node::listen(2, Some(tls), one.runtime.address(), listener);
    wait("both links", || one.down().is_none() && two.down().is_none());

    // The messages exceed the socket buffers, which forces partial writes.
    let lens = [0, 1, 16_000, 70_000, 1 << 20, 3, 5 << 20, 100];
    for (node, other) in [(&one, &two), (&two, &one)] {
        for (number, len) in (0..).zip(lens) {
            node.runtime.request((number, len)).unwrap();
        }
        for (number, len) in (0..).zip(lens) {
            let event = other.events.recv_timeout(WAIT_MAX);
            assert_eq!(event, Ok((number, len)));
        }
        assert_eq!(node.refused(), 0);
    }
}

/// A blocking TLS stream.
struct Blocking {
    stream: Stream<TcpStream>,
    input: Vec<u8>,
}

impl Read for Blocking {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.input.is_empty() && self.stream.receive(&mut [0; 1 << 16], &mut self.input)? > 0
        {
        }
        let count = self.input.as_slice().read(out)?;
        self.input.drain(..count);
        Ok(count)
    }
}

impl Write for Blocking {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

#[test]
fn untrusted_certificate_is_rejected_and_counted() {
    let (ours, theirs) = (Authority::new("ours"), Authority::new("theirs"));
    theirs.sign("node", "127.0.0.1", 4_000);
    // The peer trusts our authority, but its own certificate is from another one.
    let both = ours.issuer.pem() + &theirs.issuer.pem();
    fs::write(theirs.file("both.pem"), both).unwrap();
    let [ca, certificate, key] = ["both.pem", "node.pem", "node.key"].map(|name| theirs.file(name));
    let untrusted = Tls::read(ca, certificate, key).unwrap();
    let (reason, refused) = rejection(Some(ours.tls()), Some(untrusted));
    assert!(refused > 0);
    assert_eq!(reason, "it refuses the certificate of this side: UnknownCA");
}

#[test]
fn dial_rejects_wrong_authority_or_address() {
    let (ours, theirs) = (Authority::new("ours"), Authority::new("theirs"));
    let (reason, _) = rejection(Some(theirs.tls()), Some(ours.tls()));
    assert_eq!(reason, "the certificate was not signed by this authority");

    ours.sign("other", "10.0.0.9", 4_000);
    let [ca, certificate, key] = ["ca.pem", "other.pem", "other.key"].map(|name| ours.file(name));
    let other = Tls::read(ca, certificate, key).unwrap();
    let (reason, _) = rejection(Some(other), Some(ours.tls()));
    assert!(reason.contains("10.0.0.9"), "{reason}");
}

#[test]
fn tls_mismatch_is_reported_in_both_directions() {
    let authority = Authority::new("ours");
    let (reason, _) = rejection(Some(authority.tls()), None);
    assert_eq!(reason, "it accepts only TLS links");
    let (reason, _) = rejection(None, Some(authority.tls()));
    assert!(reason.contains("does not speak TLS"), "{reason}");
}

#[test]
fn invalid_files_produce_specific_errors() {
    let (ours, theirs) = (Authority::new("ours"), Authority::new("theirs"));
    ours.sign("node", "127.0.0.1", 4_000);
    ours.sign("old", "127.0.0.1", 2_020);
    ours.sign("second", "127.0.0.1", 4_000);
    fs::write(ours.file("text.pem"), "no certificate").unwrap();
    fs::write(ours.file("theirs.pem"), theirs.issuer.pem()).unwrap();
    fs::write(ours.file("ca.key"), ours.issuer.key().serialize_pem()).unwrap();
    let not_found = fs::read(ours.file("absent.pem")).unwrap_err().to_string();

    for (files, culprit_index, reason) in [
        (["absent.pem", "node.pem", "node.key"], 0, not_found.as_str()),
        (["text.pem", "node.pem", "node.key"], 0, "no certificate in"),
        (["ca.pem", "text.pem", "node.key"], 1, "no certificate in"),
        (["ca.pem", "node.pem", "text.pem"], 2, "no key in"),
        (["ca.pem", "node.pem", "second.key"], 2, "not the key of"),
        (["ca.pem", "old.pem", "old.key"], 1, "has expired"),
        (["theirs.pem", "node.pem", "node.key"], 1, "was not signed"),
        (["ca.pem", "ca.pem", "ca.key"], 1, "that of an authority"),
    ] {
        let paths = files.map(|name| ours.file(name));
        let error = Tls::read(&paths[0], &paths[1], &paths[2]).unwrap_err();
        let Error::Certificate { file, reason: text } = &error else {
            panic!("{error:?}");
        };
        assert_eq!(Path::new(file), paths[culprit_index], "{error}");
        assert!(text.contains(reason), "{files:?}: {error}");
    }

    let error = ours.tls().check_host("10.0.0.9").unwrap_err();
    assert!(error.to_string().contains("127.0.0.1"), "{error}");
    ours.tls().check_host("127.0.0.1").unwrap();
}

#[test]
fn replace_updates_expiry_of_all_clones() {
    let authority = Authority::new("ours");
    let [ca, certificate, key] =
        ["ca.pem", "node.pem", "node.key"].map(|name| authority.file(name));
    let read = |year| {
        authority.sign("node", "127.0.0.1", year);
        Tls::read(&ca, &certificate, &key).unwrap()
    };
    let (tls, new) = (read(2_100), read(2_101));
    let shared = tls.clone();

    // 1 January 2100 and 2101 in seconds since 1970, as `date -u -d 2100-01-01 +%s` prints them.
    let expires = |tls: &Tls| tls.expires().and_then(|end| end.duration_since(UNIX_EPOCH).ok());
    assert_eq!(expires(&shared), Some(Duration::from_secs(4_102_444_800)));
    tls.replace(&new);
    assert_eq!(expires(&shared), Some(Duration::from_secs(4_133_980_800)));
}

#[test]
fn wrong_issuer_or_name_is_an_untrusted_certificate() {
    let ours = Authority::new("ours");
    let theirs = Authority::new("theirs");
    for (authority, host) in [(&theirs, "127.0.0.1"), (&ours, "10.0.0.9")] {
        let tls = ours.tls();
        let listener = listen();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        socket.set_read_timeout(Some(WAIT_MAX)).unwrap();
        let accepted = Stream::accept(listener.accept().unwrap().0, Some(&tls)).unwrap();
        let server = std::thread::spawn(move || receive_error(accepted));

        let trusted = TlsClient::read(authority.file("ca.pem")).unwrap();
        let mut client = Stream::connect(socket, Some(&trusted), host).unwrap();
        client.flush().unwrap();
        let error = receive_error(client);
        assert!(error.get_ref().is_some_and(|it| it.is::<UntrustedCertificate>()), "{error}");
        server.join().unwrap();
    }
}

/// Receives until the handshake fails.
fn receive_error(mut stream: Stream<TcpStream>) -> io::Error {
    loop {
        match stream.receive(&mut [0; 4_096], &mut Vec::new()) {
            Ok(count) => assert_ne!(count, 0, "the stream ended without an error"),
            Err(error) => return error,
        }
    }
}

#[test]
fn stream_handles_single_byte_writes() {
    let authority = Authority::new("ours");
    let tls = authority.tls();
    let listener = listen();
    let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let slow = BytewiseSocket(socket);
    let trusted = TlsClient::read(authority.file("ca.pem")).unwrap();
    let mut client = Stream::connect(slow, Some(&trusted), "127.0.0.1").unwrap();

    let server = std::thread::spawn(move || {
        let mut stream = Stream::accept(listener.accept().unwrap().0, Some(&tls)).unwrap();
        let mut input = Vec::new();
        while !input.ends_with(b"\n") {
            assert_ne!(stream.receive(&mut [0; 64], &mut input).unwrap(), 0);
        }
        stream.write_all(&input).unwrap();
        stream.flush().unwrap();
        stream.close();
    });

    client.write_all(b"hello\n").unwrap();
    client.flush().unwrap();
    let mut reply = Vec::new();
    while client.receive(&mut [0; 7], &mut reply).unwrap() > 0 {}
    assert_eq!(reply, b"hello\n");
    server.join().unwrap();
}

#[test]
fn close_notify_ends_stream_on_open_socket() {
    let authority = Authority::new("ours");
    let tls = authority.tls();
    let listener = listen();
    let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    socket.set_read_timeout(Some(WAIT_MAX)).unwrap();
    let trusted = TlsClient::read(authority.file("ca.pem")).unwrap();
    let mut client = Stream::connect(socket, Some(&trusted), "127.0.0.1").unwrap();

    let socket = listener.accept().unwrap().0;
    socket.set_nonblocking(true).unwrap();
    let mut socket = mio::net::TcpStream::from_std(socket);
    let mut poll = mio::Poll::new().unwrap();
    poll.registry().register(&mut socket, mio::Token(0), mio::Interest::READABLE).unwrap();
    let mut stream = Stream::accept(socket, Some(&tls)).unwrap();
    let (mut events, mut input) = (mio::Events::with_capacity(8), Vec::new());
    let mut poll_and_read = |stream: &mut Stream, input: &mut Vec<u8>| {
        poll.poll(&mut events, Some(WAIT_MAX)).unwrap();
        assert!(!events.is_empty(), "timed out without EOF after {input:?}");
        events.iter().for_each(|event| stream.on_event(event));
        while stream.is_readable() {
            stream.read_chunk(&mut [0; 4_096], input)?;
        }
        io::Result::Ok(())
    };

    let client = std::thread::spawn(move || {
        client.write_all(b"first").unwrap();
        let mut reply = Vec::new();
        while reply.is_empty() {
            client.receive(&mut [0; 4_096], &mut reply).unwrap();
        }
        client
    });
    while input != b"first" {
        poll_and_read(&mut stream, &mut input).unwrap();
    }

    stream.write_all(b"reply").unwrap();
    let mut client = client.join().unwrap();
    client.write_all(b", last").unwrap();
    client.close();
    let end = loop {
        if let Err(error) = poll_and_read(&mut stream, &mut input) {
            break error.kind();
        }
    };
    assert_eq!(end, io::ErrorKind::UnexpectedEof);
    assert_eq!(input, b"first, last");

    // The client waits for the server's closing alert, like Python's `SSLSocket.unwrap`.
    stream.close();
    while client.receive(&mut [0; 64], &mut Vec::new()).unwrap() > 0 {}
}

/// A socket that writes one byte at a time.
struct BytewiseSocket(TcpStream);

impl Read for BytewiseSocket {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.0.read(bytes)
    }
}

impl Write for BytewiseSocket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(&bytes[..bytes.len().min(1)])
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An outsider with a certificate of the same authority is dialled, and passes every frame on.
#[test]
fn proof_cannot_be_relayed_to_another_session() {
    let tls = Authority::new("ours").tls();
    let relay = listen();
    let listener = Node::start(2, Some(tls.clone()), listen().local_addr().unwrap());
    let caller = Node::start(1, Some(tls.clone()), relay.local_addr().unwrap());

    let inbound = Stream::accept(relay.accept().unwrap().0, Some(&tls));
    let outbound = TcpStream::connect(listener.runtime.address()).unwrap();
    let outbound = Stream::connect(outbound, Some(&tls.client()), "127.0.0.1");
    let mut ends =
        [inbound, outbound].map(|it| Blocking { stream: it.unwrap(), input: Vec::new() });

    // The opening with its nonce, the challenge, the proof and the answer.
    for source in [0, 0, 1, 0, 1] {
        let frame = read_frame(&mut ends[source]);
        ends[1 - source].write_all(&frame).unwrap();
    }
    wait("the rejection", || caller.down().is_some_and(|it| it.contains("another secret")));
}
