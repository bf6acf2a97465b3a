//! Fuzzes a connection to a single node: no bytes stop the server or the node. The first byte
//! selects the size of the chunks in which the others arrive.

#![no_main]

use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use redis_machine::{MemoryServer, Node, NodeConfig};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

const ID: NodeId = NodeId(1);

fuzz_target!(|data: &[u8]| {
    let Some((choice, bytes)) = data.split_first() else {
        return;
    };
    let config = |id| NodeConfig::new(raft_core::Config::new(id, [id]).unwrap());
    let mut cluster = Cluster::<Node>::new([ID], config).start().unwrap();
    cluster.run(Duration::from_millis(500)).unwrap();

    let mut server = MemoryServer::new(ID, RequestId(0));
    let client = server.connect(1 << 20);
    let mut exchange = |bytes: &[u8]| {
        client.send(bytes);
        server.poll(&client);
        while let Some(request) = server.take_request() {
            cluster.request(ID, request).unwrap();
            cluster.settle().unwrap();
            cluster.take_events(ID).into_iter().for_each(|event| server.on_event(event));
        }
        client.receive()
    };

    let setup = format!("CONFIG SET script-max-steps {}\r\n", fuzz::SCRIPT_STEPS);
    assert_eq!(exchange(setup.as_bytes()), b"+OK\r\n");
    for chunk in bytes.chunks(1 + usize::from(*choice)) {
        exchange(chunk);
    }
    client.close();
    exchange(b"");
});
