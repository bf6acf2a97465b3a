//! The classic constructions: quorums, sizes and failure probabilities.

use quorum::{QuorumError, QuorumSystem, Side};

type System = QuorumSystem<u32>;

fn rows(widths: &[u32]) -> Vec<Vec<u32>> {
    let mut next = 0..;
    widths.iter().map(|&width| next.by_ref().take(width as usize).collect()).collect()
}

/// Reference unavailabilities for node failure probabilities of 0.01, 0.1 and 0.3. They were
/// computed independently as exact fractions over all subsets, and rounded once.
fn golden() -> Vec<(&'static str, System, Side, [f64; 3])> {
    let read = Side::Read;
    let write = Side::Write;
    let majority = |size: u32| System::majority(0..size).unwrap();
    let grid = |widths: &[u32]| System::grid(rows(widths)).unwrap();

    vec![
        ("majority 3", majority(3), read, [0.000298, 0.028, 0.216]),
        ("majority 5", majority(5), write, [9.8506e-06, 0.00856, 0.16308]),
        ("majority 7", majority(7), write, [3.416698e-07, 0.002728, 0.126036]),
        (
            "Maekawa 3x3",
            System::maekawa(0..9).unwrap(),
            read,
            [4.6315890898201e-05, 0.033308821, 0.410561703],
        ),
        (
            "Maekawa 4x4",
            System::maekawa(0..16).unwrap(),
            write,
            [4.568098115108861e-06, 0.0248890823536483, 0.4894371926409123],
        ),
        (
            "triangular wall, 4 rows",
            System::triangular_wall(0..10).unwrap(),
            read,
            [3.98152845388e-07, 0.003042928, 0.130703544],
        ),
        ("wheel of 6", System::wheel(0, 1..6).unwrap(), write, [0.0004900996, 0.04096, 0.25128]),
        ("grid 2x3, reads", grid(&[3, 3]), read, [0.000882149401, 0.073441, 0.431649]),
        ("grid 2x3, writes", grid(&[3, 3]), write, [1.999999e-06, 0.001999, 0.053271]),
        (
            "grid 4x4, reads",
            grid(&[4; 4]),
            read,
            [2.41079787911701e-06, 0.0139871329611841, 0.3334462042529601],
        ),
        (
            "grid 4x4, writes",
            grid(&[4; 4]),
            write,
            [3.9999999400000004e-08, 0.0003999400039999, 0.0320084614593279],
        ),
        ("tree of 7", System::tree(0..7).unwrap(), read, [6.04702792e-06, 0.0062272, 0.1482624]),
        (
            "hierarchy of 9",
            System::hierarchical(0..9, 3).unwrap(),
            read,
            [2.66359072816e-07, 0.002308096, 0.119812608],
        ),
        (
            "plane of order 2",
            System::projective_plane(0..7).unwrap(),
            read,
            [6.99792094e-06, 0.0068104, 0.1519668],
        ),
        (
            "plane of order 3",
            System::projective_plane(0..13).unwrap(),
            read,
            [1.3021952658713218e-07, 0.0014167723402, 0.1117666567566],
        ),
    ]
}

#[test]
fn unavailability_matches_reference_values() {
    for (name, system, side, expected) in golden() {
        let expression = system.expression(side).unwrap();
        for (failure, expected) in [0.01, 0.1, 0.3].into_iter().zip(expected) {
            for found in [
                system.unavailability(side, |_| failure).unwrap(),
                expression.unavailability(|_| failure).unwrap(),
            ] {
                let error = (found - expected).abs() / expected;
                assert!(error < 1e-13, "{name} at {failure}: {found}, not {expected}");
            }
        }
    }
}

#[test]
fn symmetric_constructions_are_self_intersecting() {
    for system in [
        System::maekawa(0..16).unwrap(),
        System::tree(0..15).unwrap(),
        System::hierarchical(0..27, 3).unwrap(),
        System::hierarchical(0..1024, 4).unwrap(),
        System::crumbling_wall(rows(&[2, 1, 3, 4])).unwrap(),
        System::triangular_wall(0..15).unwrap(),
        System::wheel(0, 1..8).unwrap(),
        System::projective_plane(0..13).unwrap(),
    ] {
        assert!(system.is_read_self_intersecting());
        assert_eq!(system.expression(Side::Read), system.expression(Side::Write));

        let quorums = system.expression(Side::Read).unwrap();
        let Ok(quorums) = quorums.minimal_quorums(10_000) else {
            continue;
        };
        for one in quorums.iter().take(100) {
            assert!(quorums.iter().all(|other| one.iter().any(|node| other.contains(node))));
        }
    }

    assert!(!System::grid(rows(&[2, 2])).unwrap().is_read_self_intersecting());
}

#[test]
fn empty_duplicate_or_oversized_input_is_rejected() {
    let none: [u32; 0] = [];
    assert_eq!(System::maekawa(none), Err(QuorumError::NoMembers));
    assert_eq!(System::grid([none]), Err(QuorumError::NoMembers));
    assert_eq!(System::grid([[1], [1]]), Err(QuorumError::Repeated { node: 1 }));
    assert_eq!(System::wheel(1, [2, 1]), Err(QuorumError::Repeated { node: 1 }));
    assert_eq!(System::wheel(1, []), Err(QuorumError::NoMembers));
    let rows: [[u32; 1]; 0] = [];
    assert_eq!(System::crumbling_wall(rows), Err(QuorumError::NoMembers));

    assert!(matches!(System::tree(0..), Err(QuorumError::TooManyMembers { .. })));
    assert!(matches!(System::grid(std::iter::once(0..)), Err(QuorumError::TooManyMembers { .. })));
    let infinite = std::iter::repeat([1]);
    assert!(matches!(System::grid(infinite), Err(QuorumError::TooManyMembers { .. })));
}
