//! Ports that no concurrent test uses.

/// Reserves a client port until this process exits, and with it the ports at these offsets:
///
/// | offset | use |
/// |---|---|
/// | 1 | an explicit peer port |
/// | 2 | HTTP |
/// | 1,000 | the default peer port |
/// | 10,000 | the bus of a Redis Cluster |
///
/// All are below 20,000, where those of [`free_ports`] and of other crates begin, and so are not ephemeral.
pub(crate) fn reserve_port() -> u16 {
    let candidates: Vec<u16> = (8_200..9_000).step_by(4).collect();
    testkit::process::reserve_port(&candidates, &[0, 1, 2, 1_000, 10_000])
}

/// Reserves five consecutive client ports, and their peer ports. Returns the first.
pub(crate) fn free_ports() -> u16 {
    // Peer ports are 1,000 above, so the candidates skip every second thousand.
    let candidates = (20_000..30_000).step_by(10).filter(|port| port / 1_000 % 2 == 0);
    let offsets: Vec<u16> = (0..5).chain(1_000..1_005).collect();
    testkit::process::reserve_port(&candidates.collect::<Vec<u16>>(), &offsets)
}
