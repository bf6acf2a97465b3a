//! The flags and the help text of `concord check`.

use std::path::PathBuf;

use consistency::{Consistency, Format};

use super::choices::{Keys, NilReads, Order};
use super::models::ModelName;
use super::options::{Options, Promise};
use crate::share::Share;

/// Checks whether recorded histories keep a consistency model.
#[derive(clap::Args, Debug)]
#[command(long_about = "\
Checks whether recorded histories keep a consistency model.

  concord check run.jsonl                             of one object
  concord check txns.edn --consistency all            of transactions
  concord check run.jsonl --report why.html           and draws the reason

A history has two lines for each call, in the order in which they happened:

  {\"process\":0,\"type\":\"invoke\",\"f\":\"put\",\"key\":\"x\",\"value\":3}
  {\"process\":1,\"type\":\"invoke\",\"f\":\"get\",\"key\":\"x\"}
  {\"process\":0,\"type\":\"ok\",\"f\":\"put\",\"key\":\"x\",\"value\":3}
  {\"process\":1,\"type\":\"ok\",\"f\":\"get\",\"key\":\"x\",\"value\":3}

  invoke  a client called the operation
  ok      it returned; value is the answer of a read, and false means that a
          compare-and-set, a lock or a transfer had no effect. Without the field
          value the answer is not known; null is an answer
  fail    it certainly had no effect
  info    its outcome is unknown: a timeout, a lost connection. It may still
          happen later. The client goes on as another process, or as the same

A call of a transaction has its reads and writes as value; the last line of it
has the values that it read:

  {\"process\":0,\"type\":\"ok\",\"f\":\"txn\",\"value\":[[\"r\",\"x\",3],[\"w\",\"y\",4]]}

One line for a whole call will do, with \"start\" and \"end\" in place of the type.
examples/record.py of this project records such a history of a Redis server.

Each file gets a verdict: holds, violated or unknown. Unknown means that time or
memory ran out, that the model is not defined for such a history, or that every
write failed. A violation comes with a smallest set of operations that no order
explains. Separate code replays the order behind each holds.")]
#[command(after_help = "\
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

A directory stands for its files in the order of their names, without hidden ones;
a run of Jepsen, and the directories above it, for its history: history.edn, or
history.txt if that has results which the former lacks. - is standard input.

Consistency models of single operations (--consistency), strongest first:
  linearizable         one order of all, within real time (default)
  sequential           one order that keeps that of each process
  causal-memory        each process explains its reads by one causal order
  causal-convergence   one order decides between concurrent writes
  causal               each read is explained by its causal past
  pram                 the writes of a process are seen in their order
  read-your-writes     a process sees its own writes
  monotonic-reads      a process never goes back to an older version
  monotonic-writes     a write is seen after the earlier ones of its process
  writes-follow-reads  a write is seen after the versions its process had read
Questions of their own:
  convergence          the replicas agree in the end: after the last write, all
                       processes read one value of each key. If each process
                       reads at one replica, the answer names those that differ
  staleness            the smallest k for which each read returned one of the k
                       latest writes; violated if no k suffices

Consistency models of transactions:
  strict-serializable          one order of all, within real time (default)
  strong-session-serializable  one that keeps sessions (default without times)
  serializable                 one order of all
  repeatable-read              the same, but for reads of predicates
  snapshot-isolation           each reads a snapshot, and no update is lost
  prefix                       each reads a prefix of one order
  parallel-snapshot-isolation  snapshots may differ in independent writes
  consistent-view              no write is missed on which a transaction depends
  causal-transactions          a transaction sees what those it sees had seen
  read-atomic                  the writes of a transaction are seen together
  monotonic-atomic-view        once one of them was seen, none is missed
  read-committed               nothing aborted or half done is read
  read-uncommitted             writes of transactions do not interleave
strong-session-NAME also keeps the order of each session, from serializable to
read-committed. strong-snapshot-isolation and strong-read-committed also keep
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

JSON, one object per line:
  file, model, consistency, verdict, operations, seconds
  headline     if violated: the model and the anomaly
  evidence     if violated: the operations, one line each
  order        if it holds: for each key the lines of its operations, in an
               order that explains every answer
  hint         if violated: the option with which it would hold
  assumed      how an open notation was read, if it was
  notes        what else a reader of the verdict should know
  minimal      if violated: whether any fewer operations hold
  reason       if unknown: the cause
  models       with --consistency all: {\"causal\": \"holds\"}, or violated,
               unknown, not checkable
  strongest    with --consistency all: the strongest models that hold, apart
               from strong-snapshot-isolation and strong-read-committed
  staleness    with --consistency staleness, k: {\"lower\": 3, \"upper\": 3}
  methods      keys by the way they were decided: {\"search\": 3}
  explanation  with --explain: the text
  shard        with --shard: the part of the result that concord merge needs
  visible_after_ms  with --model set-full: the time until an element is in
               every read: {\"p50\":2.5,\"p95\":9.0,\"p99\":12.1,\"max\":12.1}
  faults       with a model of a workload: {\"lost-write\": 2, \"unseen\": 3}

With --consistency all, a file holds if some model holds and every model is
decided. Cheap questions come first, and each model has a share of --timeout.

Exit codes: 0 all hold, 1 some file is violated, 2 bad usage or input,
3 some file is unknown and none is violated.")]
pub(crate) struct Check {
    /// Histories to check: files, or folders of files.
    #[arg(required = true, value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,
    /// The model of the object, for a history of single operations. Default: the one that fits its functions and values.
    #[arg(long, value_enum)]
    model: Option<ModelName>,
    /// The consistency model to check; `all` finds the strongest that holds. Default: the strongest.
    #[arg(long, value_name = "LEVEL", value_parser = promise_named)]
    consistency: Option<Promise>,
    /// The format of the files. Default: detected from their content.
    #[arg(long, value_name = "FORMAT", value_parser = format_named)]
    format: Option<Format>,
    /// The value before the first write: nil, a number, or text; for a bank its balances, a=10,b=10. Default: nil; for a
    /// key-value log the empty text; for a counter 0. With unknown, each key began with a value that explains its reads, as at
    /// the second run on one server.
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    initial: Option<String>,
    /// Accounts of a bank may fall below zero.
    #[arg(long)]
    overdraft: bool,
    /// Where an event names its object: in the field `key`, or in its value, which is then [key value], as the independent
    /// workloads of Jepsen write it.
    #[arg(long, value_name = "PLACE", value_enum, default_value_t = Keys::Auto)]
    keys: Keys,
    /// Order events by their lines, and by their times where these fall (auto); or by the lines alone, for clients
    /// whose clocks differ.
    #[arg(long, value_name = "ORDER", value_enum, default_value_t = Order::Auto)]
    order: Order,
    /// A read that answered nil found nothing (value), or its answer is not known (unknown).
    #[arg(long, value_name = "MEANING", value_enum, default_value_t = NilReads::Value)]
    nil_reads: NilReads,
    /// Stop the check of a file after this many seconds; its verdict is then unknown.
    #[arg(long, value_name = "SECONDS", default_value_t = 300.0, value_parser = positive_seconds)]
    timeout: f64,
    /// Memory for the history and its check together; beyond it the verdict is unknown. Default: three quarters of the free
    /// memory, and at most 1024 for the check.
    #[arg(long, value_name = "MB", value_parser = clap::value_parser!(u32).range(1..))]
    memory: Option<u32>,
    /// How many keys to check in parallel. Default: one for each core.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    jobs: Option<u16>,
    /// Check one part of the keys, and leave the others to other machines: `concord merge` puts the results together. For
    /// one file of single operations, and for linearizable alone.
    #[arg(long, value_name = "I/N")]
    shard: Option<Share>,
    /// Print the reason: the rule, the operations that break it and the longest valid order; or an order of all operations.
    #[arg(long)]
    explain: bool,
    /// Write a page with a picture of the history. Of several files it shows the first violated one, else the first
    /// unknown one, else the first.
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
            consistency: self.consistency,
            format: self.format,
            initial: self.initial.clone(),
            overdraft: self.overdraft,
            keys: self.keys,
            order: self.order,
            nil_reads: self.nil_reads,
            timeout: self.timeout,
            memory: self.memory,
            jobs: self.jobs,
            shard: self.shard,
            explain: self.explain,
            json: self.json,
        }
    }
}

fn promise_named(name: &str) -> Result<Promise, String> {
    for other in [Promise::All, Promise::Convergence, Promise::Staleness] {
        if name == other.name() {
            return Ok(other);
        }
    }
    let level = Consistency::from_name(name).map(Promise::One);
    level.ok_or_else(|| {
        let names = Consistency::every().map(Consistency::name);
        let names: Vec<&str> =
            names.chain([Promise::Convergence, Promise::Staleness].map(Promise::name)).collect();
        format!("the consistency models are all, {}", names.join(", "))
    })
}

fn format_named(name: &str) -> Result<Format, String> {
    Format::from_name(name).ok_or_else(|| {
        let names: Vec<&str> = Format::ALL.iter().map(|format| format.name()).collect();
        format!("the formats are {}", names.join(", "))
    })
}

pub(crate) fn positive_seconds(text: &str) -> Result<f64, String> {
    let seconds: f64 = text.parse().map_err(|_| "a number of seconds".to_owned())?;
    // Some 30 years: more than any wait, and well within what a duration holds.
    if seconds > 0.0 && seconds <= 1e9 {
        Ok(seconds)
    } else {
        Err("a number of seconds above 0 and at most 1e9".to_owned())
    }
}
