//! Error replies of a server, as the payload of an `io::Error`.

use std::io;

use redis_machine::phrases::REJECTED;

/// The text of an error reply, without its leading `-`.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ErrorReply(pub(crate) String);

/// The first word of an error reply's [cause](ErrorReply::cause).
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Code {
    ClusterDown,
    /// `ERR`.
    Generic,
    /// `MISCONF`.
    DiskFull,
    TryAgain,
    Unknown,
    /// `WRONGPASS`.
    WrongPassword,
}

impl ErrorReply {
    /// Returns `None` for an error of the connection, or of this program.
    pub(crate) fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }

    /// The text without the prefix that it has in a pipeline.
    pub(crate) fn cause(&self) -> &str {
        self.0.strip_prefix(REJECTED).unwrap_or(&self.0)
    }

    /// Whether the server's release lacks the subcommand. The wording is that of Redis.
    pub(crate) fn is_unknown_subcommand(error: &io::Error) -> bool {
        Self::of(error).is_some_and(|reply| reply.0.starts_with("ERR unknown subcommand"))
    }
}

impl From<ErrorReply> for io::Error {
    fn from(reply: ErrorReply) -> Self {
        Self::other(reply)
    }
}

impl Code {
    /// Returns `None` unless the error is a reply with one of these codes.
    pub(crate) fn of(error: &io::Error) -> Option<Self> {
        match ErrorReply::of(error)?.cause().split(' ').next()? {
            "CLUSTERDOWN" => Some(Self::ClusterDown),
            "ERR" => Some(Self::Generic),
            "MISCONF" => Some(Self::DiskFull),
            "TRYAGAIN" => Some(Self::TryAgain),
            "UNKNOWN" => Some(Self::Unknown),
            "WRONGPASS" => Some(Self::WrongPassword),
            _ => None,
        }
    }
}
