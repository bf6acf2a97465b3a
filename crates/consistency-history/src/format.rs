//! Histories as text: seven formats for reading, one for writing.

mod cursor;
mod dbcop;
mod detect;
mod digits;
mod edn;
mod edn_bytes;
mod fields;
mod forms;
mod found;
mod gather;
mod jepsen_log;
mod json;
mod memory;
mod node;
mod parse;
mod plume;
mod reader;
mod recorded;
mod scan;
mod separator;
mod sessions;
mod taken;
mod timeless;
mod whole;
mod write;

pub use parse::{parse, parse_recorded};
pub use reader::{Reader, RecordedReader};
pub use recorded::Recorded;
pub use write::{write_json_lines, write_transactions};

use crate::Value;

/// A text format for histories.
///
/// ```
/// # use consistency_history as consistency;
/// use consistency::Format;
///
/// assert_eq!(Format::detect(b"[{:process 0, :type :invoke, :f :read}]"), Some(Format::JepsenEdn));
/// assert_eq!(Format::from_name("jepsen-log"), Some(Format::JepsenLog));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Format {
    /// This crate's own format: one JSON object per line, with the fields `process type f key value error time index`,
    /// and no others. `process` is a whole number from 0, `type` one of `invoke ok fail info`, `f` a name; `key`,
    /// `value` and `error` are any values, `time` is nanoseconds, `index` rises. Bytes are `{"bytes":"<hex>"}`. A
    /// transaction has the `f` `txn` (or none) and a list of steps as its value: `["append",key,element]`,
    /// `["r",key,value]`, `["w",key,value]`. An `ok` without a `value`, and a step `["r",key]`, have no recorded result.
    /// A `time` may be text, an integer may end in `.0`, and `final?` marks a read after the recovery from all faults.
    JsonLines,
    /// One vector of maps, or maps one after another: `:process :type :f :value`, optional `:key :error :time :index`;
    /// other fields are ignored. Events of processes that are not numbers (a nemesis) are skipped. A transaction has
    /// the `:f` `:txn` (or none) and steps `[:append k v]`, `[:r k v]`, `[:w k v]`, whose reads are `nil` until the
    /// `:ok`. Without a `:process`, an event ends the operation that the previous one began.
    JepsenEdn,
    /// `INFO jepsen.util - 0<tab>:invoke<tab>:cas<tab>[2 4]`, with an optional fifth field for the error. Lines without
    /// a tab belong to other loggers and are skipped.
    JepsenLog,
    /// Maps with `:key` and text values; `:get :put :append`; strings start empty.
    KeyValueLog,
    /// The text of Plume, PolySI and IsoVista: a step a line, `r(key,value,session,transaction)` or `w(…)`, four whole
    /// numbers without spaces. Transactions are numbered across all sessions. The steps of one transaction are in their
    /// order, not necessarily adjacent. The transaction -1 stands for any aborted one: each such write is a transaction
    /// of its own, and each such read is ignored. A read of 0 from a key to which no transaction writes 0 means "never
    /// written".
    Plume,
    /// DBCop's JSON: a list of sessions, or an object that holds it as `data` (fields such as `params`, `info`, `start`
    /// and `end` are ignored). A session is a list of transactions, a transaction `{"events":[…],"committed":true}`
    /// (`success` in older files), an event `{"Write":{"variable":0,"version":1}}` or `{"Read":…}`, or `["w",0,1]` or
    /// `["r",0,1]`, or, in older files, `{"write":true,"variable":0,"value":1, "success":true}`. Numbers are whole and
    /// from 0. A read version of `null` or 0 means "never written" (0 only if no transaction writes 0 to that
    /// variable). A transaction that is not committed counts as aborted. An event without success is ignored.
    DbcopJson,
    /// A step a line, `r key value` or `w key value`; a line of `-` ends a transaction, a line of `=` a session (and
    /// its transaction). Keys and values are whole numbers or words. All transactions are committed. There is no
    /// notation for "never written": a session of its own writes the initial values.
    Sessions,
}

impl Format {
    /// Every format.
    pub const ALL: [Self; 7] = [
        Self::JsonLines,
        Self::JepsenEdn,
        Self::JepsenLog,
        Self::KeyValueLog,
        Self::Plume,
        Self::DbcopJson,
        Self::Sessions,
    ];

    /// The format's name on a command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::JsonLines => "json-lines",
            Self::JepsenEdn => "jepsen-edn",
            Self::JepsenLog => "jepsen-log",
            Self::KeyValueLog => "key-value-log",
            Self::Plume => "plume",
            Self::DbcopJson => "dbcop-json",
            Self::Sessions => "sessions",
        }
    }

    /// The format of this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name() == name)
    }

    /// The initial value that the format itself defines: the key-value log's strings start empty. For the other formats
    /// the test that produced the history defines it.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// # use consistency::{Format, Value};
    /// assert_eq!(Format::KeyValueLog.initial_value(), Some(Value::from("")));
    /// assert_eq!(Format::JepsenLog.initial_value(), None);
    /// ```
    #[must_use]
    pub fn initial_value(self) -> Option<Value> {
        match self {
            Self::KeyValueLog => Some(Value::from("")),
            Self::JsonLines
            | Self::JepsenEdn
            | Self::JepsenLog
            | Self::Plume
            | Self::DbcopJson
            | Self::Sessions => None,
        }
    }

    /// Whether the format records an order in time. The formats of weak-isolation tools record only sessions. Their
    /// transactions all have position 0, so they are concurrent, and only the order of their sessions counts.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// # use consistency::Format;
    /// assert!(!Format::Plume.has_times());
    /// ```
    #[must_use]
    pub const fn has_times(self) -> bool {
        !matches!(self, Self::Plume | Self::DbcopJson | Self::Sessions)
    }
}
