//! `Socket`: the byte stream of a connection, over TCP or in memory.

use std::io::{self, ErrorKind, Write};
use std::net::{Shutdown, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use runtime::Stream;

/// The server's end of a connection. The methods mirror those of [`Stream`].
#[derive(Debug)]
pub(super) enum Socket {
    Tcp(Stream),
    Memory(Pipe),
}

/// An in-memory duplex connection. The client and the server each hold a clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Pipe(Arc<Mutex<Buffers>>);

#[derive(Debug, Default)]
pub(super) struct Buffers {
    pub(super) requests: Vec<u8>,
    pub(super) replies: Vec<u8>,
    /// The server's writes block once this many bytes are unread.
    pub(super) window_bytes: usize,
    /// Whether the client has shut down its write side.
    pub(super) have_requests_ended: bool,
    /// Whether the server has shut down its write side.
    pub(super) have_replies_ended: bool,
}

impl Pipe {
    pub(super) fn buffers(&self) -> MutexGuard<'_, Buffers> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Socket {
    pub(super) fn on_event(&mut self, event: &mio::event::Event) {
        if let Self::Tcp(stream) = self {
            stream.on_event(event);
        }
    }

    pub(super) fn read_chunk(&mut self, scratch: &mut [u8], out: &mut Vec<u8>) -> io::Result<()> {
        let mut buffers = match self {
            Self::Tcp(stream) => return stream.read_chunk(scratch, out),
            Self::Memory(pipe) => pipe.buffers(),
        };
        if buffers.requests.is_empty() && buffers.have_requests_ended {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let count = buffers.requests.len().min(scratch.len());
        out.extend(buffers.requests.drain(..count));
        Ok(())
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut buffers = match self {
            Self::Tcp(stream) => return stream.write(bytes),
            Self::Memory(pipe) => pipe.buffers(),
        };
        let count = buffers.window_bytes.saturating_sub(buffers.replies.len()).min(bytes.len());
        if count == 0 {
            return Err(ErrorKind::WouldBlock.into());
        }
        buffers.replies.extend_from_slice(&bytes[..count]);
        Ok(count)
    }

    pub(super) fn write_plain(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self {
            Self::Tcp(stream) => stream.write_plain(bytes),
            Self::Memory(_) => self.write(bytes).map(drop),
        }
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Tcp(stream) => stream.flush(),
            Self::Memory(_) => Ok(()),
        }
    }

    pub(super) fn close(&mut self) {
        match self {
            Self::Tcp(stream) => stream.close(),
            Self::Memory(pipe) => pipe.buffers().have_replies_ended = true,
        }
    }

    /// Shuts down the write side. The read side stays open.
    pub(super) fn close_replies(&mut self) -> io::Result<()> {
        self.close();
        match self {
            Self::Tcp(stream) => stream.socket().shutdown(Shutdown::Write),
            Self::Memory(_) => Ok(()),
        }
    }

    pub(super) fn is_readable(&self) -> bool {
        match self {
            Self::Tcp(stream) => stream.is_readable(),
            Self::Memory(pipe) => {
                let buffers = pipe.buffers();
                !buffers.requests.is_empty() || buffers.have_requests_ended
            }
        }
    }

    pub(super) fn has_unsent(&self) -> bool {
        matches!(self, Self::Tcp(stream) if stream.has_unsent())
    }

    /// Whether the connection has failed before the end of its input. It consumes the error.
    pub(super) fn take_reset(&self) -> bool {
        let error = self.tcp().ok().and_then(|socket| socket.take_error().ok()?);
        error.is_some_and(|error| error.kind() != ErrorKind::BrokenPipe)
    }

    pub(super) fn peer_address(&self) -> io::Result<SocketAddr> {
        self.tcp()?.peer_addr().map(unmapped)
    }

    pub(super) fn local_address(&self) -> io::Result<SocketAddr> {
        self.tcp()?.local_addr().map(unmapped)
    }

    fn tcp(&self) -> io::Result<&mio::net::TcpStream> {
        match self {
            Self::Tcp(stream) => Ok(stream.socket()),
            Self::Memory(_) => Err(ErrorKind::AddrNotAvailable.into()),
        }
    }
}

/// Converts an IPv4-mapped address such as `::ffff:10.0.0.1`, which a dual-stack socket reports, to
/// IPv4.
fn unmapped(mut address: SocketAddr) -> SocketAddr {
    address.set_ip(address.ip().to_canonical());
    address
}
