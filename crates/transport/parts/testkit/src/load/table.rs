//! The table of loads that a healthy cluster must survive.
//!
//! | load | requirement |
//! |---|---|
//! | 200 % or 1,000 % of the capacity, for four timeouts | 80 % goodput in the second half |
//! | 50 % after that, or after a burst of ten seconds' work | normal within three timeouts |
//! | 80 % | a removal and a leadership transfer finish |
//! | 200 % | a transfer, and a clean stop of the leader, finish with one election |
//! | 40 % to 200 %, while one follower has a slower link | its clients get results or rejections, and service is normal once its link has drained |
//!
//! Service is *normal* when every request succeeds within a second. The first two rows also allow no
//! election, no dropped message, no unknown outcome and no write without its result. The fourth row
//! allows none of these either, apart from its election. In the last, the queue of the slower link may
//! drop messages.

use std::fmt;
use std::time::Duration;

use transport::Time;

use super::{Entry, Hardware, Load, Outcome, Subject, Testbed, Work};

const GOODPUT_PERCENT_MIN: u64 = 80;
const NORMAL_LATENCY_MAX: Duration = Duration::from_secs(1);
const BURST_SECONDS: u64 = 10;
/// How long a follower is outpaced, and how long it then has: a full send queue takes 54 s at
/// 10 Mbit/s.
const SLOWER_FOLLOWER_LOAD: Duration = Duration::from_secs(15);
const SLOWER_FOLLOWER_RECOVERY: Duration = Duration::from_secs(90);

/// A cluster, and the requests of its clients.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The cluster.
    pub hardware: Hardware,
    /// The size of each write.
    pub bytes: usize,
    /// Where the writes arrive.
    pub entry: Entry,
}

/// What exceeds the capacity.
#[derive(Clone, Copy, Debug)]
pub enum Excess {
    /// A sustained load, in percent of the capacity.
    Percent(u64),
    /// Ten seconds' work at once, on top of 50 %.
    Burst,
}

/// A planned change of the leader.
#[derive(Clone, Copy, Debug)]
pub enum Act {
    /// A transfer to a follower.
    Transfer,
    /// A handover, after which the leader stops.
    Stop,
}

/// The result of one row under one excess.
#[derive(Clone, Copy, Debug)]
pub struct Figures {
    /// In percent of the capacity. `None` for a burst.
    goodput_percent: Option<u64>,
    /// The time from the end of the excess until service is normal.
    recovery: Duration,
    rejected: u64,
    failed: u64,
    elections: u64,
    /// The messages that a full send queue has dropped.
    dropped: u64,
    /// The executed writes, less the successful requests.
    unreported: i64,
}

/// Small and large values on each kind of hardware, at each kind of entry.
#[must_use]
pub fn rows() -> Vec<Row> {
    let wan =
        |nodes| Hardware { round_trip: Duration::from_millis(80), ..Hardware::lan(nodes, 100) };
    let lan = |nodes| Hardware::lan(nodes, 1_000);
    let slow_disk = Hardware { disk_bytes_per_second: Some(20 << 20), ..lan(3) };
    let slow_machine = |nodes| Hardware { apply_time: Duration::from_millis(5), ..lan(nodes) };
    let clusters = [
        (Hardware::lan(3, 100), [2_000, 100_000]),
        (wan(3), [2_000, 100_000]),
        (wan(5), [20_000, 1_000_000]),
        (lan(3), [20_000, 400_000]),
        (lan(5), [50_000, 1_000_000]),
        (slow_disk, [5_000, 1_000_000]),
        (slow_machine(3), [100, 100_000]),
        (slow_machine(5), [100, 10_000]),
    ];

    let mut rows = Vec::new();
    for (hardware, sizes) in clusters {
        for bytes in sizes {
            let entries = [Entry::Leader, Entry::Followers, Entry::All];
            rows.extend(entries.map(|entry| Row { hardware, bytes, entry }));
        }
    }
    rows
}

/// Runs every row under this excess, and prints the figures.
///
/// # Panics
///
/// A row misses a requirement.
pub fn assert_survives<S: Subject + Default>(excess: Excess) {
    let mut failed = Vec::new();
    for row in rows() {
        let figures = row.run::<S>(excess);
        println!("{row}, {excess:?}: {figures}");
        if !figures.passes(S::REQUEST_TIMEOUT) {
            failed.push(format!("{row}: {figures}"));
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

/// Removes a member and transfers the leadership in every row, at 80 % of its capacity.
///
/// # Panics
///
/// One of the two does not succeed at its first attempt.
pub fn assert_administration_finishes<S: Subject + Default>() {
    let failed: Vec<_> = rows().into_iter().filter(|row| !row.administer::<S>()).collect();
    assert!(failed.is_empty(), "{:#?}", failed.iter().map(Row::to_string).collect::<Vec<_>>());
}

/// Changes the leader in every row, at twice its capacity.
///
/// # Panics
///
/// A row misses a requirement.
pub fn assert_leader_changes<S: Subject + Default>(act: Act) {
    let run = |row: Row| Some(format!("{row}: {}", row.change_leader::<S>(act).err()?));
    let failed: Vec<_> = rows().into_iter().filter_map(run).collect();
    assert!(failed.is_empty(), "{failed:#?}");
}

/// Loads the leader of clusters in which one follower has a slower link, and clients of its own.
///
/// # Panics
///
/// A row misses a requirement.
pub fn assert_slower_follower_loses_nothing<S: Subject + Default>() {
    let mut failed = Vec::new();
    for (mbit_per_second, slow_mbit_per_second) in [(100, 50), (100, 10), (1_000, 200), (1_000, 50)]
    {
        for (bytes, percent) in [(20_000, 80), (100_000, 40), (100_000, 200)] {
            let row =
                Row { hardware: Hardware::lan(3, mbit_per_second), bytes, entry: Entry::Leader };
            if let Err(figures) = row.outpace_follower::<S>(slow_mbit_per_second, percent) {
                failed
                    .push(format!("{row}, {percent} %, {slow_mbit_per_second} Mbit/s: {figures}"));
            }
        }
    }
    assert!(failed.is_empty(), "{failed:#?}");
}

impl Row {
    /// Runs the excess, and then half of the capacity.
    #[must_use]
    pub fn run<S: Subject + Default>(self, excess: Excess) -> Figures {
        let mut testbed = Testbed::new(S::default(), self.hardware);
        let capacity = self.hardware.capacity(self.bytes);
        testbed.offer(&[self.load(50)], NORMAL_LATENCY_MAX);

        let goodput_percent = match excess {
            Excess::Percent(percent) => {
                let half = 2 * S::REQUEST_TIMEOUT;
                testbed.offer(&[self.load(percent)], half);
                let done_before = testbed.count(Outcome::Done);
                testbed.offer(&[self.load(percent)], half);
                let done = testbed.count(Outcome::Done) - done_before;
                Some(100 * done / (capacity * half.as_secs()))
            }
            Excess::Burst => {
                testbed.burst(Work::write(self.bytes), self.entry, BURST_SECONDS * capacity);
                None
            }
        };

        let calm = testbed.offer(&[self.load(50)], 4 * S::REQUEST_TIMEOUT);
        testbed.drain();
        let abnormal = testbed
            .ended
            .iter()
            .filter(|it| it.outcome != Outcome::Done || it.latency() > NORMAL_LATENCY_MAX);
        let last_abnormal = abnormal.map(|it| it.began).max().unwrap_or(Time::ZERO);

        let writes = testbed.view(testbed.nodes(Entry::Leader)[0]).writes;
        Figures {
            goodput_percent,
            recovery: last_abnormal.since(calm.start),
            rejected: testbed.count(Outcome::Overloaded),
            failed: testbed.failures(),
            elections: testbed.elections(),
            dropped: testbed.links().overflows(),
            unreported: writes as i64 - testbed.count(Outcome::Done) as i64,
        }
    }

    /// Changes the leader at twice the capacity.
    ///
    /// # Errors
    ///
    /// The figures, if they miss a requirement.
    pub fn change_leader<S: Subject + Default>(self, act: Act) -> Result<(), String> {
        let mut testbed = Testbed::new(S::default(), self.hardware);
        let overload = [self.load(200)];
        testbed.offer(&[self.load(50)], NORMAL_LATENCY_MAX);
        testbed.offer(&overload, 2 * S::REQUEST_TIMEOUT);

        let transfer = Work::Transfer(testbed.nodes(Entry::Follower)[0]);
        let has_stopped = match act {
            Act::Transfer => {
                testbed.burst(transfer, Entry::Leader, 1);
                false
            }
            Act::Stop => testbed.stop_leader(&overload),
        };
        testbed.offer(&overload, S::REQUEST_TIMEOUT);
        testbed.drain();

        let first_attempt = testbed.ended.iter().find(|it| it.work == transfer);
        let has_finished =
            has_stopped || first_attempt.is_some_and(|it| it.outcome == Outcome::Done);
        testbed.ended.retain(|it| it.work != transfer);
        let writes = testbed.view(testbed.nodes(Entry::Leader)[0]).writes;
        let unreported = writes as i64 - testbed.count(Outcome::Done) as i64;
        let unknown = testbed.count(Outcome::Unknown);
        let elections = testbed.elections();
        let dropped = testbed.links().overflows();

        if has_finished && elections == 1 && unreported == 0 && [unknown, dropped] == [0; 2] {
            return Ok(());
        }
        Err(format!(
            "finished: {has_finished}, {unknown} unknown, {elections} elections, {dropped} dropped, \
             {unreported} unreported"
        ))
    }

    /// Runs a load in percent of the capacity, while a follower with a link of this rate pops jobs.
    ///
    /// # Errors
    ///
    /// The figures, if they miss a requirement.
    pub fn outpace_follower<S: Subject + Default>(
        self,
        mbit_per_second: u64,
        percent: u64,
    ) -> Result<(), String> {
        let mut testbed = Testbed::new(S::default(), self.hardware);
        let follower = testbed.nodes(Entry::Follower)[0];
        testbed.links().set_rate_of(follower, mbit_per_second);
        let work = Work::Write { bytes: 20, reply_bytes: 10_000 };
        let pops = Load { work, entry: Entry::Follower, per_second: 50 };

        testbed.offer(&[pops], NORMAL_LATENCY_MAX);
        testbed.offer(&[pops, self.load(percent)], SLOWER_FOLLOWER_LOAD);
        testbed.offer(&[pops], SLOWER_FOLLOWER_RECOVERY);
        let calm = testbed.offer(&[pops], NORMAL_LATENCY_MAX);
        testbed.drain();

        let mut last = testbed.ended.iter().filter(|it| calm.contains(&it.began));
        let is_normal =
            last.all(|it| it.outcome == Outcome::Done && it.latency() < NORMAL_LATENCY_MAX);
        let writes = testbed.view(testbed.nodes(Entry::Leader)[0]).writes;
        let unreported = writes as i64 - testbed.count(Outcome::Done) as i64;
        let (unknown, elections) = (testbed.count(Outcome::Unknown), testbed.elections());

        if is_normal && unreported == 0 && [unknown, elections] == [0; 2] {
            return Ok(());
        }
        Err(format!(
            "normal: {is_normal}, {unknown} unknown, {elections} elections, {unreported} unreported"
        ))
    }

    /// Whether a transfer and a removal both succeed under load.
    fn administer<S: Subject + Default>(self) -> bool {
        let mut testbed = Testbed::new(S::default(), self.hardware);
        let followers = testbed.nodes(Entry::Followers).to_vec();
        let load = [self.load(80)];
        testbed.offer(&load, Duration::from_secs(2));

        [Work::Transfer(followers[0]), Work::Remove(followers[1])].into_iter().all(|work| {
            testbed.burst(work, Entry::Leader, 1);
            testbed.offer(&load, S::REQUEST_TIMEOUT);
            let first_attempt = testbed.ended.iter().find(|it| it.work == work);
            first_attempt.is_some_and(|it| it.outcome == Outcome::Done)
        })
    }

    fn load(self, percent: u64) -> Load {
        let per_second = self.hardware.capacity(self.bytes) * percent / 100;
        Load { work: Work::write(self.bytes), entry: self.entry, per_second }
    }
}

impl Figures {
    /// Whether they meet the requirements, for a subject with this request timeout.
    #[must_use]
    pub fn passes(&self, request_timeout: Duration) -> bool {
        self.goodput_percent.is_none_or(|percent| percent >= GOODPUT_PERCENT_MIN)
            && self.recovery <= 3 * request_timeout
            && [self.failed, self.elections, self.dropped] == [0; 3]
            && self.unreported == 0
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Hardware { nodes, mbit_per_second, round_trip, .. } = self.hardware;
        write!(f, "{nodes} nodes, {mbit_per_second} Mbit/s, {round_trip:?}")?;
        if let Some(rate) = self.hardware.disk_bytes_per_second {
            write!(f, ", disks of {} MiB/s", rate >> 20)?;
        }
        if !self.hardware.apply_time.is_zero() {
            write!(f, ", {:?} a command", self.hardware.apply_time)?;
        }
        write!(f, ", {} B at {:?}", self.bytes, self.entry)
    }
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(percent) = self.goodput_percent {
            write!(f, "{percent} % goodput, ")?;
        }
        let Self { rejected, failed, elections, dropped, unreported, .. } = self;
        write!(
            f,
            "normal after {:.1} s, {rejected} rejected, {failed} unknown or timed out, {elections} \
             elections, {dropped} dropped, {unreported} unreported",
            self.recovery.as_secs_f64()
        )
    }
}
