//! The state and the buffers of one client connection.
//!
//! | stage | ends when |
//! |---|---|
//! | ready | a command needs the node |
//! | waiting | the node has responded |
//! | closing | all output is written |
//! | lost | at once |
//! | rejecting a malformed request | the client disconnects, or has sent another [`REFUSED_BYTES_MAX`] |
//!
//! Backpressure: a connection takes further commands only while it is ready and its client reads
//! the replies. So a client that does not read costs one buffer and delays nobody else.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Instant;

use transport::NodeId;

use super::parser::Parser;
use super::socket::Socket;
use super::subscriptions::{Kind, Subscriptions};
use crate::{Calls, CallsBuilder, Replies, Snapshot};

/// The low bits of a connection ID are its slot in the table; the others distinguish successive
/// users of the slot.
pub(super) const PLACE_BITS: u32 = 20;
pub(super) const CLIENTS_MAX: usize = 1 << PLACE_BITS;
/// A client that has not read so many bytes gets no more.
const UNREAD_BYTES_MAX: usize = 1 << 20;
const BUFFER_BYTES: usize = 1 << 12;
/// So much of the next commands is read while one waits for an element.
const WAITING_BYTES_MAX: usize = 1 << 16;
/// How much of a rejected request is read and discarded.
const REFUSED_BYTES_MAX: usize = 64 << 20;

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) stream: Socket,
    pub(super) id: u64,
    pub(super) input: Vec<u8>,
    pub(super) parser: Parser,
    pub(super) output: Vec<u8>,
    written: usize,
    pub(super) stage: Stage,
    pub(super) protocol: u8,
    pub(super) is_authenticated: bool,
    /// It is beyond the client limit, and has not named itself as an operator yet.
    pub(super) is_on_probation: bool,
    /// Its client has asked for a database that does not exist. No command reaches the keys until it asks for database 0.
    pub(super) has_wrong_database: bool,
    /// Its next command is held: see `pause`.
    pub(super) is_held: bool,
    /// It has changed a subscription, and neither sends nor takes commands until the other nodes count that.
    pub(super) awaits_report: bool,
    pub(super) reply_mode: ReplyMode,
    /// Pushes of the present command, which its client gets although it wants no reply.
    pushes: Vec<u8>,
    pub(super) name: Vec<u8>,
    /// The name and the version of its library.
    pub(super) library: [Vec<u8>; 2],
    pub(super) activity: Activity,
    /// The calls at the node, for `SLOWLOG`.
    pub(super) asked: Option<Calls>,
    /// The rest of a pipeline that did not fit into its entry of the log.
    pub(super) postponed: Option<(Calls, Pending)>,
    pub(super) subscriptions: Subscriptions,
    pub(super) transaction: Option<Transaction>,
    /// Watched keys and their revisions.
    pub(super) watched: Vec<(Box<[u8]>, i64)>,
    /// The state that `BACKUP` is writing down.
    pub(super) backup: Option<Box<Snapshot>>,
    pub(super) is_writable: bool,
}

#[derive(Debug)]
pub(super) enum Stage {
    Ready,
    Waiting(Pending),
    Closing,
    /// An error is the last reply. Some bytes may still arrive: a socket that closes with unread bytes takes the error back
    /// (RFC 1122, section 4.2.2.13).
    Refusing {
        bytes_left: usize,
        /// The error is on its way, and the end of this side.
        is_told: bool,
    },
    /// Its client does not read, or was sent away.
    Lost,
}

/// Which replies a client wants, as it says with `CLIENT REPLY`.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum ReplyMode {
    #[default]
    All,
    None,
    /// All but that to the next command.
    SkipNext,
    /// All but that to this command.
    Skip,
}

/// What `CLIENT LIST` shows of a connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Activity {
    pub(super) begin: Instant,
    pub(super) last: Instant,
    pub(super) command: &'static str,
    pub(super) request_bytes: usize,
}

impl Stage {
    pub(super) const fn refusing() -> Self {
        Self::Refusing { bytes_left: REFUSED_BYTES_MAX, is_told: false }
    }
}

/// What the connection's open request expects from the node.
#[derive(Debug)]
pub(super) enum Pending {
    /// Calls with so many replies, and what this node adds to them.
    Calls(usize, Vec<Addition>),
    /// The calls of a transaction.
    Exec(Vec<Addition>),
    /// The revisions of these keys.
    Watch(Vec<Box<[u8]>>),
    /// The last entry of the log before these subscriptions.
    Subscribe(Kind, Call),
    /// An element, for which the client waits.
    Pop(Pop),
}

impl Pending {
    pub(super) const fn replies(&self) -> usize {
        match self {
            Self::Calls(count, _) => *count,
            _ => 1,
        }
    }
}

/// Why a blocked client ends early, if it does.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Pop {
    Waiting,
    /// `CLIENT UNBLOCK`, with the error that stands for nil.
    Unblocked(Option<&'static str>),
    /// The server stops, or is cut off. Without an element the connection closes without a reply, so that its client repeats the command elsewhere.
    Stopping,
}

/// A command of a client: its name and its arguments.
pub(super) type Call = Vec<Vec<u8>>;

/// A part of the replies that this node gives, and its place among them.
#[derive(Debug)]
pub(super) struct Addition {
    pub(super) place: usize,
    pub(super) part: Part,
}

#[derive(Debug)]
pub(super) enum Part {
    /// The reply to a command of the connection.
    Call(Call),
    /// A `CONFIG`, which this node completes with the reply of the log.
    Config(Call),
    /// How many clients of the cluster get a message: the reply of the log cannot say so.
    Receivers(i64),
}

/// The commands between `MULTI` and `EXEC`.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    /// How many commands there are.
    pub(super) len: usize,
    /// Those of the log.
    pub(super) calls: CallsBuilder,
    pub(super) additions: Vec<Addition>,
    /// The length of the commands in `additions`.
    pub(super) additions_bytes: usize,
    /// For each `PUBLISH` and `SPUBLISH`: its index in `additions`, its channel, and whether that is of a shard.
    pub(super) publications: Vec<(usize, Box<[u8]>, bool)>,
    pub(super) has_failed: bool,
}

/// What the event loop does next with a connection.
pub(super) enum Next {
    /// Nothing, until something happens.
    Rest,
    /// Ask the node.
    Ask { calls: Calls, is_read: bool },
    /// Answer a command about all connections.
    Survey(Call),
    /// Try a command that waits for an element.
    Wait(Call),
    /// Execute a command at this member.
    Relay(NodeId, Call),
    /// Forget the connection.
    Close,
}

impl Connection {
    pub(super) fn new(stream: Socket, id: u64, is_authenticated: bool) -> Self {
        let now = Instant::now();
        Self {
            stream,
            id,
            input: Vec::new(),
            parser: Parser::default(),
            output: Vec::new(),
            written: 0,
            stage: Stage::Ready,
            protocol: 2,
            is_authenticated,
            is_on_probation: false,
            has_wrong_database: false,
            is_held: false,
            awaits_report: false,
            reply_mode: ReplyMode::default(),
            pushes: Vec::new(),
            name: Vec::new(),
            library: [Vec::new(), Vec::new()],
            activity: Activity { begin: now, last: now, command: "NULL", request_bytes: 0 },
            asked: None,
            postponed: None,
            subscriptions: Subscriptions::default(),
            transaction: None,
            watched: Vec::new(),
            backup: None,
            is_writable: true,
        }
    }

    pub(super) const fn replies(&mut self) -> Replies<'_> {
        Replies::new(&mut self.output, self.protocol)
    }

    /// Writes what `CLIENT REPLY` does not suppress.
    pub(super) const fn pushes(&mut self) -> Replies<'_> {
        match self.reply_mode {
            ReplyMode::None | ReplyMode::Skip => Replies::new(&mut self.pushes, self.protocol),
            ReplyMode::All | ReplyMode::SkipNext => self.replies(),
        }
    }

    /// Whether it may take further commands.
    pub(super) const fn is_ready(&self) -> bool {
        matches!(self.stage, Stage::Ready)
            && !self.awaits_report
            && self.unread_len() < UNREAD_BYTES_MAX
    }

    /// How many bytes wait for its client.
    pub(super) const fn unread_len(&self) -> usize {
        self.output.len() - self.written
    }

    /// Whether only commands about subscriptions are allowed: in protocol 2 a reply looks like a message.
    pub(super) fn only_listens(&self) -> bool {
        self.protocol == 2 && !self.subscriptions.is_empty()
    }

    /// Takes note of the next command.
    pub(super) fn begin_command(&mut self, name: &'static str, request_bytes: usize) {
        self.activity.command = name;
        self.activity.request_bytes = request_bytes;
        self.reply_mode = match self.reply_mode {
            ReplyMode::SkipNext => ReplyMode::Skip,
            ReplyMode::Skip => ReplyMode::All,
            other => other,
        };
    }

    /// Drops a reply that begins here, if its client does not want it.
    pub(super) fn suppress_reply(&mut self, begin: usize) {
        if matches!(self.reply_mode, ReplyMode::None | ReplyMode::Skip) {
            self.output.truncate(begin);
        }
        if !self.pushes.is_empty() {
            self.output.extend(std::mem::take(&mut self.pushes));
        }
    }

    /// Ends the open request with an error for each of its replies.
    pub(super) fn refuse(&mut self, text: &str) {
        self.asked = None;
        if let Stage::Waiting(question) = std::mem::replace(&mut self.stage, Stage::Ready) {
            let begin = self.output.len();
            for _ in 0..question.replies() {
                self.replies().error(text);
            }
            self.suppress_reply(begin);
        }
    }

    /// Replies with an error, and marks the open transaction, if any, as failed.
    pub(super) fn fail(&mut self, text: &str) -> Option<Next> {
        self.replies().error(text);
        if let Some(transaction) = &mut self.transaction {
            transaction.has_failed = true;
        }
        None
    }

    /// Reads one chunk through `scratch`, so that an idle connection needs no buffer. The rest of a
    /// rejected request is discarded.
    pub(super) fn read(&mut self, scratch: &mut [u8]) -> io::Result<()> {
        self.stream.read_chunk(scratch, &mut self.input)?;
        if let Stage::Refusing { bytes_left, .. } = &mut self.stage {
            let left = bytes_left.checked_sub(self.input.len());
            *bytes_left = left.ok_or(ErrorKind::FileTooLarge)?;
            self.input.clear();
        }
        Ok(())
    }

    /// Whether it may read.
    pub(super) fn wants_input(&self) -> bool {
        self.stream.is_readable()
            && !self.is_held
            && (self.is_ready()
                || matches!(self.stage, Stage::Refusing { .. })
                // Otherwise nobody notices that it leaves.
                || self.is_waiting() && self.input.len() < WAITING_BYTES_MAX)
    }

    /// Writes as much as the socket takes. `true`: a closing connection is done.
    pub(super) fn write(&mut self) -> io::Result<bool> {
        while self.has_unsent() && self.is_writable && !self.awaits_report {
            let written = match &self.output[self.written..] {
                [] => self.stream.flush().map(|()| 0),
                rest => self.stream.write(rest),
            };
            match written {
                Ok(count) => self.written += count,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.is_writable = false,
                Err(error) => return Err(error),
            }
        }
        // A slow client may never catch up, and must not keep all that it has ever read in memory.
        if self.written == self.output.len()
            || self.written >= self.unread_len().max(UNREAD_BYTES_MAX)
        {
            self.output.drain(..self.written);
            self.written = 0;
        }
        if !self.has_unsent()
            && let Stage::Refusing { is_told: is_told @ false, .. } = &mut self.stage
        {
            *is_told = true;
            self.stream.close_replies()?;
        }
        let is_done = !self.has_unsent() && matches!(self.stage, Stage::Closing);
        if is_done {
            self.stream.close();
        }
        Ok(is_done)
    }

    /// Whether its client waits for an answer, or has not read one.
    pub(super) fn is_open(&self) -> bool {
        self.is_asking() || self.has_unsent()
    }

    /// Whether the node has a request of it.
    pub(super) const fn is_asking(&self) -> bool {
        matches!(self.stage, Stage::Waiting(_))
    }

    /// Whether its client waits for an element.
    pub(super) const fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Waiting(Pending::Pop(_)))
    }

    /// The address of its client.
    pub(super) fn peer_address(&self) -> io::Result<SocketAddr> {
        self.stream.peer_address()
    }

    /// The address to which its client has connected.
    pub(super) fn local_address(&self) -> io::Result<SocketAddr> {
        self.stream.local_address()
    }

    /// Its place in the table.
    pub(super) const fn place(&self) -> usize {
        self.id as usize % CLIENTS_MAX
    }

    fn has_unsent(&self) -> bool {
        self.written < self.output.len() || self.stream.has_unsent()
    }

    /// Gives back memory that a large request has left.
    pub(super) fn rest(&mut self) {
        if self.input.is_empty() {
            self.input.shrink_to(BUFFER_BYTES);
        }
        if self.output.is_empty() {
            self.output.shrink_to(BUFFER_BYTES);
        }
    }
}
