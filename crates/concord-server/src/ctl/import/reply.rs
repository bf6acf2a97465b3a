//! Pipelined requests to the source or the cluster, and the interpretation of their replies.

use std::io::{self, ErrorKind};

use runtime::internal::UntrustedCertificate;

use crate::ctl::client::{Client, Reply, encode};
use crate::ctl::error_reply::ErrorReply;
use crate::ctl::retry;

/// The `COUNT` of `SCAN`, and so about the number of keys in a batch.
const BATCH_KEYS: &[u8] = b"1000";
/// The maximum number of bytes of a key name that a message quotes.
const QUOTED_BYTES_MAX: usize = 1_024;

/// Why a key was not copied or verified.
pub(super) enum Failure {
    /// An error that affects only this key.
    Key(String),
    /// An error that affects all keys.
    Fatal(io::Error),
}

impl Failure {
    pub(super) fn changed() -> Self {
        Self::Key("it changed during the import".into())
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Fatal(error)
    }
}

/// A connection with a queue of requests.
pub(super) struct Server {
    client: Client,
    /// The source's name, or `None` if this is the connection to the target cluster.
    source: Option<String>,
    requests: Vec<u8>,
    count: usize,
}

impl Server {
    pub(super) fn new(client: Client, source: Option<String>) -> io::Result<Self> {
        client.extend_timeouts()?;
        Ok(Self { client, source, requests: Vec::new(), count: 0 })
    }

    pub(super) fn queue(&mut self, args: &[&[u8]]) {
        encode(args, &mut self.requests);
        self.count += 1;
    }

    pub(super) fn discard(&mut self) {
        self.requests.clear();
        self.count = 0;
    }

    /// Sends the queued requests, and returns one reply for each. Fails if the cluster returns an
    /// error that is not specific to a key, such as a missing leader or a lack of memory.
    pub(super) fn flush(&mut self) -> io::Result<Vec<Reply>> {
        let replies = self.client.pipeline(&self.requests, self.count);
        self.discard();
        let replies = replies.map_err(|error| self.error(&explain(&error)))?;
        if self.source.is_none() {
            replies.iter().try_for_each(check_cluster)?;
        }
        Ok(replies)
    }

    /// Sends one request. The reply may be an error.
    pub(super) fn call(&mut self, args: &[&[u8]]) -> io::Result<Reply> {
        debug_assert_eq!(self.count, 0, "no reply is dropped");
        self.queue(args);
        Ok(self.flush()?.pop().unwrap_or_default())
    }

    /// Sends one request that must succeed.
    pub(super) fn request(&mut self, args: &[&[u8]]) -> io::Result<Reply> {
        match self.call(args)? {
            Reply::Error(text) if text.starts_with("NOAUTH") => {
                let prefix = if self.source.is_some() { "source-" } else { "" };
                Err(self.error(&format!("{text} Give --{prefix}password-file.")))
            }
            Reply::Error(text) => Err(self.error(&format!("{}: {text}", args[0].escape_ascii()))),
            reply => Ok(reply),
        }
    }

    /// Sends a command for each key.
    pub(super) fn for_keys(&mut self, command: &[u8], keys: &[Vec<u8>]) -> io::Result<Vec<Reply>> {
        keys.iter().for_each(|key| self.queue(&[command, key]));
        self.flush()
    }

    /// Returns the next cursor, unless the scan has ended, and some keys.
    pub(super) fn scan(&mut self, cursor: &[u8]) -> io::Result<Page> {
        let page = self.request(&[b"SCAN", cursor, b"COUNT", BATCH_KEYS])?.into_page();
        page.ok_or_else(|| self.error("SCAN: unexpected reply"))
    }

    /// The connection, for requests outside of the queue.
    pub(super) const fn client(&mut self) -> &mut Client {
        &mut self.client
    }

    pub(super) fn memory_limit(&mut self) -> io::Result<Option<usize>> {
        self.client.memory_limit()
    }

    pub(super) fn time_ms(&mut self) -> io::Result<i64> {
        self.request(&[b"TIME"])?.time_ms().ok_or_else(|| self.error("TIME: unexpected reply"))
    }

    fn error(&self, text: &str) -> io::Error {
        io::Error::other(format!("{}: {text}", self.source.as_deref().unwrap_or("the cluster")))
    }
}

fn check_cluster(reply: &Reply) -> io::Result<()> {
    let Reply::Error(text) = reply else {
        return reply.list().iter().try_for_each(check_cluster);
    };
    let error = ErrorReply(text.clone());
    let is_fatal = ["OOM", "MISCONF", "LOADING"].iter().any(|code| error.cause().starts_with(code));
    let error = io::Error::from(error);
    if is_fatal || retry::is_retryable(&error) { Err(error) } else { Ok(()) }
}

/// The next cursor, unless the scan has ended, and the returned strings.
pub(super) type Page = (Option<Vec<u8>>, Vec<Vec<u8>>);

/// Accessors. A reply of another type counts as empty.
impl Reply {
    /// Turns an error reply from the source into a per-key failure.
    pub(super) fn accepted(self) -> Result<Self, Failure> {
        match self {
            Self::Error(text) => Err(Failure::Key(format!("the source replied: {text}"))),
            reply => Ok(reply),
        }
    }

    /// The elements of an array of strings, or a single string.
    pub(super) fn into_strings(self) -> Vec<Vec<u8>> {
        let elements = match self {
            Self::List(elements) => elements,
            reply => vec![reply],
        };
        let text = |reply| if let Self::Text(text) = reply { Some(text) } else { None };
        elements.into_iter().filter_map(text).collect()
    }

    pub(super) fn into_page(self) -> Option<Page> {
        let Self::List(mut parts) = self else { return None };
        let (strings, cursor) = (parts.pop()?.into_strings(), parts.pop()?.into_strings().pop()?);
        Some((Some(cursor).filter(|cursor| cursor != b"0"), strings))
    }

    pub(super) fn is_unknown_command(&self) -> bool {
        matches!(self, Self::Error(text) if text.starts_with("ERR unknown command"))
    }

    pub(super) fn text(&self) -> &[u8] {
        if let Self::Text(text) = self { text } else { &[] }
    }

    pub(super) fn lossy(&self) -> String {
        String::from_utf8_lossy(self.text()).into_owned()
    }

    pub(super) fn number(&self) -> Option<i64> {
        str::from_utf8(self.text()).ok()?.parse().ok()
    }

    pub(super) fn list(&self) -> &[Self] {
        if let Self::List(elements) = self { elements } else { &[] }
    }

    /// Looks up a value in an array of alternating names and values. Returns `None` if it is absent
    /// or nil.
    pub(super) fn field(&self, name: &str) -> Option<&[u8]> {
        self.list().chunks(2).find_map(|pair| match pair {
            [found, Self::Text(value)] if found.text() == name.as_bytes() => Some(&value[..]),
            _ => None,
        })
    }

    /// The reply of `TIME`, in milliseconds.
    pub(in crate::ctl) fn time_ms(&self) -> Option<i64> {
        let [seconds, micros] = self.list() else { return None };
        let seconds = u32::try_from(seconds.number()?).ok()?;
        Some(i64::from(seconds) * 1_000 + micros.number()? / 1_000)
    }
}

/// A name in the notation that `redis-cli` prints and reads.
pub(super) fn quote(name: &[u8]) -> String {
    let shown = &name[..name.len().min(QUOTED_BYTES_MAX)];
    format!("\"{}\"{}", shown.escape_ascii(), if shown.len() < name.len() { "..." } else { "" })
}

/// Describes a connection error. The operating system's message for a timeout is misleading.
pub(super) fn explain(error: &io::Error) -> String {
    match error.kind() {
        ErrorKind::WouldBlock => "no reply in time".into(),
        ErrorKind::InvalidData
            if error.get_ref().is_some_and(|it| it.is::<UntrustedCertificate>()) =>
        {
            format!("{error}. To trust exactly this certificate, give it as --source-tls-ca")
        }
        _ => error.to_string(),
    }
}
