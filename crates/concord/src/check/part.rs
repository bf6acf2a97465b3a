//! Key sharding: selects the operations of one shard while the file is read.
//!
//! A key is hashed by its JSON text, so every machine assigns it to the same shard.

use std::fmt::Write as _;

use consistency::history::{Event, Function, KeyPlace, Recorded, RecordedReader};
use consistency::verdict::Consistency;
use consistency::{Error, Format, Value};
use flate2::Crc;

use super::choices::{Keys, NilReads, Order, value_name};
use super::models::ModelName;
use super::options::{Options, Property};
use super::order::{Spans, is_update};
use crate::exit::BadInput;
use crate::share::ShardSpec;

/// One shard of a history file: the operations on a subset of its keys.
pub(super) struct Part {
    pub(super) share: ShardSpec,
    model: ModelName,
    keys: Keys,
    /// Whether the first element of a value is treated as the key. The first invocation decides.
    is_keyed: Option<bool>,
    position: KeyPlace,
    stats: FileStats,
    /// A buffer for the text of a key.
    text: String,
}

/// Statistics of the whole file.
#[derive(Default)]
struct FileStats {
    operations: usize,
    has_drains: bool,
    spans: Spans,
    crc: Crc,
    bytes: u64,
    format: Option<Format>,
}

/// The part that `--shard` selects. `files` is the number of input files.
///
/// # Errors
///
/// The keys cannot be checked one by one.
pub(super) fn of(options: &Options, files: usize) -> Result<Option<Part>, BadInput> {
    let Some(share) = options.shard else {
        return Ok(None);
    };

    let reject = |why: &str| Err(BadInput::at("--shard", why));
    if files != 1 {
        return reject("takes one file, since each has shards of its own");
    }
    match options.consistency {
        None | Some(Property::One(Consistency::Linearizable)) => {}
        Some(property) => {
            let name = property.name();
            return reject(&format!(
                "{name} orders the operations of different keys, so it needs the whole history; only linearizable can be \
                 checked key by key"
            ));
        }
    }

    let Some(model) = options.model else {
        return reject(&format!("needs --model, the object of each key; {TRANSACTIONS}"));
    };
    match model {
        ModelName::ListAppend => reject(TRANSACTIONS),
        ModelName::Bank => reject("a bank is one object, since a read shows all accounts"),
        ModelName::MultiRegister => {
            reject("a multi-register is one object, since a txn accesses several keys atomically")
        }
        ModelName::SetFull => reject("set-full measures the delays of all elements together"),
        _ if model.workload().is_some() => reject("the rules of a workload need the whole history"),
        _ => Ok(Some(Part {
            share,
            model,
            keys: options.keys,
            is_keyed: None,
            position: KeyPlace::Unclear,
            stats: FileStats::default(),
            text: String::new(),
        })),
    }
}

const TRANSACTIONS: &str = "transactions connect keys, so they need the whole history";

impl Part {
    /// The number of operations of the whole file.
    pub(super) const fn operations(&self) -> usize {
        self.stats.operations
    }

    /// The calls of each client in the whole file.
    pub(super) const fn spans(&self) -> &Spans {
        &self.stats.spans
    }

    /// The position of the key in the events of the whole file.
    pub(super) const fn key_place(&self) -> KeyPlace {
        if self.stats.operations == 0 {
            return KeyPlace::Field;
        }
        self.position
    }

    /// The length of the whole file and its CRC-32, both without compression.
    pub(super) fn fingerprint(&self) -> (u64, u32) {
        (self.stats.bytes, self.stats.crc.sum())
    }

    /// The options that affect the verdict, formatted as a command line. Time, memory and threads
    /// may differ between shards.
    pub(super) fn options(&self, options: &Options) -> String {
        let mut text = format!("--model {}", self.model.name());
        if let Some(format) = self.stats.format {
            let _ = write!(text, " --format {}", format.name());
        }
        if let Some(initial) = &options.initial {
            let _ = write!(text, " --initial {initial:?}");
        }
        let keys = value_name(&options.keys);
        let nil_reads = value_name(&options.nil_reads.unwrap_or(NilReads::Value));
        let _ = write!(text, " --keys {keys} --nil-reads {nil_reads}");

        // The defaults are omitted, so that the shards of earlier releases still match.
        if let Some(meaning) = options.false_cas {
            let _ = write!(text, " --false-cas {}", value_name(&meaning));
        }
        if options.order != Order::Auto {
            let _ = write!(text, " --order {}", value_name(&options.order));
        }
        text
    }

    /// Adds the next bytes of the file to its fingerprint.
    pub(super) fn update_fingerprint(&mut self, bytes: &[u8]) {
        self.stats.crc.update(bytes);
        self.stats.bytes += bytes.len() as u64;
    }

    /// Feeds the next bytes of the file, and keeps the operations of this part.
    pub(super) fn feed(
        &mut self,
        reader: &mut RecordedReader,
        bytes: &[u8],
        format: Format,
    ) -> Result<(), BadInput> {
        if !format.has_times() {
            return Err(BadInput::at("--shard", TRANSACTIONS));
        }
        self.stats.format = Some(format);
        self.update_fingerprint(bytes);
        let fed = reader.feed_selected(bytes, &mut |call| self.select(call));
        fed.map_err(to_bad_input)?;
        self.reject_drains()
    }

    /// Finishes reading the file.
    pub(super) fn finish(&mut self, reader: RecordedReader) -> Result<Recorded, BadInput> {
        let recorded = reader.finish_selected(&mut |call| self.select(call));
        self.reject_drains()?;
        recorded.map_err(to_bad_input)
    }

    /// Whether the file must be read again, because later invocations contradict the key position
    /// that the first one suggested.
    pub(super) fn needs_second_pass(&mut self) -> bool {
        let is_keyed = self.keys.are_in_values(self.model, || self.key_place());
        if self.is_keyed.is_none_or(|guess| guess == is_keyed) {
            return false;
        }

        self.is_keyed = Some(is_keyed);
        self.position = KeyPlace::Unclear;
        self.stats = FileStats::default();
        true
    }

    /// Counts this invocation, and returns whether it belongs to this shard.
    fn select(&mut self, call: &Event) -> bool {
        self.stats.operations += 1;
        let line = self.stats.operations as u64;
        self.stats.spans.add(call.process, line, [call.time_ns, None], is_update(&call.function));
        self.stats.has_drains |=
            matches!(&call.function, Function::Other(name) if name.as_ref() == "drain");
        if self.keys == Keys::Auto {
            self.position = self.position.after(call);
        }

        let guess = self.keys == Keys::Value || self.position != KeyPlace::Field;
        let is_keyed = *self.is_keyed.get_or_insert(guess && self.keys != Keys::Field);
        let key = match &call.value {
            Value::List(pair) if is_keyed && pair.len() == 2 => pair.first(),
            _ if is_keyed => None,
            _ => call.key.as_ref(),
        };

        self.text.clear();
        // Writing to a String cannot fail.
        let _ = write!(self.text, "{}", key.unwrap_or(&Value::Nil));
        let mut crc = Crc::new();
        crc.update(self.text.as_bytes());
        self.share.has(crc.sum())
    }

    /// Rejects a history with a drain operation. Its result depends on all shards, because it may
    /// have removed any value that no other operation removed.
    fn reject_drains(&self) -> Result<(), BadInput> {
        if self.stats.has_drains && self.model.take().is_some() {
            let message = "the history has a drain, whose result depends on all other operations";
            return Err(BadInput::at("--shard", message));
        }
        Ok(())
    }
}

fn to_bad_input(error: Error) -> BadInput {
    match error {
        Error::Transaction { line } => {
            BadInput::at(format_args!("--shard: line {line}"), TRANSACTIONS)
        }
        error => BadInput::new(error),
    }
}
