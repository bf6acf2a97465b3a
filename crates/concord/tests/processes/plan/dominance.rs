//! Property: a dominated candidate is better in no printed guarantee or failure count.

use serde_json::Value;
use testkit::Random;

/// A plan with up to six nodes in up to three zones, and candidates of every protocol.
fn random_plan(random: &mut Random) -> String {
    let count = 3 + random.index(4);
    let zones = 1 + random.index(3);
    let latency = random.pick(&["", ", latency_ms = 1"]);
    let mut lines = vec!["[partitions]\nshapes = \"none\"\n[nodes]".to_owned()];
    for node in 0..count {
        lines.push(format!("n{node} = {{ zone = \"z{}\"{latency} }}", random.index(zones)));
    }

    for name in 0..12 {
        let [r, w] = [(); 2].map(|()| 1 + random.index(count));
        let protocol = random.pick(&["quorum", "register", "leader", "lease"]);
        let weights = (0..count).map(|node| format!("n{node} = {}", 1 + random.index(3)));
        let weights = weights.collect::<Vec<_>>().join(", ");
        let keys = match random.index(5) {
            0 => format!("min_insync_replicas = {w}"),
            1 => format!("protocol = \"partial\"\nr = {r}\nw = {w}"),
            2 => format!("construction = \"weighted\"\nweights = {{ {weights} }}"),
            3 => format!("protocol = \"{}\"", random.pick(&["write-all", "local"])),
            _ => format!("protocol = \"{protocol}\"\nr = {}\nw = {w}", r.max(count + 1 - w)),
        };
        lines.push(format!("[[candidate]]\nname = \"c{name}\"\n{keys}"));
    }
    lines.join("\n")
}

fn freshness(candidate: &Value) -> usize {
    let text = candidate["fresh_reads"].as_str().unwrap();
    ["no", "within a zone", "yes, unless", "yes"]
        .iter()
        .position(|it| text.starts_with(it))
        .unwrap()
}

/// The fields in which `one` is better. Counts are found by name, so that a new one is included.
fn advantages(one: &Value, other: &Value) -> Vec<String> {
    let fields = one.as_object().unwrap().keys();
    let counts = fields.filter(|name| name.contains("resilience") || name.contains("durability"));
    let mut found: Vec<String> =
        counts.filter(|name| one[name].as_u64() > other[name].as_u64()).cloned().collect();
    found.extend((freshness(one) > freshness(other)).then(|| "fresh_reads".to_owned()));

    for cut in 0..3 {
        for side in ["reads/inside", "reads/outside", "writes/inside", "writes/outside"] {
            let path = format!("/zone_cuts/{cut}/{side}");
            let is_available = |it: &Value| it.pointer(&path).is_some_and(|it| it == true);
            if is_available(one) && !is_available(other) {
                found.push(path);
            }
        }
    }
    found
}

#[test]
fn dominated_candidate_is_better_in_no_guarantee() {
    let mut pair_count = 0;
    for seed in 0..200 {
        let text = random_plan(&mut Random::new(seed));
        let output = super::plan(&text, &["--json"]);
        assert_eq!(output.code, 0, "{text}\n{}", output.err);

        let candidates = output.json();
        for one in &candidates {
            for name in one["dominated_by"].as_array().unwrap() {
                let other = candidates.iter().find(|it| it["name"] == *name).unwrap();
                assert_eq!(
                    advantages(one, other),
                    [""; 0],
                    "{} and {name} of\n{text}",
                    one["name"]
                );
                pair_count += 1;
            }
        }
    }
    assert!(pair_count > 100, "{pair_count}");
}
