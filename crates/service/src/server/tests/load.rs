//! Overload of a healthy cluster: the table of `testkit::load`, for a service.

use std::any::Any;
use std::io::Write;

use testkit::load::table::{self, Act, Excess, Row};
use testkit::load::{Entry, Hardware, Outcome, Subject, View, Work};

use super::*;
use crate::application::{Application, InMemory, Reply};

/// Counts its writes. Unlike a `Service`, it does not decode them, which would take most of the time.
struct Counter(u64);

impl Application for Counter {
    fn state(&self) -> &dyn Any {
        self
    }

    fn execute(&mut self, _: u64, _: &[u8], _: crate::Context) -> Result<Reply, Halt> {
        self.0 += 1;
        Ok(Reply { encoded: codec::encode(&self.0), fingerprint: None })
    }

    fn timer(&self) -> Option<Duration> {
        None
    }

    fn fire_timer(&mut self, _: u64, _: crate::Context) -> Result<(), Halt> {
        Ok(())
    }
}

impl InMemory for Counter {
    fn initial_shape(&self) -> codec::Shape {
        codec::Shape::default()
    }

    fn default_digest(&self, only: Option<&codec::Shape>) -> Option<(u64, codec::Shape)> {
        codec::digest(&self.0, only)
    }

    fn check(&self) -> Result<(), String> {
        Ok(())
    }

    fn save(&self, writer: &mut dyn Write) -> Result<(), String> {
        codec::write(&self.0, writer)
    }

    fn custom_digest(&self) -> Option<u64> {
        Some(self.0)
    }
}

const COUNTER: Kind = Kind::Memory {
    new: || Box::new(Counter(0)),
    load: |reader| Ok(Box::new(Counter(codec::read(reader)?))),
};

/// A service with its default settings. Writes of one size share their command.
#[derive(Default)]
struct Counters(BTreeMap<usize, Bytes>);

impl Subject for Counters {
    type Node = Server;

    const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

    fn config(&self, id: NodeId, voters: &[NodeId], election_timeout: Duration) -> Settings {
        let raft = raft_core::Config::new(id, voters.iter().copied()).unwrap();
        Settings {
            build: Build { kind: COUNTER, ..Build::of::<Old>() },
            raft: raft.timeouts(election_timeout / 5, election_timeout).unwrap(),
            address: format!("{id}:1"),
            limits: Limits::default(),
            location: Location::default(),
            restore: None,
        }
    }

    fn request(&mut self, id: RequestId, work: Work) -> Request {
        let operation = match work {
            Work::Write { bytes, .. } => {
                let command = self.0.entry(bytes).or_insert_with(|| vec![0; bytes].into()).clone();
                Operation::Write { command, required_version: 1, key: None }
            }
            Work::Read { .. } => Operation::Read(Query(Arc::new(|_| Bytes::default()))),
            Work::Remove(node) => Operation::Remove(node),
            Work::Transfer(node) => Operation::Transfer(node),
        };
        Request { id, operation }
    }

    fn outcome(event: Event) -> Option<(RequestId, Outcome)> {
        match event {
            Event::Ended(id, Ok(_)) => Some((id, Outcome::Done)),
            Event::Ended(id, Err(Error::NotExecuted(Reason::Overloaded))) => {
                Some((id, Outcome::Overloaded))
            }
            Event::Ended(id, Err(Error::NotExecuted(_))) => Some((id, Outcome::Rejected)),
            Event::Ended(id, Err(_)) => Some((id, Outcome::Unknown)),
            _ => None,
        }
    }

    fn hand_over(node: &mut Server) {
        node.replica.hand_over();
    }

    fn view(node: &Server) -> View {
        let raft = node.replica.raft();
        let writes = node.machine().state().downcast_ref::<Counter>().unwrap().0;
        let is_handing_over = node.replica.is_handing_over();
        View { term: raft.term().0, leader: raft.leader(), writes, is_handing_over }
    }
}

#[test]
fn excess_is_rejected_as_not_executed() {
    let row = Row { hardware: Hardware::lan(3, 100), bytes: 1_000_000, entry: Entry::All };
    let figures = row.run::<Counters>(Excess::Percent(200));
    assert!(figures.passes(Counters::REQUEST_TIMEOUT), "{figures}");
}

#[test]
fn leader_changes_under_overload() {
    let wan = Hardware { round_trip: Duration::from_millis(80), ..Hardware::lan(5, 100) };
    for (entry, act) in [(Entry::All, Act::Transfer), (Entry::Leader, Act::Stop)] {
        let row = Row { hardware: wan, bytes: 1_000_000, entry };
        assert_eq!(row.change_leader::<Counters>(act), Ok(()), "{act:?}");
    }
}

#[test]
fn slower_follower_ends_no_write_as_unknown() {
    for slow_rate in [10, 50] {
        let row = Row { hardware: Hardware::lan(3, 100), bytes: 100_000, entry: Entry::Leader };
        assert_eq!(row.outpace_follower::<Counters>(slow_rate, 200), Ok(()), "{slow_rate} Mbit/s");
    }
}

#[test]
fn drain_rejects_waiting_writes_and_completes_started_ones() {
    for node in [IDS[0], IDS[1]] {
        let mut test = Test::led_by_first(|id| {
            let mut settings = settings::<Old>(id);
            settings.limits.requests_max = 10;
            settings.limits.window_bytes = Some(1);
            settings
        });
        let started = test.begin(node, increment(false));
        let waiting = test.begin(node, increment(false));
        test.begin(node, Operation::Drain);
        test.cluster.step(node, Input::Wake).unwrap();
        let late = test.begin(node, increment(false));

        assert_eq!(test.finish(started), Ok(1));
        for write in [waiting, late] {
            assert_eq!(test.finish(write), Err(Error::NotExecuted(Reason::Overloaded)));
        }
    }
}

#[test]
fn rejected_second_attempt_is_unknown() {
    let [leader, follower, _] = IDS;
    let mut test = Test::configured(|id| {
        let mut settings = settings::<Old>(id);
        settings.raft = settings.raft.election_timeout(60 * SECOND).unwrap();
        settings.limits.timeout = 20 * SECOND;
        settings.limits.window_bytes = Some(1);
        settings
    });
    test.cluster.advance(120 * SECOND);
    test.cluster.wake(leader).unwrap();
    test.cluster.settle().unwrap();
    test.run(30 * SECOND);

    // The first attempt enters the log, and times out at the leader. Another write takes its room.
    let write = test.begin(follower, increment(false));
    test.begin(follower, increment(false));
    test.deliver_in_flight();
    test.cluster.advance(18 * SECOND);
    test.cluster.step(leader, Input::Wake).unwrap();
    let responses = test.cluster.take(leader, follower);
    let timeout =
        responses.into_iter().rfind(|it| matches!(it, replica::Message::Answer(_))).unwrap();
    test.cluster.inject(follower, leader, timeout).unwrap();

    test.cluster.partition(&[follower]);
    assert_eq!(test.finish(write), Err(Error::Unknown(Reason::Timeout)));
}

#[test]
#[ignore = "takes minutes with optimization"]
fn table_at_twice_the_capacity() {
    table::assert_survives::<Counters>(Excess::Percent(200));
}

#[test]
#[ignore = "takes minutes with optimization"]
fn table_at_ten_times_the_capacity() {
    table::assert_survives::<Counters>(Excess::Percent(1_000));
}

#[test]
#[ignore = "takes a minute with optimization"]
fn table_after_burst() {
    table::assert_survives::<Counters>(Excess::Burst);
}

#[test]
#[ignore = "takes a minute with optimization"]
fn table_of_administration_under_load() {
    table::assert_administration_finishes::<Counters>();
}

#[test]
#[ignore = "takes a minute with optimization"]
fn table_of_transfers_under_overload() {
    table::assert_leader_changes::<Counters>(Act::Transfer);
}

#[test]
#[ignore = "takes a minute with optimization"]
fn table_of_stops_under_overload() {
    table::assert_leader_changes::<Counters>(Act::Stop);
}

#[test]
#[ignore = "takes minutes with optimization"]
fn table_of_slower_followers() {
    table::assert_slower_follower_loses_nothing::<Counters>();
}
