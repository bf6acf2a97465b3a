//! Tests of clusters with a secret: outsiders, and a change of the secret.

use super::*;

const ALL: [u32; 3] = [1, 2, 3];

fn with_keys(current: u8, previous: Option<u8>, settings: Settings) -> Settings {
    let keys = Keys { current: Key::filled(current), previous: previous.map(Key::filled) };
    Settings { keys, ..settings }
}

#[test]
fn secret_changes_node_by_node() {
    let mut network = Network::default();
    for id in ALL {
        network.start_member(id, with_keys(1, None, dialling(&ALL)), member(&ALL, None));
    }
    network.run(1);

    for previous in [Some(1), None] {
        for id in ALL {
            let disk = (network.stop(id), 0);
            let settings = with_keys(2, previous, dialling(&ALL));
            network.start((id, NodeId(id)), settings, disk, member(&ALL, None)).unwrap();
            network.run(2);

            for host in network.hosts.values() {
                let links = host.lifecycle.link_views();
                assert!(links.len() == 2 && links.iter().all(|it| it.down.is_none()), "{links:?}");
            }
        }
    }

    let disk = (network.stop(3), 0);
    network
        .start((3, THREE), with_keys(1, None, dialling(&ALL)), disk, member(&ALL, None))
        .unwrap();
    network.run(2);
    assert!(!network.reaches(3, ONE) && !network.reaches(1, THREE));
}

#[test]
fn only_node_with_secret_is_admitted_by_name() {
    for (key, is_admitted) in [(0, false), (2, false), (1, true)] {
        let mut network = Network::default();
        network.start_leader_by_name(1, 5);
        network.host(1).lifecycle.configure(|settings| settings.keys.current = Key::filled(1));
        network.run(1);
        let before = network.host(1).files.clone();

        network.start_by_name(4, with_keys(key, None, Settings::new("test")), MemoryFiles::new());
        let empty = network.host(4).files.clone();
        network.run(4);

        let reserve = Action::Change(Change::Reserve(address(4)));
        assert_eq!(network.host(1).actions.contains(&reserve), is_admitted);
        for host in [1, 4] {
            assert_eq!(network.has_warned(host, "wrong-secret"), !is_admitted);
        }
        if !is_admitted {
            assert_eq!([network.host(1).files.clone(), network.stop(4)], [before, empty]);
        }
    }
}
