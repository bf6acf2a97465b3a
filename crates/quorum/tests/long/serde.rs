//! Serde round trips of the classic constructions.

#![cfg(feature = "serde")]

use quorum::{Expression, QuorumSystem, Side};

#[test]
fn constructions_round_trip() {
    for system in [
        QuorumSystem::grid((0..10).map(|row| row * 10..row * 10 + 10)).unwrap(),
        QuorumSystem::maekawa(0..144).unwrap(),
        QuorumSystem::tree(0..63).unwrap(),
        QuorumSystem::hierarchical(0..64, 4).unwrap(),
        QuorumSystem::triangular_wall(0..55).unwrap(),
        QuorumSystem::wheel(0, 1..9).unwrap(),
        QuorumSystem::projective_plane(0..57).unwrap(),
        QuorumSystem::from_reads(Expression::node(7)).unwrap(),
    ] {
        let text = serde_json::to_string(&system).unwrap();
        let decoded: QuorumSystem<u32> = serde_json::from_str(&text).unwrap();
        assert_eq!(decoded, system);
        assert_eq!(decoded.resilience(Side::Write), system.resilience(Side::Write));
    }
}
