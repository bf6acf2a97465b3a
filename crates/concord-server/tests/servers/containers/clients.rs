//! Clients behind a service address, whose history must be linearizable.

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use consistency::history::{ProcessId, Recorder};
use consistency::model::{KeyValue, KvInput, KvOutput};
use consistency::{Limits, Value, Verdict, check_linearizable};
use runtime::{Stream, TlsClient};

use crate::harness::{Client, Reply, TIMEOUT, wait_for};

pub(super) const PASSWORD: &str = "open-sesame";
const CLIENTS: usize = 3;
const SOCKET_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct Clients {
    /// The CA, and the name that the certificate must have.
    tls: Option<(TlsClient, String)>,
    /// The pods that the service routes to.
    pub(super) endpoints: Mutex<Vec<SocketAddr>>,
    /// The number of acknowledged writes.
    pub(super) writes: AtomicU64,
    recorder: Mutex<Recorder<KvInput, KvOutput>>,
    processes: AtomicU64,
    begin: Instant,
    must_stop: AtomicBool,
}

/// A connection, with or without TLS.
pub(super) struct Connection {
    stream: Stream<TcpStream>,
    input: Vec<u8>,
}

/// Stops the clients, after a panic too.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Relaxed);
    }
}

impl Clients {
    pub(super) fn new(tls: Option<(TlsClient, String)>) -> Self {
        Self {
            tls,
            endpoints: Mutex::default(),
            writes: AtomicU64::new(0),
            recorder: Mutex::new(Recorder::new()),
            processes: AtomicU64::new(0),
            begin: Instant::now(),
            must_stop: AtomicBool::new(false),
        }
    }

    /// Runs the clients during `scenario`, reads every key at every endpoint, and checks the
    /// history.
    pub(super) fn watch(&self, scenario: impl FnOnce()) {
        std::thread::scope(|scope| {
            let _stop = Stop(&self.must_stop);
            for client in 0..CLIENTS {
                scope.spawn(move || self.run(client));
            }
            scenario();
        });

        let keys = self.begin.elapsed().as_secs();
        for &address in &*self.endpoints.lock().expect("endpoints") {
            let mut client = None;
            for key in (0..=keys).map(|key| key.to_string()) {
                wait_for("a final read", || self.request(&mut client, address, &key, None));
            }
        }

        let recorder =
            std::mem::replace(&mut *self.recorder.lock().expect("a recorder"), Recorder::new());
        let (operations, model, begin) =
            (recorder.finish(), KeyValue::new(Value::Nil), Instant::now());
        let mut keep_going = || begin.elapsed() < TIMEOUT;
        match check_linearizable(&model, &operations, &Limits::default(), &mut keep_going) {
            Verdict::Holds(_) => println!("{} operations are linearizable", operations.len()),
            Verdict::Violated(violation) => {
                let evidence: Vec<_> =
                    violation.operations.iter().map(|id| &operations[id.0]).collect();
                panic!("the history is not linearizable: {evidence:#?}");
            }
            Verdict::Unknown { reason, .. } => panic!("the history is undecided: {reason}"),
        }
    }

    pub(super) fn connect(&self, address: SocketAddr) -> Option<Client<Connection>> {
        let socket = TcpStream::connect_timeout(&address, SOCKET_TIMEOUT).ok()?;
        socket.set_read_timeout(Some(SOCKET_TIMEOUT)).ok()?;
        socket.set_nodelay(true).ok()?;
        let (tls, name) = self.tls.as_ref().map(|(tls, name)| (tls, name.as_str())).unzip();
        let stream = Stream::connect(socket, tls, name.unwrap_or_default()).ok()?;
        let mut client = Client(BufReader::new(Connection { stream, input: Vec::new() }));
        let reply = client.call(&[b"AUTH", PASSWORD.as_bytes()])?;
        matches!(reply, Reply::Text(_)).then_some(client)
    }

    /// Runs one client. It switches nodes periodically, and keys every second, which keeps the
    /// history of each key short.
    fn run(&self, number: usize) {
        let mut client = None;
        for turn in (0_usize..).take_while(|_| !self.must_stop.load(Relaxed)) {
            std::thread::sleep(Duration::from_millis(20));
            let endpoints = self.endpoints.lock().expect("endpoints").clone();
            let Some(&address) = endpoints.get((number + turn / 25) % endpoints.len().max(1))
            else {
                continue;
            };
            if turn % 25 == 0 {
                client = None;
            }

            // An append shows whether it was lost, or executed twice.
            let suffix = (turn % 2 == 0).then(|| format!("{number}.{turn};"));
            let key = self.begin.elapsed().as_secs().to_string();
            self.request(&mut client, address, &key, suffix.as_deref());
        }
    }

    /// Appends to a key or reads it, and records the operation. Returns `Some` on success.
    fn request(
        &self,
        client: &mut Option<Client<Connection>>,
        address: SocketAddr,
        key: &str,
        suffix: Option<&str>,
    ) -> Option<()> {
        let mut connected = client.take().or_else(|| self.connect(address))?;
        let (args, input) = match suffix {
            Some(suffix) => (vec!["APPEND", key, suffix], KvInput::append(key, suffix)),
            None => (vec!["GET", key], KvInput::get(key)),
        };

        let now = || self.begin.elapsed().as_nanos() as u64;
        let recorder = || self.recorder.lock().expect("a recorder");
        let process = ProcessId(self.processes.fetch_add(1, Relaxed));
        let id = recorder().invoke(process, input, now()).expect("a new process");

        let reply = connected.call(&args.into_iter().map(str::as_bytes).collect::<Vec<_>>());
        let output = match reply {
            Some(Reply::Text(_)) if suffix.is_some() => KvOutput::Done,
            Some(Reply::Text(text)) if text == "(nil)" => KvOutput::Value(Value::Nil),
            Some(Reply::Text(text)) => KvOutput::Value(text.as_str().into()),
            Some(Reply::Error(text)) if !text.starts_with("UNKNOWN") => {
                assert!(text.starts_with("CLUSTERDOWN") || text.starts_with("TRYAGAIN"), "{text}");
                recorder().fail(id, now()).expect("an open operation");
                return None;
            }
            _ => {
                recorder().info(id, now()).expect("an open operation");
                return None;
            }
        };

        recorder().ok(id, output, now()).expect("an open operation");
        self.writes.fetch_add(suffix.is_some().into(), Relaxed);
        *client = Some(connected);
        Some(())
    }
}

impl Read for Connection {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.input.is_empty() && self.stream.receive(&mut [0; 4_096], &mut self.input)? > 0 {}
        let len = self.input.as_slice().read(out)?;
        self.input.drain(..len);
        Ok(len)
    }
}

impl Write for Connection {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}
