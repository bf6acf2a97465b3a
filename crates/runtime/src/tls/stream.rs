//! `Stream`: a socket with optional TLS.

use std::io::{self, ErrorKind, Read, Write};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};

use super::session::Session;
use super::{Tls, TlsClient};
use crate::links::Host;

/// The maximum number of bytes encrypted at once. They may be buffered here, in addition to the
/// caller's buffer.
const BATCH_BYTES: usize = 1 << 16;

/// A socket with or without TLS, for links and for a server's client connections. It blocks only if
/// the socket does.
///
/// ```
/// use std::io::{Read, Write};
/// use std::net::{TcpListener, TcpStream};
/// use runtime::Stream;
/// let listener = TcpListener::bind("127.0.0.1:0")?;
/// let mut client = TcpStream::connect(listener.local_addr()?)?;
/// client.write_all(b"hello")?;
/// // With `Some(&tls)` the same lines would decrypt.
/// let mut stream = Stream::accept(listener.accept()?.0, None)?;
/// let (mut scratch, mut input) = ([0; 4_096], Vec::new());
/// stream.receive(&mut scratch, &mut input)?;
/// assert_eq!(input, b"hello");
/// # Ok::<(), std::io::Error>(())
/// ```
#[derive(Debug)]
pub struct Stream<S = mio::net::TcpStream> {
    socket: S,
    session: Option<Box<Session>>,
    is_readable: bool,
}

impl<S: Read + Write> Stream<S> {
    /// Wraps a connection that a client has opened. The client presents no certificate.
    ///
    /// # Errors
    ///
    /// The system's random number generator fails.
    pub fn accept(socket: S, tls: Option<&Tls>) -> io::Result<Self> {
        let session = tls.map(|tls| tls.configs().clients.accept());
        Self::new(socket, session)
    }

    /// Wraps an inbound peer connection.
    pub(crate) fn accept_peer(socket: S, tls: Option<&Tls>) -> io::Result<Self> {
        let session = tls.map(|tls| tls.configs().peers.accept());
        Self::new(socket, session)
    }

    /// Wraps a connection to the server `host`. The TLS handshake proceeds in
    /// [`receive`](Self::receive), and until it is complete, `write` accepts at most 64 KiB.
    ///
    /// # Errors
    ///
    /// No certificate can be valid for `host`.
    pub fn connect(socket: S, tls: Option<&TlsClient>, host: &str) -> io::Result<Self> {
        let session = tls.map(|tls| tls.0.dial(host, None));
        Self::new(socket, session)
    }

    /// Wraps an outbound peer connection.
    pub(crate) fn connect_peer(socket: S, tls: Option<&Tls>, host: &Host) -> io::Result<Self> {
        let ip = |tls: &Tls| tls.accepts_ip.then_some(host.ip);
        let session = tls.map(|tls| tls.configs().dialling.0.dial(&host.name, ip(tls)));
        Self::new(socket, session)
    }

    fn new(socket: S, session: Option<io::Result<Session>>) -> io::Result<Self> {
        let session = session.transpose()?.map(Box::new);
        Ok(Self { socket, session, is_readable: true })
    }

    /// A value that only the two ends of this TLS session share, or zeros without TLS. Call it only
    /// after plain text has arrived.
    pub(crate) fn channel_binding(&self) -> [u8; 32] {
        self.session.as_ref().map_or([0; 32], |session| session.channel_binding())
    }

    /// The underlying socket, for setting options.
    pub const fn socket(&self) -> &S {
        &self.socket
    }

    /// Reads from the socket once, through `scratch`, and appends the plain text to `out`. Returns
    /// the number of bytes read from the socket: 0 at its end, or after the TLS closing alert.
    /// There may be more, even if `scratch` was not filled.
    ///
    /// # Errors
    ///
    /// Any socket error, including `WouldBlock`. `InvalidData` if the peer violates TLS or has no
    /// certificate from the authority. `Unsupported` if the peer does not use TLS, in which case
    /// `write_plain` can send it an error message.
    pub fn receive(&mut self, scratch: &mut [u8], out: &mut Vec<u8>) -> io::Result<usize> {
        let Some(session) = &mut self.session else {
            let count = self.socket.read(scratch)?;
            out.extend_from_slice(&scratch[..count]);
            return Ok(count);
        };

        let read = match session.has_ended() {
            true => Ok(0),
            false => self.socket.read(scratch),
        };
        let count = match read {
            // A server without TLS closes the connection after reading the first bytes.
            Ok(0) if !session.is_open() => return Err(handshake_aborted()),
            Err(error) if error.kind() == ErrorKind::ConnectionReset && !session.is_open() => {
                return Err(handshake_aborted());
            }
            read => read?,
        };

        let decrypted = session.take(&scratch[..count], out);
        // Flush even after an error, to send either the next handshake message or the alert.
        let flushed = session.flush(&mut self.socket);
        decrypted?;
        match flushed {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            _ => Ok(count),
        }
    }

    /// Whether written bytes are waiting for [`flush`](Write::flush): at most 64 KiB, plus the TLS
    /// overhead.
    pub fn has_unsent(&self) -> bool {
        self.session.as_ref().is_some_and(|it| it.has_unsent())
    }

    /// Writes plain text, bypassing TLS, to a client that does not use it.
    ///
    /// # Errors
    ///
    /// Any socket error.
    pub fn write_plain(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.socket.write_all(bytes)
    }

    /// Sends the TLS closing alert. Without TLS it does nothing.
    pub fn close(&mut self) {
        if let Some(session) = &mut self.session {
            session.close();
            // The socket is about to be closed, whether or not the alert is delivered.
            let _ = session.flush(&mut self.socket);
        }
    }
}

impl Stream {
    /// Records a readiness event of this socket.
    pub fn on_event(&mut self, event: &mio::event::Event) {
        self.is_readable |= event.is_readable() || event.is_read_closed();
    }

    /// Enables TCP keepalive and a user timeout, so that the connection fails when the other side
    /// has sent or acknowledged nothing for this long. Otherwise the connection to a lost host
    /// stays open for hours, and retransmissions back off further and further. A paused receiver
    /// with a full buffer counts as silent too.
    ///
    /// ```
    /// // Also needs the crate `socket2`.
    /// use std::time::Duration;
    /// let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    /// let socket = runtime::mio::net::TcpStream::connect(listener.local_addr()?)?;
    /// let stream = runtime::Stream::connect(socket, None, "localhost")?;
    /// stream.notice_silence(Duration::from_secs(5))?;
    /// assert!(socket2::SockRef::from(stream.socket()).keepalive()?);
    /// # Ok::<(), std::io::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// The system rejects the socket options.
    pub fn notice_silence(&self, after: Duration) -> io::Result<()> {
        notice_silence(&self.socket, after)
    }

    /// Enables TCP keepalive alone, so that an idle connection fails when the other side has not
    /// responded for this long. Unlike with [`notice_silence`](Self::notice_silence), a receiver
    /// may pause for any time. While data is in transit, the system's retransmission limit applies
    /// instead: 15 to 30 minutes with the defaults of Linux.
    ///
    /// ```
    /// // Also needs the crate `socket2`.
    /// use std::time::Duration;
    /// let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    /// let socket = runtime::mio::net::TcpStream::connect(listener.local_addr()?)?;
    /// let stream = runtime::Stream::connect(socket, None, "localhost")?;
    /// stream.keep_alive(Duration::from_secs(20))?;
    /// assert!(socket2::SockRef::from(stream.socket()).keepalive()?);
    /// # Ok::<(), std::io::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// The system rejects the socket options.
    pub fn keep_alive(&self, after: Duration) -> io::Result<()> {
        keep_alive(&self.socket, after)
    }

    /// Whether [`read_chunk`](Self::read_chunk) may return data. If not, wait for a readiness
    /// event.
    pub const fn is_readable(&self) -> bool {
        self.is_readable
    }

    /// Like [`receive`](Self::receive), and updates [`is_readable`](Self::is_readable) for an event
    /// loop.
    ///
    /// ```
    /// use runtime::Stream;
    /// use runtime::mio::{Events, Interest, Poll, Token};
    /// use std::io::{ErrorKind, Write};
    /// let (mut poll, mut events) = (Poll::new()?, Events::with_capacity(8));
    /// let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
    /// let mut client = std::net::TcpStream::connect(listener.local_addr()?)?;
    /// client.write_all(b"hello")?;
    /// drop(client);
    ///
    /// let socket = listener.accept()?.0;
    /// socket.set_nonblocking(true)?;
    /// let mut socket = runtime::mio::net::TcpStream::from_std(socket);
    /// poll.registry().register(&mut socket, Token(0), Interest::READABLE)?;
    /// let mut stream = Stream::accept(socket, None)?;
    /// let (mut scratch, mut input) = ([0; 4_096], Vec::new());
    /// loop {
    ///     poll.poll(&mut events, None)?;
    ///     events.iter().for_each(|event| stream.on_event(event));
    ///     let mut read = Ok(());
    ///     while stream.is_readable() && read.is_ok() {
    ///         read = stream.read_chunk(&mut scratch, &mut input);
    ///     }
    ///     if read.is_err_and(|error| error.kind() == ErrorKind::UnexpectedEof) {
    ///         break;
    ///     }
    /// }
    /// assert_eq!(input, b"hello");
    /// # Ok::<(), std::io::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// The same as `receive`, except `WouldBlock` and `Interrupted`. `UnexpectedEof` at the end of
    /// the stream.
    pub fn read_chunk(&mut self, scratch: &mut [u8], out: &mut Vec<u8>) -> io::Result<()> {
        match self.receive(scratch, out) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            // Stay readable even after a short read: mio guarantees another event only after
            // `WouldBlock`.
            Ok(_) => {
                self.is_readable = true;
                Ok(())
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(()),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                self.is_readable = false;
                Ok(())
            }
            Err(error) => Err(error),
        }
    }
}

impl<S: Read + Write> Write for Stream<S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(session) = &mut self.session else {
            return self.socket.write(bytes);
        };
        // Flush first, so that at most one batch is buffered.
        session.flush(&mut self.socket)?;
        let count = session.write(&bytes[..bytes.len().min(BATCH_BYTES)])?;
        match session.flush(&mut self.socket) {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            _ => Ok(count),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.session {
            Some(session) => session.flush(&mut self.socket),
            None => self.socket.flush(),
        }
    }
}

pub(crate) fn notice_silence(socket: &mio::net::TcpStream, after: Duration) -> io::Result<()> {
    keep_alive(socket, after)?;
    // On other systems, only an idle connection times out early.
    #[cfg(any(target_os = "android", target_os = "linux"))]
    SockRef::from(socket).set_tcp_user_timeout(Some(after))?;
    Ok(())
}

/// Configures TCP keepalive to start after half of `after`, with one probe per second.
fn keep_alive(socket: &mio::net::TcpStream, after: Duration) -> io::Result<()> {
    let second = Duration::from_secs(1);
    let idle = (after / 2).max(second);
    let probes = TcpKeepalive::new().with_time(idle).with_interval(second);
    #[cfg(any(target_os = "android", target_os = "linux", target_os = "macos"))]
    let probes = {
        /// The largest keepalive probe count that Linux accepts.
        const PROBES_MAX: u64 = 127;
        probes.with_retries(idle.as_secs().min(PROBES_MAX) as u32)
    };
    SockRef::from(socket).set_tcp_keepalive(&probes)
}

fn handshake_aborted() -> io::Error {
    let text = "it closed the connection during the TLS handshake: perhaps it does not speak TLS";
    io::Error::new(ErrorKind::UnexpectedEof, text)
}
