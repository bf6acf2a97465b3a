//! One HTTP request and its response, bounded in size and time.
//!
//! Closing a socket with unread input resets the connection, and discards the unsent part of the
//! response (RFC 9112, §9.6). So the whole request is read, and the response is one write.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::{Duration, Instant};

/// Limits how long a slow client can delay the next request.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// The limit for the request line and the headers together.
const HEAD_BYTES_MAX: usize = 64 << 10;
const CHUNK_BYTES: usize = 4 << 10;

/// Reads a request, and writes the status and the body that `route` has for its path.
pub(in crate::server) fn respond(
    mut stream: &TcpStream,
    route: &mut dyn FnMut(&str) -> (&'static str, String),
) -> io::Result<()> {
    let deadline = Instant::now() + REQUEST_TIMEOUT;
    stream.set_nonblocking(false)?;
    stream.set_nodelay(true)?;
    stream.set_write_timeout(Some(REQUEST_TIMEOUT))?;

    let request = read_head(stream, deadline)?;
    let is_too_large = request.len() > HEAD_BYTES_MAX;
    let request = String::from_utf8_lossy(&request);
    let (status, body) = if is_too_large {
        ("431 Request Header Fields Too Large", format!("the limit is {HEAD_BYTES_MAX} bytes\n"))
    } else {
        let target = request.split_whitespace().nth(1).unwrap_or_default();
        route(target.split_once('?').map_or(target, |(path, _query)| path))
    };

    let len = body.len();
    let response = format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: {len}\r\n\
         Connection: close\r\n\r\n{body}"
    );
    stream.write_all(response.as_bytes())?;

    if is_too_large || announces_body(&request) {
        stream.shutdown(Shutdown::Write)?;
        while read_until(stream, &mut [0; CHUNK_BYTES], deadline)? > 0 {}
    }
    Ok(())
}

/// Reads up to the blank line, or beyond the size limit.
fn read_head(stream: &TcpStream, deadline: Instant) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    let mut chunk = [0; CHUNK_BYTES];
    while !has_blank_line(&head) && head.len() <= HEAD_BYTES_MAX {
        match read_until(stream, &mut chunk, deadline) {
            Ok(0) => break,
            Ok(count) => head.extend_from_slice(&chunk[..count]),
            // A probe in a shell script may send only the request line.
            Err(_) if head.contains(&b'\n') => break,
            Err(error) => return Err(error),
        }
    }
    Ok(head)
}

fn read_until(mut stream: &TcpStream, buffer: &mut [u8], deadline: Instant) -> io::Result<usize> {
    let timeout = deadline.saturating_duration_since(Instant::now());
    if timeout.is_zero() {
        return Err(ErrorKind::TimedOut.into());
    }
    stream.set_read_timeout(Some(timeout))?;
    stream.read(buffer)
}

fn has_blank_line(head: &[u8]) -> bool {
    head.split_inclusive(|&byte| byte == b'\n').any(|line| matches!(line, b"\r\n" | b"\n"))
}

fn announces_body(head: &str) -> bool {
    let head = head.to_ascii_lowercase();
    head.contains("\ncontent-length:") || head.contains("\ntransfer-encoding:")
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// Returns the response, which is read after the server has closed its socket, so that a reset
    /// fails the read.
    fn exchange(request: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let server = thread::spawn(move || {
            let (stream, _) = listener.accept().unwrap();
            let _ = respond(&stream, &mut |path| ("200 OK", path.to_owned()));
        });
        client.write_all(request.as_bytes()).unwrap();
        server.join().unwrap();
        io::read_to_string(client).unwrap()
    }

    fn with_cookie(bytes: usize) -> String {
        format!("GET /ready?a HTTP/1.1\r\nCookie: {}\r\n\r\n", "x".repeat(bytes))
    }

    #[test]
    fn long_request_gets_whole_response() {
        assert!(exchange(&with_cookie(20_000)).ends_with("\r\n\r\n/ready"));
    }

    #[test]
    fn oversized_request_is_rejected() {
        assert!(exchange(&with_cookie(100_000)).starts_with("HTTP/1.1 431"));
    }

    #[test]
    fn request_line_alone_gets_response() {
        assert!(exchange("GET /live HTTP/1.0\n").ends_with("/live"));
    }
}
