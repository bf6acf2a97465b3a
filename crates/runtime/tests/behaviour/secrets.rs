//! Integration tests of the cluster's secret, and of listeners beyond loopback.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;

use runtime::bootstrap::Bootstrap;
use runtime::internal::Access;
use runtime::{Config, Error, Runtime};
use testkit::sockets::{listen, wait};
use transport::NodeId;

use crate::counter::Counter;

const ONE: NodeId = NodeId(1);
const TWO: NodeId = NodeId(2);

fn config(dir: &Path, id: NodeId, listener: TcpListener) -> Config {
    Config::new("test", id, dir.join(id.to_string()), listener).segment_bytes(4_096)
}

fn start(config: Config) -> Result<Runtime<Counter>, Error> {
    Runtime::start(config, &vec![ONE], |()| {})
}

fn dial(dir: &Path, address: SocketAddr, secret: &str) -> Runtime<Counter> {
    start(config(dir, TWO, listen()).peer(ONE, address).secret(secret)).unwrap()
}

fn down(node: &Runtime<Counter>) -> Option<String> {
    node.status().unwrap().links.remove(0).down
}

/// A socket that is bound to all addresses, and accepts no connection unless a node starts on it.
fn exposed() -> TcpListener {
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    socket.bind(&SocketAddr::from(([0; 4], 0)).into()).unwrap();
    socket.into()
}

#[test]
fn only_peer_with_secret_delivers_messages() {
    let dir = tempfile::tempdir().unwrap();
    let node =
        start(config(dir.path(), ONE, listen()).secret("new").previous_secret("old")).unwrap();
    let last_received = || node.inspect(|process| process.last_received).unwrap();

    let outsider = dial(&dir.path().join("outsider"), node.address(), "guess");
    outsider.request(1).unwrap();
    wait("the rejection", || down(&outsider).is_some_and(|it| it.contains("another secret")));
    assert_eq!(last_received(), 0);
    assert!(node.status().unwrap().refused > 0);

    for (count, secret) in [(1, "old"), (2, "new")] {
        let member = dial(dir.path(), node.address(), secret);
        member.request(1).unwrap();
        wait("the message", || last_received() == count);
        member.stop().unwrap();
    }
}

#[test]
fn idle_connections_do_not_keep_member_out() {
    let dir = tempfile::tempdir().unwrap();
    let node = start(config(dir.path(), ONE, listen()).secret("ours")).unwrap();
    let member = config(dir.path(), TWO, listen()).peer(ONE, node.address()).secret("ours");
    let _idle: Vec<_> = (0..300).map(|_| TcpStream::connect(node.address()).unwrap()).collect();

    // A rejected first handshake would drop the message.
    let member = start(member).unwrap();
    member.request(1).unwrap();
    wait("the message", || node.inspect(|process| process.last_received) == Some(1));
}

#[test]
fn exposed_listener_without_secret_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let error = start(config(dir.path(), ONE, exposed())).err().unwrap().to_string();
    assert!(error.starts_with("secret: anyone who reaches 0.0.0.0:"), "{error}");
    assert_eq!(dir.path().read_dir().unwrap().count(), 0);
}

#[test]
fn exposed_listener_needs_secret_tls_or_consent() {
    let [none, mut with_secret, mut open] = [Access::default(); 3];
    with_secret.set_secret("test", b"ours");
    open.set_open();

    assert!(none.check(&exposed(), false).is_err());
    for (access, has_tls) in [(with_secret, false), (open, false), (none, true)] {
        assert_eq!(access.check(&exposed(), has_tls), Ok(()));
    }
}

#[test]
fn empty_or_missing_secret_is_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let error = |change: fn(Config) -> Config| {
        start(change(config(dir.path(), ONE, listen()))).err().unwrap().to_string()
    };

    assert_eq!(error(|it| it.secret("")), "secret: it must not be empty");
    assert_eq!(
        error(|it| it.secret("a").previous_secret("")),
        "previous_secret: it must not be empty"
    );
    assert_eq!(error(|it| it.previous_secret("a")), "previous_secret: it needs `secret` too");

    let list = vec!["a:1".to_owned()];
    let bootstrap = Bootstrap::open("test", list[0].clone(), list, dir.path(), None, str::to_owned);
    let waited = bootstrap.unwrap().secret("").wait(&listen(), &mut |_| false);
    assert!(matches!(waited, Err(Error::Config { field: "secret", .. })), "{waited:?}");
}

#[test]
fn bootstrap_passes_its_secret_to_the_runtime() {
    let dir = tempfile::tempdir().unwrap();
    let (listener, data) = (listen(), dir.path().join(ONE.to_string()));
    let list = vec![listener.local_addr().unwrap().to_string()];
    let bootstrap = Bootstrap::open("test", list[0].clone(), list, &data, None, str::to_owned);
    let mut bootstrap = bootstrap.unwrap().secret("correct horse");
    bootstrap.wait(&listener, &mut |_| true).unwrap();

    let config = bootstrap.configure(config(dir.path(), ONE, listener));
    assert!(!format!("{bootstrap:?} {config:?}").contains("horse"));
    let node = start(config).unwrap();
    let member = dial(dir.path(), node.address(), "correct horse");
    wait("the link", || down(&member).is_none());
}

/// Otherwise its running peers would reject a node for as long as it has no ID.
#[test]
fn bootstrap_needs_the_secret_of_its_runtime() {
    let dir = tempfile::tempdir().unwrap();
    let (list, data) = (vec!["a:1".to_owned()], dir.path().join(ONE.to_string()));
    let bootstrap = Bootstrap::open("test", list[0].clone(), list, &data, None, str::to_owned);
    let config = bootstrap.unwrap().configure(config(dir.path(), ONE, listen())).secret("ours");

    let error = start(config).err().unwrap().to_string();
    assert!(error.contains("`Bootstrap::secret`"), "{error}");
}
