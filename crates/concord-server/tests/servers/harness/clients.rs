//! Concurrent test clients that record their history, and check that it is linearizable.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::Scope;
use std::time::{Duration, Instant};

use consistency::history::{ProcessId, Recorder, write_json_lines};
use consistency::linearizable::replay;
use consistency::model::{KeyValue, KvInput, KvOutput};
use consistency::{History, Limits, Value, Verdict, check_linearizable};
use testkit::Random;

use super::Client;

const CLIENTS: u64 = 6;
const KEYS: u64 = 4;
/// After the last fault, every node must respond within this time.
const RECOVERY_MAX: Duration = Duration::from_secs(30);
/// Errors after which a command was not executed and never will be.
const NOT_EXECUTED: [&str; 3] = ["-CLUSTERDOWN", "-MISCONF", "-TRYAGAIN"];

/// The history of all clients.
pub(crate) struct Clients {
    port: u16,
    nodes: u64,
    started: Instant,
    recorder: Mutex<Recorder<KvInput, KvOutput>>,
    keys: Mutex<BTreeSet<String>>,
    next_process: AtomicU64,
    completed: AtomicU64,
    stop: AtomicBool,
}

/// Stops the clients when it is dropped, also during a panic.
pub(crate) struct Stop<'a>(pub(crate) &'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Clients {
    /// Clients of `nodes` servers on consecutive ports, starting at `port`.
    pub(crate) fn new(port: u16, nodes: u64) -> Self {
        Self {
            port,
            nodes,
            started: Instant::now(),
            recorder: Mutex::new(Recorder::new()),
            keys: Mutex::default(),
            next_process: AtomicU64::new(0),
            completed: AtomicU64::new(0),
            stop: AtomicBool::new(false),
        }
    }

    /// Starts the clients. They stop when the returned guard is dropped.
    pub(crate) fn start<'scope>(
        &'scope self,
        scope: &'scope Scope<'scope, '_>,
        seed: u64,
    ) -> Stop<'scope> {
        for client in 0..CLIENTS {
            let random = Random::new((seed << 8) + client + 1);
            scope.spawn(|| self.run(random));
        }
        Stop(&self.stop)
    }

    /// The number of operations that completed successfully.
    pub(crate) fn completed(&self) -> u64 {
        self.completed.load(Ordering::Relaxed)
    }

    fn now(&self) -> u64 {
        self.started.elapsed().as_nanos() as u64
    }

    fn process(&self) -> ProcessId {
        ProcessId(self.next_process.fetch_add(1, Ordering::Relaxed))
    }

    /// Runs one client, which sends one request at a time, and occasionally switches nodes.
    fn run(&self, mut random: Random) {
        let mut process = self.process();
        let mut client = None;
        for sequence in 0_u64.. {
            if self.stop.load(Ordering::Relaxed) {
                return;
            }
            std::thread::sleep(Duration::from_millis(3));
            if client.is_none() || random.below(50) == 0 {
                client = Client::connect(self.port + random.below(self.nodes) as u16);
            }
            let Some(connected) = &mut client else {
                continue;
            };

            // New keys each second, so that the checker has short histories.
            let second = self.started.elapsed().as_secs();
            let key = format!("{second}.{}", random.below(KEYS));
            let value = format!("{}.{sequence};", process.0);
            // An append shows whether it was executed twice.
            let (args, input) = match random.below(8) {
                0 => (vec!["SET", &key, &value], KvInput::put(&*key, &*value)),
                1..5 => (vec!["APPEND", &key, &value], KvInput::append(&*key, &*value)),
                _ => (vec!["GET", &key], KvInput::get(&*key)),
            };

            self.keys.lock().expect("keys").insert(key.clone());
            if self.execute(connected, process, &args, input).is_none() {
                process = self.process();
                client = None;
            }
        }
    }

    /// Sends and records an operation. Returns whether it was executed, or `None` if that is
    /// unknown.
    fn execute(
        &self,
        client: &mut Client,
        process: ProcessId,
        args: &[&str],
        input: KvInput,
    ) -> Option<bool> {
        let recorder = || self.recorder.lock().expect("a recorder");
        let id = recorder().invoke(process, input, self.now());
        let id = id.expect("one operation at a time");
        let reply = client.call_lines(args);

        let mut recorder = recorder();
        let now = self.now();
        let output = match reply.as_deref() {
            Some([first, ..]) if first.starts_with('-') => {
                if NOT_EXECUTED.iter().any(|error| first.starts_with(error)) {
                    recorder.fail(id, now).expect("an open operation");
                    return Some(false);
                }
                assert!(first.starts_with("-UNKNOWN"), "{first}");
                None
            }
            Some([nil]) if nil == "$-1" => Some(KvOutput::Value(Value::Nil)),
            Some([_, value]) => Some(KvOutput::Value(value.as_str().into())),
            Some([_]) => Some(KvOutput::Done),
            _ => None,
        };

        let Some(output) = output else {
            recorder.info(id, now).expect("an open operation");
            return None;
        };
        recorder.ok(id, output, now).expect("an open operation");
        self.completed.fetch_add(1, Ordering::Relaxed);
        Some(true)
    }

    /// Reads every key at a node, which must have recovered.
    pub(crate) fn read_all(&self, port: u16) {
        let started = Instant::now();
        let mut process = self.process();
        let mut client = None;
        for key in &*self.keys.lock().expect("keys") {
            loop {
                let connected = client.take().or_else(|| Client::connect(port));
                if let Some(mut connected) = connected {
                    let args = ["GET", key];
                    match self.execute(&mut connected, process, &args, KvInput::get(&**key)) {
                        Some(true) => {
                            client = Some(connected);
                            break;
                        }
                        Some(false) => {}
                        None => process = self.process(),
                    }
                }
                assert!(
                    started.elapsed() < RECOVERY_MAX,
                    "the node on port {port} has not recovered"
                );
                std::thread::sleep(Duration::from_millis(20));
            }
        }
    }

    /// Panics unless the history is linearizable. A violating history is kept for `concord check`.
    pub(crate) fn assert_linearizable(self, dir: &Path, seed: u64) {
        let history = self.recorder.into_inner().expect("a history");
        let operations = history.finish();
        let model = KeyValue::new(Value::Nil);
        let started = Instant::now();
        let mut keep_going = || started.elapsed().as_secs() < 60;
        let verdict = check_linearizable(&model, &operations, &Limits::default(), &mut keep_going);

        let failure = match verdict {
            Verdict::Holds(order) => {
                return replay(&model, &operations, &order).expect("a valid certificate");
            }
            Verdict::Violated(violation) => {
                let evidence = violation.operations.iter().map(|id| &operations[id.0]);
                format!("{:#?}", evidence.collect::<Vec<_>>())
            }
            Verdict::Unknown { reason, .. } => format!("undecided: {reason}"),
        };

        let file = dir.join("history.jsonl");
        let history = History::from_operations(&model, &operations).expect("a history");
        std::fs::write(&file, write_json_lines(&history)).expect("a file");
        panic!("seed {seed}: {}: {failure}", file.display());
    }
}
