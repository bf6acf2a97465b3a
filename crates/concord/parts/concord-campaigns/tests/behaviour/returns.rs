//! Simulated life cycles of the server in which an outdated data directory returns.

fn holds(sequence: &str) {
    let enumeration = concord_campaigns::sim::enumerate(sequence).unwrap();
    assert!(enumeration.holds(), "{enumeration}");
    assert!(!enumeration.to_string().contains("undetectable"), "{enumeration}");
}

#[test]
fn excluded_nodes_stay_out() {
    holds("by-name,3+0,stated,recover:1,join:4,start:2,start:3,stop:1,start:1");
}

/// The excluded majority returns first, rejects the recovered node, and later loses its leader.
#[test]
fn rejected_recovery_stays_out() {
    for naming in ["by-name", "by-id"] {
        let steps = "recover:1,stop:1,start:2,start:3,start:1,stop:3,write:1,start:3";
        let sequence = format!("{naming},3+0,stated,{steps}");
        let enumeration = concord_campaigns::sim::enumerate(&sequence).unwrap();
        assert!(enumeration.holds(), "{enumeration}");

        let timeline = enumeration.to_string();
        assert!(timeline.contains("all invariants apply again"), "{timeline}");
        assert!(!timeline.contains("abandons"), "{timeline}");
    }
}

#[test]
fn old_copies_stay_out() {
    holds("by-id,3+0,stated,snapshot:2,snapshot:3,stop:3,roll-back:2,roll-back:3,stop:1,recover:1");
}

#[test]
fn sole_old_copy_yields_to_quorum() {
    holds("by-id,1+0,stated,snapshot:1,join:2,join:3,hide:1,roll-back:1,write:1,reveal:1");
}

#[test]
fn sole_old_copy_yields_to_single_witness() {
    holds("by-id,1+0,stated,snapshot:1,join:2,join:3,stop:2,stop:3,roll-back:1,write:1,start:2");
}
