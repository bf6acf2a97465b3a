//! The flags and the help text of `concord check`.

use std::path::PathBuf;

use consistency::Format;
use consistency::verdict::Consistency;

use super::choices::{FalseCas, Grouping, Keys, NilReads, Order};
use super::models::ModelName;
use super::options::{Options, Property};
use crate::share::ShardSpec;

/// Checks recorded histories against consistency models.
#[derive(clap::Args, Debug)]
#[command(long_about = "\
Checks recorded histories against consistency models.

  concord check run.jsonl                             single operations
  concord check txns.edn --consistency all            transactions
  concord check run.jsonl --report why.html           with an HTML report

A history has two lines for each operation, in real-time order:

  {\"process\":0,\"type\":\"invoke\",\"f\":\"put\",\"key\":\"x\",\"value\":3}
  {\"process\":1,\"type\":\"invoke\",\"f\":\"get\",\"key\":\"x\"}
  {\"process\":0,\"type\":\"ok\",\"f\":\"put\",\"key\":\"x\",\"value\":3}
  {\"process\":1,\"type\":\"ok\",\"f\":\"get\",\"key\":\"x\",\"value\":3}

  invoke  a client invoked the operation
  ok      it returned; value is the result of a read, and false means that an
          update had no effect. Without value, the result is in the field
          result or output, or is unknown. null is a result
  fail    it certainly had no effect. If a compare-and-set found another value,
          add \"error\":{\"mismatch\":true}, so that this is checked too
  info    its outcome is unknown: a timeout, a lost connection. It may still
          take effect. The client may continue as the same or a new process

The value of a transaction lists its reads and writes. Its completion has the
values that it read:

  {\"process\":0,\"type\":\"ok\",\"f\":\"txn\",\"value\":[[\"r\",\"x\",3],[\"w\",\"y\",4]]}

An operation can also be one line, with \"start\" and \"end\" in place of the type.
examples/record.py in the sources records a history of a Redis server.

An exercise can be typed as in a textbook:

  echo 'A: w(x,1); B: r(x,0)' | concord check - --consistency all

Each file gets a verdict: holds, violated or unknown. Unknown means that time or
memory ran out, that the model is not defined for such a history, or that the run
tested nothing. A violation comes with a minimal counterexample. For holds,
separate code verifies the order that was found. If plausible readings of a file
have different verdicts, it is ambiguous, and the output names the flags that
choose.")]
#[command(after_help = "\
Examples:
  concord check run.jsonl --model kv --explain
  concord check txns.edn --consistency all

--help describes the history formats, the consistency models and the JSON fields.

Exit codes: 0 all hold, 1 violated, 2 bad usage, bad or ambiguous input,
3 unknown.")]
#[command(after_long_help = "\
Examples:
  concord check store/ --consistency all --timeout 60
  concord check run1.jsonl run2.jsonl --model kv --json
  concord check history.edn --model register --initial 0 --memory 512
  concord check txns.edn --consistency snapshot-isolation
  concord check history.edn --model register --explain --report why.html
  concord check runs/ --model kv
  concord check reads.jsonl --consistency convergence
  concord check big.jsonl --model kv --shard 3/40 --json > shard-3.json
  concord merge shard-*.json

A directory stands for the histories in it and below it, sorted by name. A line
on standard error names what was skipped. The history of a Jepsen run is its
history.edn, or its history.txt if that has results which the former lacks.
- is standard input.

Consistency models of single operations (--consistency), strongest first:
  linearizable         one total order that respects real time (default)
  sequential           one total order that respects each process's order
  causal-memory        each process explains its reads by one causal order
  causal-convergence   all processes order concurrent writes alike
  causal, weak-causal  each read is explained by its causal past
  pram                 the writes of a process are seen in their order
  read-your-writes     a process sees its own writes
  monotonic-reads      a process never goes back to an older version
  monotonic-writes     a write is seen after the earlier ones of its process
  writes-follow-reads  a write is seen after the versions its process had read
Other properties:
  convergence          the replicas agree in the end: after the last write, all
                       processes read one value of each key. If each process
                       reads at one replica, the output names those that differ
  staleness            the smallest k for which each read returned one of the k
                       latest writes; violated if no k suffices

Consistency models of transactions:
  strict-serializable          serializable in real-time order (default)
  strong-session-serializable  one with session order (default without times)
  serializable                 a serial order
  repeatable-read              the same, except for predicate reads
  snapshot-isolation           each reads a snapshot, and no update is lost
  prefix                       each reads a prefix of one order
  parallel-snapshot-isolation  snapshots may differ in independent writes
  consistent-view              no write is missed on which a transaction depends
  causal-transactions          a transaction sees what those it sees had seen
  read-atomic                  the writes of a transaction are seen together
  monotonic-atomic-view        once one of them was seen, none is missed
  read-committed               no aborted or intermediate value is read
  read-uncommitted             writes of transactions do not interleave
strong-session-NAME also respects session order, from serializable to
read-committed. strong-snapshot-isolation and strong-read-committed also respect
real time.

Formats (detected unless --format names one):
  json-lines     {\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"value\":3}
  jepsen-edn     {:process 0, :type :invoke, :f :write, :value 3}, one per line
                 or in a vector; transactions: :value [[:append x 1] [:r y nil]]
  jepsen-log     INFO  jepsen.util - 0<tab>:invoke<tab>:write<tab>3
  key-value-log  {:process 0, :type :invoke, :f :append, :key \"4\", :value \"x\"}
  plume          w(key,value,session,transaction), one step per line
  dbcop-json     transactions of {\"Write\":{\"variable\":0,\"version\":1}}
  sessions       w key value, one step per line; ----- ends a transaction,
                 ===== a session
  textbook       A: w(x,1); B: r(x,0), as in an exercise: keys start at 0, and
                 steps do not overlap. A transaction: A: r(x,0) w(y,1)

JSON, one object per line:
  file, model, consistency, verdict, operations, seconds
  headline     if violated: the model and the anomaly
  evidence     if violated: the operations, one line each
  order        if it holds: for each key the lines of its operations, in an
               order that explains every result
  hint         if violated: the option with which it would hold
  assumed      the assumptions made about ambiguous notation
  notes        further remarks on the verdict
  minimal      if violated: whether the evidence is minimal
  reason       if unknown or ambiguous: the cause
  readings     if ambiguous: the flags, meaning and verdict of two readings
  models       with --consistency all: {\"causal\": \"holds\"}, or violated,
               unknown, not checkable
  strongest    with --consistency all: the strongest models that hold, apart
               from strong-snapshot-isolation and strong-read-committed
  staleness    with --consistency staleness, k: {\"lower\": 3, \"upper\": 3}
  methods      the number of keys per algorithm: {\"search\": 3}
  explanation  with --explain: the text
  shard        with --shard: the part of the result that concord merge needs
  visible_after_ms  with --model set-full: the time until an element is in
               every read: {\"p50\":2.5,\"p95\":9.0,\"p99\":12.1,\"max\":12.1}
  faults       anomalies of a workload: {\"lost-write\": 2, \"unseen\": 3}

With --consistency all, a file has the verdict of the strongest model. Cheap
models come first, and each model has a share of --timeout.

Exit codes: 0 all hold, 1 some file is violated, 2 bad usage, or some file is
unusable or ambiguous, 3 some file is unknown and none is violated.")]
pub(crate) struct Check {
    /// Histories to check: files or directories.
    #[arg(required = true, value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,
    /// Object model, for a history of single operations. Default: detected from the functions and
    /// values.
    #[arg(long, value_enum)]
    model: Option<ModelName>,
    /// The consistency model to check; `all` finds the strongest that holds. Default: the
    /// strongest.
    #[arg(long, alias = "consistency-models", value_name = "LEVEL", value_parser = parse_request)]
    consistency: Option<Request>,
    /// Format of the files. Default: detected from their content.
    #[arg(long, value_name = "FORMAT", value_parser = parse_format)]
    format: Option<Format>,
    /// Value of every key before the first write: a JSON scalar, nil or text; for a bank, its
    /// balances as a=10,b=10. With `unknown`, each key may start with any value that explains its
    /// reads, as on a server that was used before. Default: nil; empty text for a key-value log; 0
    /// for a counter, and in the textbook notation.
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    initial: Option<String>,
    /// Allow negative balances in a bank.
    #[arg(long)]
    overdraft: bool,
    /// Where an event's key is stored: in the field `key`, or in a value of the form [key value],
    /// as in Jepsen's independent workloads.
    #[arg(long, value_name = "PLACE", value_enum, default_value_t = Keys::Auto)]
    keys: Keys,
    /// The source of the real-time order of events.
    #[arg(long, value_name = "ORDER", value_enum, default_value_t = Order::Auto)]
    order: Order,
    /// Whether a read that returned nil found no value (value) or has no known result (unknown).
    /// Default: value; for a counter, a set or a bank both, whose verdicts must agree.
    #[arg(long, value_name = "MEANING", value_enum)]
    nil_reads: Option<NilReads>,
    /// Whether a compare-and-set that returned false or failed its precondition only had no effect
    /// (fail), or also found another value (mismatch). Only linearizable and sequential check a
    /// mismatch. Default: both, whose verdicts must agree.
    #[arg(long, value_name = "MEANING", value_enum)]
    false_cas: Option<FalseCas>,
    /// The part of an exercise that is one transaction.
    #[arg(long, value_name = "PART", value_enum)]
    transactions: Option<Grouping>,
    /// Time limit for each file. When it is exceeded, the verdict is unknown.
    #[arg(long, value_name = "SECONDS", default_value_t = 300.0, value_parser = positive_seconds)]
    timeout: f64,
    /// Memory limit for a history and its check. When it is exceeded, the verdict is unknown.
    /// An event that is too long for it is rejected. Default: three quarters of the free memory, of
    /// which the search uses at most 1024.
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u32).range(1..))]
    memory: Option<u32>,
    /// Number of keys to check in parallel. Default: the number of cores.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Check only shard I of N of the keys; `concord merge` combines the results. Supports only
    /// linearizability, and one file of single operations.
    #[arg(long, value_name = "I/N")]
    shard: Option<ShardSpec>,
    /// Print the violated rule, the operations that violate it and the longest valid order; or, if
    /// the history holds, an order of all operations.
    #[arg(long)]
    explain: bool,
    /// Write an HTML report with a diagram of the history. With several files, it shows the first
    /// violated one, or else the first unknown one, or else the first.
    #[arg(long, value_name = "FILE.html")]
    pub(super) report: Option<PathBuf>,
    /// Print one JSON object per file.
    #[arg(long)]
    json: bool,
}

impl Check {
    pub(super) fn options(&self) -> Options {
        Options {
            model: self.model,
            consistency: self.consistency.map(|request| request.property),
            is_weak_causal: self.consistency.is_some_and(|request| request.is_weak_causal),
            format: self.format,
            initial: self.initial.clone(),
            overdraft: self.overdraft,
            keys: self.keys,
            order: self.order,
            nil_reads: self.nil_reads,
            false_cas: self.false_cas,
            transactions: self.transactions,
            timeout: self.timeout,
            memory: self.memory,
            jobs: self.jobs,
            shard: self.shard,
            explain: self.explain,
            json: self.json,
            has_report: self.report.is_some(),
        }
    }
}

/// The names that Elle and Adya give to some levels.
const SYNONYMS: [(&str, &str); 9] = [
    ("strong-serializable", "strict-serializable"),
    ("causal-cerone", "causal-transactions"),
    ("PL-SS", "strict-serializable"),
    ("PL-3", "serializable"),
    ("PL-2.99", "repeatable-read"),
    ("PL-SI", "snapshot-isolation"),
    ("PL-2+", "consistent-view"),
    ("PL-2", "read-committed"),
    ("PL-1", "read-uncommitted"),
];

/// The argument of `--consistency`.
#[derive(Clone, Copy, Debug)]
struct Request {
    property: Property,
    is_weak_causal: bool,
}

const WEAK_CAUSAL: &str = "weak-causal";

fn parse_request(name: &str) -> Result<Request, String> {
    let is_weak_causal = name == WEAK_CAUSAL;
    let name = if is_weak_causal { Consistency::Causal.name() } else { name };
    Ok(Request { property: parse_property(name)?, is_weak_causal })
}

fn parse_property(name: &str) -> Result<Property, String> {
    let synonym = SYNONYMS.iter().find(|(synonym, _)| synonym.eq_ignore_ascii_case(name));
    let name = synonym.map_or(name, |(_, name)| name);
    for other in [Property::All, Property::Convergence, Property::Staleness] {
        if name == other.name() {
            return Ok(other);
        }
    }
    let level = Consistency::from_name(name).map(Property::One);
    level.ok_or_else(|| {
        let suggestion = nearest_property(name).map(|name| format!("did you mean `{name}`? "));
        format!("{}--help lists the consistency models", suggestion.unwrap_or_default())
    })
}

fn nearest_property(name: &str) -> Option<&'static str> {
    /// The least Jaro-Winkler similarity of a suggestion.
    const SIMILARITY_MIN: f64 = 0.8;

    let name = name.to_lowercase();
    if name.starts_with("eventual") {
        return Some(Property::Convergence.name());
    }
    if name == "strong" {
        return Some(Consistency::Linearizable.name());
    }

    let others = [Property::All, Property::Convergence, Property::Staleness].map(Property::name);
    let known = Consistency::every().map(Consistency::name).chain(others).chain([WEAK_CAUSAL]);
    let scored = known.map(|known| (strsim::jaro_winkler(&name, known), known));
    let (similarity, nearest) = scored.max_by(|one, other| one.0.total_cmp(&other.0))?;
    (similarity >= SIMILARITY_MIN).then_some(nearest)
}

fn parse_format(name: &str) -> Result<Format, String> {
    Format::from_name(name).ok_or_else(|| {
        let names: Vec<&str> = Format::every().map(Format::name).collect();
        format!("the formats are {}", names.join(", "))
    })
}

pub(crate) fn positive_seconds(text: &str) -> Result<f64, String> {
    let seconds: f64 = text.parse().map_err(|_| "expected a number of seconds".to_owned())?;
    // About 30 years: longer than any check, and well within the range of `Duration`.
    if seconds > 0.0 && seconds <= 1e9 {
        Ok(seconds)
    } else {
        Err("expected a number of seconds above 0 and at most 1e9".to_owned())
    }
}
