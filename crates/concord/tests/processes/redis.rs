//! `concord sim --protocol redis`.

use crate::common::{concord, folder};

#[test]
fn the_campaign_holds() {
    let arguments = ["sim", "--protocol", "redis", "--nodes", "3", "--seeds", "200", "--json"];
    let ran = concord(&folder("redis-campaign"), &arguments);
    assert_eq!(ran.code, 0, "{ran:?}");
    let object = &ran.json()[0];
    assert!(object["operations"]["ok"].as_u64() > Some(10_000), "{object}");
    assert!(object["situations"]["snapshot installed"].as_u64() > Some(20), "{object}");
}

#[test]
fn a_campaign_that_misses_a_situation_is_unknown() {
    let here = folder("redis-coverage");
    let arguments = "sim --protocol redis --nodes 3 --ops 1 --clients 1 --shard 1/1 --json";
    let mut shard = concord(&here, &arguments.split(' ').collect::<Vec<_>>()).json().remove(0);

    // Even this small workload may reach every situation, so one is taken out of its result.
    let situations = shard["shard"]["campaign"]["situations"].as_object_mut().unwrap();
    assert!(situations.remove("expiry").is_some());
    std::fs::write(here.join("shard.json"), shard.to_string()).unwrap();

    let ran = concord(&here, &["merge", "shard.json"]);
    assert_eq!(ran.code, 3, "{ran:?}");
    let text = "never happened, so this campaign did not test it: expiry";
    assert!(ran.out.contains(text), "{}", ran.out);
}

#[test]
fn it_is_part_of_the_default_and_has_a_trace() {
    let here = folder("redis-default");
    let ran = concord(&here, &["sim", "--seed", "7", "--json"]);
    assert_eq!(ran.json().get(5).map(|object| &object["protocol"]), Some(&"redis".into()));
    let ran =
        concord(&here, &["sim", "--protocol", "redis", "--seed", "7", "--ops", "5", "--trace"]);
    assert_eq!(ran.code, 0, "{ran:?}");
    assert!(ran.out.contains("; EXISTS 9000000000"), "{:.2000}", ran.out);
}
