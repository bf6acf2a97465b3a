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
//! Backpressure: a connection accepts further commands only while it is ready and its client reads
//! the replies. Otherwise a ready connection is *backlogged*, and its input goes to `read_ahead`. So
//! a client that does not read costs bounded memory and does not delay other clients.
//!
//! The commands before the end of the input are executed, even if nobody receives their replies.
//! Those of a connection that was reset are not. This relies on the errors of Linux: on Windows, any
//! failed write ends the connection, and a request that waits for the node does not notice a reset.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Instant;

use transport::NodeId;

use super::counters::Failure;
use super::output_limit::OutputLimit;
use super::overflow::Overflow;
use super::parser::{Invalid, Parser, REQUEST_BYTES_MAX};
use super::read_ahead::{Budget, ReadAhead};
use super::socket::Socket;
use super::subscriptions::{Kind, Subscriptions};
use crate::{Calls, CallsBuilder, Replies, Snapshot, VALUE_BYTES_MAX};

/// The low bits of a connection ID are its slot in the table; the others distinguish successive
/// users of the slot.
pub(super) const SLOT_BITS: u32 = 20;
pub(super) const CLIENTS_MAX: usize = 1 << SLOT_BITS;
/// A connection accepts no further commands while this many bytes of output are pending.
const UNREAD_BYTES_MAX: usize = 1 << 20;
const BUFFER_BYTES: usize = 1 << 12;
/// How much input is read ahead while the client is blocked, or while the [`Budget`] is used up.
const WAITING_BYTES_MAX: usize = 1 << 16;
/// A read of this length suggests that more input follows. With TLS, a full read is a little shorter
/// than the buffer.
const LONG_READ_BYTES: usize = 1 << 15;
/// How much of a rejected request is read and discarded.
const REFUSED_BYTES_MAX: usize = 64 << 20;

#[derive(Debug)]
pub(super) struct Connection {
    pub(super) stream: Socket,
    pub(super) id: u64,
    pub(super) input: Vec<u8>,
    pub(super) read_ahead: ReadAhead,
    pub(super) overflow: Option<Overflow>,
    /// Whether the input has ended behind commands that have no reply yet.
    pub(super) has_input_ended: bool,
    /// Whether the last read of the socket had [`LONG_READ_BYTES`].
    pub(super) was_read_long: bool,
    /// Whether further commands had arrived when the last request ended: see `retries`.
    pub(super) is_mid_pipeline: bool,
    pub(super) parser: Parser,
    pub(super) output: Vec<u8>,
    written: usize,
    /// Whether the client has closed its socket after the end of its input.
    discards_output: bool,
    /// The number of consecutive checks by `event_loop::stalls` without a write.
    pub(super) stalled_checks: u8,
    pub(super) output_limit: OutputLimit,
    pub(super) stage: Stage,
    pub(super) protocol: u8,
    pub(super) is_authenticated: bool,
    /// Whether the connection exceeds the client limit and has not yet identified itself as an
    /// operator.
    pub(super) is_on_probation: bool,
    /// Whether the client has selected a nonexistent database. Keyspace commands fail until it
    /// selects database 0.
    pub(super) has_wrong_database: bool,
    /// Whether the next command is held: see `pause`.
    pub(super) is_held: bool,
    /// Whether input and output are suspended until the other nodes have counted a subscription
    /// change.
    pub(super) awaits_report: bool,
    pub(super) reply_mode: ReplyMode,
    /// Push messages of the current command, which are sent even if replies are suppressed.
    pushes: Vec<u8>,
    pub(super) name: Vec<u8>,
    /// The name and version of the client library.
    pub(super) library: [Vec<u8>; 2],
    pub(super) activity: Activity,
    /// The calls that were submitted to the node, for `SLOWLOG`.
    pub(super) submitted: Option<Calls>,
    /// The rest of a pipeline that did not fit into its log entry.
    pub(super) postponed: Option<(Calls, Pending)>,
    pub(super) subscriptions: Subscriptions,
    pub(super) transaction: Option<Transaction>,
    /// Watched keys and their revisions.
    pub(super) watched: Vec<(Box<[u8]>, i64)>,
    /// The snapshot that `BACKUP` is streaming.
    pub(super) backup: Option<Box<Snapshot>>,
    /// The number given to `CLUSTER LOADER`, if this client restores or imports keys.
    pub(super) loader: Option<u64>,
    pub(super) is_writable: bool,
}

#[derive(Debug)]
pub(super) enum Stage {
    Ready,
    Waiting(Pending),
    Closing,
    /// The last reply is an error. Remaining input is drained, because closing a socket with unread
    /// data resets the connection, which can discard the error (RFC 1122, section 4.2.2.13).
    Refusing {
        bytes_left: usize,
        /// Whether the error has been sent and the write side shut down.
        is_error_sent: bool,
    },
    /// The client does not read its replies, or was disconnected by the server.
    Lost,
}

/// The mode that is set with `CLIENT REPLY`.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum ReplyMode {
    #[default]
    All,
    None,
    /// Suppress the reply to the next command.
    SkipNext,
    /// Suppress the reply to the current command.
    Skip,
}

/// Per-connection statistics for `CLIENT LIST`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Activity {
    pub(super) begin: Instant,
    pub(super) last: Instant,
    pub(super) command: &'static str,
    pub(super) request_bytes: usize,
}

impl Stage {
    pub(super) const fn refusing() -> Self {
        Self::Refusing { bytes_left: REFUSED_BYTES_MAX, is_error_sent: false }
    }
}

/// The response that the connection's open request expects from the node.
#[derive(Debug)]
pub(super) enum Pending {
    /// This number of replies, and the local additions to them.
    Calls(usize, Vec<Addition>),
    /// The calls of a transaction.
    Exec(Vec<Addition>),
    /// The revisions of these keys.
    Watch(Vec<Box<[u8]>>),
    /// The last log index before these subscriptions.
    Subscribe(Kind, Call),
    /// The result of a blocking command.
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

/// The state of a blocking command: still waiting, or the reason why it ends early.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Pop {
    Waiting,
    /// `CLIENT UNBLOCK`, optionally with an error to send instead of nil.
    Unblocked(Option<&'static str>),
    /// The server is stopping or is cut off from the cluster. Unless an element was popped, the
    /// connection closes without a reply, so that the client retries elsewhere.
    Stopping,
}

/// A command of a client: its name and its arguments.
pub(super) type Call = Vec<Vec<u8>>;

/// A reply that this node supplies or completes, with its index among the request's replies.
#[derive(Debug)]
pub(super) struct Addition {
    pub(super) index: usize,
    pub(super) part: Part,
}

#[derive(Debug)]
pub(super) enum Part {
    /// A connection command, which is executed locally.
    Call(Call),
    /// A `CONFIG`, which this node completes using the state machine's reply.
    Config(Call),
    /// The number of receivers of a message in the cluster, which the state machine does not track.
    Receivers(i64),
}

/// The commands between `MULTI` and `EXEC`.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    /// The number of queued commands.
    pub(super) len: usize,
    /// The commands that go through the log.
    pub(super) calls: CallsBuilder,
    pub(super) additions: Vec<Addition>,
    /// The length of the commands in `additions`.
    pub(super) additions_bytes: usize,
    /// For each `PUBLISH` and `SPUBLISH`: its index in `additions`, its channel, and whether that
    /// is a shard channel.
    pub(super) publications: Vec<(usize, Box<[u8]>, bool)>,
    pub(super) has_failed: bool,
}

/// The event loop's next action for a connection.
pub(super) enum Next {
    /// Wait for the next event.
    Idle,
    /// Submit a request to the node.
    Submit { calls: Calls, is_read: bool },
    /// Execute a command that needs access to all connections.
    Introspect(Call),
    /// Start a blocking command.
    Wait(Call),
    /// Execute a command at this member.
    Relay(NodeId, Call),
    /// Close the connection.
    Close,
}

impl Connection {
    pub(super) fn new(stream: Socket, id: u64, is_authenticated: bool) -> Self {
        let now = Instant::now();
        Self {
            stream,
            id,
            input: Vec::new(),
            read_ahead: ReadAhead::default(),
            overflow: None,
            has_input_ended: false,
            was_read_long: false,
            is_mid_pipeline: false,
            parser: Parser::default(),
            output: Vec::new(),
            written: 0,
            discards_output: false,
            stalled_checks: 0,
            output_limit: OutputLimit::default(),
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
            submitted: None,
            postponed: None,
            subscriptions: Subscriptions::default(),
            transaction: None,
            watched: Vec::new(),
            backup: None,
            loader: None,
            is_writable: true,
        }
    }

    pub(super) const fn replies(&mut self) -> Replies<'_> {
        Replies::new(&mut self.output, self.protocol)
    }

    /// Returns a writer for push messages, which `CLIENT REPLY` does not suppress.
    pub(super) const fn pushes(&mut self) -> Replies<'_> {
        match self.reply_mode {
            ReplyMode::None | ReplyMode::Skip => Replies::new(&mut self.pushes, self.protocol),
            ReplyMode::All | ReplyMode::SkipNext => self.replies(),
        }
    }

    /// Whether the connection can accept further commands.
    pub(super) const fn is_ready(&self) -> bool {
        matches!(self.stage, Stage::Ready)
            && !self.awaits_report
            && self.unread_len() < UNREAD_BYTES_MAX
    }

    /// Whether the connection accepts no commands because its client has not read the replies.
    pub(super) const fn is_backlogged(&self) -> bool {
        matches!(self.stage, Stage::Ready) && self.unread_len() >= UNREAD_BYTES_MAX
    }

    /// Whether input was received that is neither executed nor submitted.
    pub(super) const fn has_more_input(&self) -> bool {
        !self.input.is_empty()
            || !self.read_ahead.is_empty()
            || self.postponed.is_some()
            || self.parser.is_skipping()
    }

    /// Whether the client has disabled the reply to the current command.
    pub(super) const fn is_muted(&self) -> bool {
        matches!(self.reply_mode, ReplyMode::None | ReplyMode::Skip)
    }

    /// The number of output bytes that are not written yet.
    pub(super) const fn unread_len(&self) -> usize {
        self.output.len() - self.written
    }

    /// Whether the connection is restricted to Pub/Sub commands. In RESP2, a client cannot
    /// distinguish replies from messages.
    pub(super) fn is_in_subscriber_mode(&self) -> bool {
        self.protocol == 2 && !self.subscriptions.is_empty()
    }

    /// Records the start of a command.
    pub(super) fn begin_command(&mut self, name: &'static str, request_bytes: usize) {
        self.activity.command = name;
        self.activity.request_bytes = request_bytes;
        self.reply_mode = match self.reply_mode {
            ReplyMode::SkipNext => ReplyMode::Skip,
            ReplyMode::Skip => ReplyMode::All,
            other => other,
        };
    }

    /// Drops the output from offset `begin` on, if the client has disabled replies.
    pub(super) fn suppress_reply(&mut self, begin: usize) {
        if self.is_muted() {
            self.output.truncate(begin);
        }
        if !self.pushes.is_empty() {
            self.output.extend(std::mem::take(&mut self.pushes));
        }
    }

    /// Ends the open request with an error for each of its replies.
    pub(super) fn refuse(&mut self, text: &str) {
        self.submitted = None;
        if let Stage::Waiting(pending) = std::mem::replace(&mut self.stage, Stage::Ready) {
            let begin = self.output.len();
            for _ in 0..pending.replies() {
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

    /// Replies to a request that the parser has rejected.
    #[cold]
    pub(super) fn reject_invalid(&mut self, invalid: Invalid) {
        match invalid {
            Invalid::Malformed(text) => {
                self.replies().error(&text);
                self.stage = Stage::refusing();
                self.input.clear();
            }
            Invalid::TooLarge => {
                self.parser.begin_skip();
                self.begin_command("NULL", 0);
                let begin = self.output.len();
                self.fail(&format!(
                    "{}. A command has at most {REQUEST_BYTES_MAX} bytes, and a value {VALUE_BYTES_MAX}",
                    Failure::TooLarge.text()
                ));
                self.suppress_reply(begin);
            }
        }
    }

    /// Reads one chunk through `scratch`, so that an idle connection needs no buffer. The rest of a
    /// rejected request is discarded.
    pub(super) fn read(&mut self, scratch: &mut [u8], budget: &mut Budget) -> io::Result<()> {
        let reads_ahead = self.is_backlogged() && self.overflow.is_none();
        let result = if reads_ahead {
            self.read_ahead.fill(&mut self.stream, scratch, budget)
        } else if let Some(chunk) = self.read_ahead.pop(budget) {
            self.input.extend_from_slice(&chunk);
            Ok(())
        } else {
            self.read_socket(scratch)
        };

        // The socket reports its end again, once the buffered commands have their replies.
        let owes_replies = reads_ahead || self.overflow.is_some();
        match result {
            Err(error) if owes_replies && error.kind() == ErrorKind::UnexpectedEof => {
                self.has_input_ended = true;
            }
            result => result?,
        }

        if let Stage::Refusing { bytes_left, .. } = &mut self.stage {
            let left = bytes_left.checked_sub(self.input.len());
            *bytes_left = left.ok_or(ErrorKind::FileTooLarge)?;
            self.input.clear();
        }
        Ok(())
    }

    /// Appends one read of the socket to the input buffer.
    pub(super) fn read_socket(&mut self, scratch: &mut [u8]) -> io::Result<()> {
        debug_assert!(self.read_ahead.is_empty(), "input stays in order");
        let len_before = self.input.len();
        let result = self.stream.read_chunk(scratch, &mut self.input);
        self.was_read_long = self.input.len() - len_before >= LONG_READ_BYTES;
        result
    }

    /// Whether the event loop should call [`read`](Self::read).
    pub(super) fn wants_input(&self, budget: &Budget) -> bool {
        if self.overflow.is_some() {
            return !self.read_ahead.is_empty() || self.is_sending();
        }
        if self.is_backlogged() {
            let has_room = budget.has_room() || self.read_ahead.len() < WAITING_BYTES_MAX;
            return self.wants_read_ahead() && has_room;
        }

        (self.stream.is_readable() || !self.read_ahead.is_empty())
            && !self.is_held
            && (self.is_ready()
                || matches!(self.stage, Stage::Refusing { .. })
                // Keep reading from a blocked client, to detect a disconnect.
                || self.is_waiting() && self.input.len() < WAITING_BYTES_MAX)
    }

    /// Whether the client sends further commands although it is backlogged.
    pub(super) fn wants_read_ahead(&self) -> bool {
        self.is_backlogged() && self.is_authenticated && self.is_sending()
    }

    fn is_sending(&self) -> bool {
        self.stream.is_readable() && !self.has_input_ended
    }

    /// Writes as much as the socket accepts. Returns `true` once a closing connection has finished.
    pub(super) fn write(&mut self) -> io::Result<bool> {
        while self.has_unsent() && self.is_writable && !self.awaits_report {
            let written = match &self.output[self.written..] {
                [] => self.stream.flush().map(|()| 0),
                rest => self.stream.write(rest),
            };
            match written {
                Ok(count) => {
                    self.written += count;
                    self.stalled_checks = 0;
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.is_writable = false,
                // A reset without an end of input gives `ConnectionReset` instead.
                Err(error) if error.kind() == ErrorKind::BrokenPipe => self.discards_output = true,
                Err(error) => return Err(error),
            }
        }
        if self.discards_output {
            // A blocked client would consume an element.
            if self.is_waiting() {
                return Err(ErrorKind::BrokenPipe.into());
            }
            self.written = self.output.len();
        }

        self.output_limit.note_read(self.unread_len());

        // A slow client may never catch up, so also free written bytes while output is pending.
        if self.written == self.output.len()
            || self.written >= self.unread_len().max(UNREAD_BYTES_MAX)
        {
            self.output.drain(..self.written);
            self.written = 0;
        }

        if !self.has_unsent()
            && let Stage::Refusing { is_error_sent: is_error_sent @ false, .. } = &mut self.stage
        {
            *is_error_sent = true;
            self.stream.close_replies()?;
        }
        let is_done = !self.has_unsent() && matches!(self.stage, Stage::Closing);
        if is_done {
            self.stream.close();
        }
        Ok(is_done)
    }

    /// Whether a request is open, or a reply is unsent.
    pub(super) fn is_open(&self) -> bool {
        self.has_open_request() || self.has_unsent()
    }

    /// Whether the connection has an open request at the node.
    pub(super) const fn has_open_request(&self) -> bool {
        matches!(self.stage, Stage::Waiting(_))
    }

    /// Whether the client is in a blocking command.
    pub(super) const fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Waiting(Pending::Pop(_)))
    }

    pub(super) fn peer_address(&self) -> io::Result<SocketAddr> {
        self.stream.peer_address()
    }

    pub(super) fn local_address(&self) -> io::Result<SocketAddr> {
        self.stream.local_address()
    }

    /// The connection's slot in the table.
    pub(super) const fn slot(&self) -> usize {
        self.id as usize % CLIENTS_MAX
    }

    fn has_unsent(&self) -> bool {
        (self.written < self.output.len() || self.stream.has_unsent()) && !self.discards_output
    }

    /// Records that the connection waits for an event.
    pub(super) fn note_idle(&mut self) {
        if self.is_mid_pipeline && !self.is_open() && !self.has_more_input() {
            self.is_mid_pipeline = self.stream.is_readable();
        }
        self.shrink_buffers();
    }

    /// Releases the buffer capacity that is left over from a large request.
    fn shrink_buffers(&mut self) {
        if self.input.is_empty() {
            self.input.shrink_to(BUFFER_BYTES);
        }
        if self.output.is_empty() {
            self.output.shrink_to(BUFFER_BYTES);
        }
    }
}
