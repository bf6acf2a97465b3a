//! Tests of a connection with TLS, without the heartbeats that would flush it.

use std::net::TcpListener;
use std::time::Instant;

use super::*;
use crate::links::CHUNK_BYTES;

const WAIT_MAX: Duration = Duration::from_secs(30);

fn tls() -> Tls {
    let mut authority = rcgen::CertificateParams::default();
    authority.distinguished_name.push(rcgen::DnType::CommonName, "authority");
    authority.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = || rcgen::KeyPair::generate().unwrap();
    let issuer = rcgen::CertifiedIssuer::self_signed(authority, key()).unwrap();

    let key = key();
    let node = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    let certificate = node.signed_by(&key, &issuer).unwrap();

    let dir = tempfile::tempdir().unwrap();
    let files = [("ca", issuer.pem()), ("node", certificate.pem()), ("key", key.serialize_pem())];
    let [authority, certificate, key] = files.map(|(name, pem)| {
        std::fs::write(dir.path().join(name), pem).unwrap();
        dir.path().join(name)
    });
    Tls::read(authority, certificate, key).unwrap()
}

fn stream(connection: &mut Connection) -> &mut Stream {
    let Socket::Connected(stream) = &mut connection.socket else { panic!("not connected") };
    stream
}

#[test]
fn last_buffered_message_is_flushed() {
    let (tls, listener) = (tls(), TcpListener::bind("127.0.0.1:0").unwrap());
    let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let accepted = listener.accept().unwrap().0;
    accepted.set_nonblocking(true).unwrap();
    let poll = mio::Poll::new().unwrap();
    let accepted = TcpStream::from_std(accepted);
    let mut sender = Connection::inbound(accepted, poll.registry(), Token(1), Some(&tls)).unwrap();
    let mut receiver = Stream::connect(socket, Some(&tls.client()), "127.0.0.1").unwrap();

    // Plain text arrives once the handshake is complete.
    let (mut scratch, mut received) = (vec![0; CHUNK_BYTES], Vec::new());
    let until = Instant::now() + WAIT_MAX;
    receiver.write_all(b"x").unwrap();
    while received.is_empty() {
        assert!(Instant::now() < until, "no handshake");
        receiver.read_chunk(&mut scratch, &mut received).unwrap();
        stream(&mut sender).read_chunk(&mut scratch, &mut received).unwrap();
    }

    // Fill the socket, so that only the TLS session holds the end of the last message.
    let mut expected = received.len();
    while !stream(&mut sender).has_unsent() {
        sender.queue.buffer(false).extend([7; 10_000]);
        expected += 10_000;
        sender.flush().unwrap();
    }
    assert!(sender.queue.is_empty());

    while received.len() < expected {
        assert!(Instant::now() < until, "the last message is incomplete");
        receiver.read_chunk(&mut scratch, &mut received).unwrap();
        sender.is_writable = true;
        sender.flush().unwrap();
    }
}

#[test]
#[cfg(target_os = "linux")]
fn backlog_stays_in_the_queue() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    socket2::SockRef::from(&listener).set_recv_buffer_size(32 << 10).unwrap();
    let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let _receiver = listener.accept().unwrap();
    let poll = mio::Poll::new().unwrap();
    let mut sender = Connection::inbound(socket, poll.registry(), Token(1), None).unwrap();

    let mut written = 0;
    while sender.queue.is_empty() {
        sender.queue.buffer(false).extend([7; 10_000]);
        written += 10_000;
        sender.flush().unwrap();
    }
    assert!(written < 300_000, "{written}");
}
