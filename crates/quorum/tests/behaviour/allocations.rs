//! Quorum queries do not allocate, because they are on a leader's hot path.

use allocation_counter::measure;
use quorum::{Expression, QuorumSystem};

#[test]
fn queries_up_to_64_members_do_not_allocate() {
    for size in [1, 5, 64] {
        let system = QuorumSystem::majority(0..size).unwrap();
        let stats = measure(|| {
            assert!(system.is_read_quorum(|&node| node <= size / 2));
            assert!(system.is_write_quorum(|&node| node <= size / 2));
            assert!(system.contains(&0));
            let watermark = system.write_watermark(|&node: &u64| node);
            assert_eq!(watermark, size - (size / 2 + 1));
        });
        assert_eq!(stats.count_total, 0, "{size} members");
    }
}

#[test]
fn watermark_above_64_members_allocates_once() {
    let system = QuorumSystem::majority(0..65_u64).unwrap();
    let stats = measure(|| assert_eq!(system.write_watermark(|&node| node), 32));
    assert_eq!(stats.count_total, 1);
}

#[test]
fn expression_quorum_check_does_not_allocate() {
    for system in [
        QuorumSystem::grid((0..31).map(|row| row * 33..row * 33 + 33)).unwrap(),
        QuorumSystem::tree(0..1_023).unwrap(),
        QuorumSystem::maekawa(0..1_024).unwrap(),
    ] {
        let stats = measure(|| {
            assert!(system.is_read_quorum(|_| true) && !system.is_read_quorum(|_| false));
            assert!(system.is_write_quorum(|_| true) && !system.is_write_quorum(|_| false));
        });
        assert_eq!(stats.count_total, 0);
    }

    // This gate has more operands than the fixed-size evaluation stack holds.
    let operands = (0..2_048).map(|part| Expression::node(part / 2));
    let wide = Expression::choose(1_025, operands).unwrap();
    assert!(wide.is_quorum(|&node| node < 513) && !wide.is_quorum(|&node| node < 512));
}
