//! `concord sim --protocol redis`: verdict, coverage and trace.

use crate::common::{concord, temp_dir};

#[test]
fn redis_campaign_holds() {
    let arguments = ["sim", "--protocol", "redis", "--nodes", "3", "--seeds", "200", "--json"];
    let output = concord(&temp_dir("redis-campaign"), &arguments);
    assert_eq!(output.code, 0, "{output:?}");
    let object = &output.json()[0];
    assert!(object["operations"]["ok"].as_u64() > Some(10_000), "{object}");
    assert!(object["situations"]["snapshot installed"].as_u64() > Some(20), "{object}");
}

#[test]
fn missing_coverage_makes_campaign_unknown() {
    let dir = temp_dir("redis-coverage");
    let arguments = "sim --protocol redis --nodes 3 --ops 1 --clients 1 --shard 1/1 --json";
    let mut shard = concord(&dir, &arguments.split(' ').collect::<Vec<_>>()).json().remove(0);

    // Even this small workload may reach every situation, so one is taken out of its result.
    let situations = shard["shard"]["campaign"]["situations"].as_object_mut().unwrap();
    assert!(situations.remove("expiry").is_some());
    std::fs::write(dir.join("shard.json"), shard.to_string()).unwrap();

    let output = concord(&dir, &["merge", "shard.json"]);
    assert_eq!(output.code, 3, "{output:?}");
    let text = "never happened, so this campaign did not test it: expiry";
    assert!(output.out.contains(text), "{}", output.out);
}

#[test]
fn redis_runs_by_default_and_supports_trace() {
    let dir = temp_dir("redis-default");
    let output = concord(&dir, &["sim", "--seed", "7", "--json"]);
    assert_eq!(output.json().get(5).map(|object| &object["protocol"]), Some(&"redis".into()));
    let output =
        concord(&dir, &["sim", "--protocol", "redis", "--seed", "7", "--ops", "5", "--trace"]);
    assert_eq!(output.code, 0, "{output:?}");
    assert!(output.out.contains("; EXISTS 9000000000"), "{:.2000}", output.out);
}
