//! Tests of the cluster's secret, on real sockets.

use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use service::{Config, Context, Node, Service};
use testkit::sockets::{listen, wait};

#[derive(Default, Deserialize, Serialize)]
struct Vault(String);

impl Service for Vault {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, text: String, _: Context) {
        self.0 = text;
    }
}

#[test]
fn only_node_with_secret_joins() {
    let data = tempfile::tempdir().unwrap();
    let listeners = [listen(), listen()];
    let address = |listener: &TcpListener| listener.local_addr().unwrap().to_string();
    let list = listeners.each_ref().map(address);
    let start = |listener: TcpListener, change: fn(Config) -> Config| {
        let directory = data.path().join(listener.local_addr().unwrap().port().to_string());
        let config = Config::by_name("vault", address(&listener), directory, &list);
        Node::<Vault>::start(change(config.listener(listener))).unwrap()
    };
    let members = listeners.map(|listener| start(listener, |it| it.secret("ours")));
    wait("the cluster", || members.iter().all(|node| node.status().is_ready));
    members[0].write_blocking("4111".into()).unwrap();

    let outsiders: [fn(Config) -> Config; 2] = [
        |it| it.timeout(Duration::from_millis(200)),
        |it| it.timeout(Duration::from_millis(200)).secret("theirs"),
    ];
    for change in outsiders {
        let outsider = start(listen(), change);
        let warning = || format!("{:?}", outsider.status().last_warning);
        wait("the rejection", || warning().contains("another secret"));
        assert!(outsider.read_blocking(|it| it.0.clone()).is_err());
        assert!(outsider.write_blocking("changed".into()).is_err());
        assert_eq!(outsider.status().id, 0);
    }

    let joiner = start(listen(), |it| it.secret("next").previous_secret("ours"));
    wait("the join", || joiner.status().is_ready);
    assert_eq!(joiner.read_blocking(|it| it.0.clone()).unwrap(), "4111");
}

#[test]
fn exposed_listener_without_secret_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let configs = [
        Config::new("vault", 1, "db:1", data.path()).initial_members([(1, "db:1")]),
        Config::by_name("vault", "db:1", data.path(), ["db:1"]),
    ];
    for config in configs {
        // The socket is only bound, so it accepts no connection.
        let socket =
            socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
        socket.bind(&SocketAddr::from(([0; 4], 0)).into()).unwrap();

        let error = Node::<Vault>::start(config.listener(socket.into())).unwrap_err().to_string();
        assert!(error.contains("anyone who reaches 0.0.0.0:"), "{error}");
    }
    assert_eq!(data.path().read_dir().unwrap().count(), 0);
}
