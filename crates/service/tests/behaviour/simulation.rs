//! Simulation of in-memory services: a correct service passes, and each injected bug is reported
//! with its cause.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::marker::PhantomData;
use std::ops::Range;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use service::{Context, Random, Service, Simulation, Violation, simulate};

const CORRECT: u8 = 0;
const HASH_ORDER: u8 = 1;
const LOST_COUNTER: u8 = 2;
const LOST_KEYS: u8 = 3;
const CLOCK_MICROS: u8 = 4;
const CLOCK_SECONDS: u8 = 5;
const EXPIRY_BY_CLOCK: u8 = 6;
const REPLY_BY_HASH_ORDER: u8 = 7;

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Bank<const BUG: u8> {
    balances: HashMap<u64, u64>,
    stamp: u128,
    expiries: BTreeMap<u64, Duration>,
    #[serde(skip)]
    transfers: u64,
    #[serde(skip)]
    seen_keys: BTreeSet<u64>,
}

#[derive(Deserialize, Serialize)]
enum Command {
    Deposit { account: u64, amount: u64 },
    ChargeAnyone,
}

fn clock() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap()
}

impl<const BUG: u8> Service for Bank<BUG> {
    type Command = Command;
    type Reply = Option<u64>;

    fn apply(&mut self, command: Command, _: Context) -> Option<u64> {
        let Command::Deposit { account, amount } = command else {
            let (any, first) = (self.balances.keys().next(), self.balances.keys().min());
            let (any, first) = (*any?, *first?);
            self.balances.insert(if BUG == HASH_ORDER { any } else { first }, 0);
            return (BUG == REPLY_BY_HASH_ORDER).then_some(any);
        };
        *self.balances.entry(account).or_default() += amount;
        match BUG {
            LOST_COUNTER => self.transfers += 1,
            LOST_KEYS => drop(self.seen_keys.insert(amount)),
            CLOCK_MICROS => self.stamp = clock().as_micros(),
            CLOCK_SECONDS => self.stamp = clock().as_secs().into(),
            EXPIRY_BY_CLOCK => {
                self.expiries.retain(|_, expiry| *expiry > clock());
                self.expiries.insert(account, Duration::from_secs(clock().as_secs() + 86_400));
            }
            _ => {}
        }
        None
    }
}

fn command(random: &mut Random<'_>) -> Command {
    match random.below(3) {
        0 => Command::ChargeAnyone,
        _ => Command::Deposit { account: random.below(6), amount: 1 + random.below(9) },
    }
}

#[track_caller]
fn assert_violation(violation: &Violation, rule: &str, parts: &[&str]) {
    let has_all = parts.iter().all(|part| violation.detail.contains(part));
    assert!(violation.rule == rule && has_all, "{violation}");
}

fn violation<const BUG: u8>() -> Violation {
    simulate::<Bank<BUG>>(1, command).unwrap_err()
}

/// These seeds cover retries and membership changes in each combination, a seed with batches, a
/// slow network and load. `CONCORD_SEEDS` lengthens the campaigns.
fn seeds() -> Range<u64> {
    std::env::var("CONCORD_SEEDS").map_or(0..11, |seeds| 0..seeds.parse().unwrap())
}

#[test]
fn correct_service_survives_faults() {
    let report = Simulation::<Bank<CORRECT>>::new().run(seeds(), command).unwrap();
    println!("{report}");
    assert!(report.snapshots_loaded > 0 && report.membership_changes >= 4, "{report}");
}

#[test]
fn detects_dependence_on_hash_order() {
    let parts = ["differ after entry", "first difference: `state.balances."];
    assert_violation(&violation::<HASH_ORDER>(), "divergence", &parts);
    let parts = ["differ after entry", "first difference: `recent_replies`"];
    assert_violation(&violation::<REPLY_BY_HASH_ORDER>(), "divergence", &parts);
}

#[test]
fn detects_field_missing_from_snapshot() {
    assert_violation(
        &violation::<LOST_COUNTER>(),
        "snapshot",
        &["`state.transfers` is 1, against 0"],
    );
    assert_violation(
        &violation::<LOST_KEYS>(),
        "snapshot",
        &["first difference: `state.seen_keys`"],
    );
}

#[test]
fn detects_unread_system_time_in_state() {
    assert_violation(&violation::<CLOCK_MICROS>(), "divergence", &["after entry", "`state.stamp`"]);
}

#[test]
fn detects_system_time_in_seconds() {
    assert_violation(
        &violation::<CLOCK_SECONDS>(),
        "divergence",
        &["after entry", "`state.stamp`"],
    );
}

#[test]
fn detects_expiry_by_system_clock() {
    let parts = ["after entry", "`state.expiries."];
    assert_violation(&violation::<EXPIRY_BY_CLOCK>(), "divergence", &parts);
}

#[test]
fn stall_reports_nodes_and_folds_retries() {
    // No write can complete in this time.
    let simulation = Simulation::<Bank<CORRECT>>::new().timeout(Duration::from_micros(1));
    let violation = simulation.clients(1).run(0..1, |_| Command::ChargeAnyone).unwrap_err();
    assert_violation(&violation, "progress", &["of load without faults, n0 has completed no"]);

    assert_eq!(violation.nodes.len(), 3);
    assert!(violation.nodes.iter().any(|state| state.contains("leader in term")), "{violation}");
    assert!(violation.to_string().ends_with(&violation.nodes[2]));

    let timeline = violation.timeline;
    assert!(timeline.contains("lines like earlier ones") && timeline.lines().count() < 400);
}

#[test]
fn simulation_without_seeds_is_inconclusive() {
    assert_eq!(simulate::<Bank<CORRECT>>(0, command).unwrap_err().rule, "inconclusive");
}

const UNDECLARED_FIELD: u8 = 1;
const EARLY_BEHAVIOUR: u8 = 2;

/// Version 2 adds a first command variant, a field in a command, and a field in the state.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct NewBank<const BUG: u8> {
    #[serde(flatten)]
    bank: Flat,
    fees: Option<u64>,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Flat {
    total: u64,
}

impl Service for Flat {
    type Command = Command;
    type Reply = u64;

    fn apply(&mut self, command: Command, _: Context) -> u64 {
        if let Command::Deposit { amount, .. } = command {
            self.total += amount;
        }
        self.total
    }
}

#[derive(Deserialize, Serialize)]
enum NewCommand {
    Reset,
    ChargeAnyone,
    Deposit { account: u64, amount: u64, fee: Option<u64> },
}

impl<const BUG: u8> Service for NewBank<BUG> {
    const VERSION: u32 = 2;
    type Command = NewCommand;
    type Reply = u64;

    fn apply(&mut self, command: NewCommand, context: Context) -> u64 {
        match command {
            NewCommand::Reset => self.bank.total = 0,
            NewCommand::ChargeAnyone if context.version >= 2 || BUG == EARLY_BEHAVIOUR => {
                self.bank.total /= 2;
            }
            NewCommand::ChargeAnyone => {}
            NewCommand::Deposit { amount, fee, .. } => {
                self.bank.total += amount;
                self.fees = self.fees.into_iter().chain(fee).reduce(|sum, fee| sum + fee);
            }
        }
        self.bank.total
    }

    fn required_version(command: &NewCommand) -> u32 {
        match command {
            NewCommand::Reset => 2,
            NewCommand::Deposit { fee: Some(_), .. } if BUG != UNDECLARED_FIELD => 2,
            _ => 1,
        }
    }
}

fn upgrade<const BUG: u8>(seeds: Range<u64>) -> Result<service::Report, Violation> {
    Simulation::<NewBank<BUG>>::new().upgrade_from::<Flat>().run(seeds, |random| {
        match random.below(8) {
            0 => NewCommand::Reset,
            1..4 => NewCommand::ChargeAnyone,
            _ => NewCommand::Deposit { account: 0, amount: 10, fee: random.pick(&[None, Some(0)]) },
        }
    })
}

#[test]
fn correct_upgrade_survives_faults_and_rollbacks() {
    let report = upgrade::<CORRECT>(seeds()).unwrap();
    println!("{report}");
    assert!(report.upgrades >= 12 && report.rollbacks > 0, "{report}");
}

/// A stateless service with the given types. The reply to every command is `R::default()`.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
#[serde(bound = "")]
struct Typed<C, R> {
    #[serde(skip)]
    types: PhantomData<(C, R)>,
}

impl<C, R> Service for Typed<C, R>
where
    C: Default + DeserializeOwned + Send + Serialize + 'static,
    R: Default + DeserializeOwned + Send + Serialize + 'static,
{
    type Command = C;
    type Reply = R;

    fn apply(&mut self, _: C, _: Context) -> R {
        R::default()
    }
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Plain {}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct WithTip {
    tip: u64,
}

#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
struct Skipping {
    #[serde(skip_serializing_if = "String::is_empty")]
    note: String,
}

#[test]
fn detects_new_field_without_default() {
    let simulation = Simulation::<Typed<WithTip, ()>>::new().upgrade_from::<Typed<Plain, ()>>();
    let violation = simulation.run(0..1, |_| WithTip { tip: 1 }).unwrap_err();
    assert_violation(&violation, "upgrade", &["cannot decode an old command: missing field `tip`"]);
}

#[test]
fn detects_undecodable_reply() {
    let violation = simulate::<Typed<(), Skipping>>(1, |_| ()).unwrap_err();
    assert_violation(&violation, "encoding", &["a reply cannot be decoded: missing field `note`"]);
}

#[test]
fn detects_timer_that_stays_due() {
    #[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
    struct Stuck(Option<Duration>);
    impl Service for Stuck {
        type Command = ();
        type Reply = ();

        fn apply(&mut self, (): (), context: Context) {
            self.0 = Some(context.time);
        }

        fn next_timer(&self) -> Option<Duration> {
            self.0
        }
    }
    assert_violation(
        &simulate::<Stuck>(1, |_| ()).unwrap_err(),
        "panic",
        &["`next_timer` is still due"],
    );
}

#[test]
fn detects_new_field_without_version() {
    assert_violation(
        &upgrade::<UNDECLARED_FIELD>(0..8).unwrap_err(),
        "upgrade",
        &["unknown field `Deposit.fee`"],
    );
}

#[test]
fn detects_behaviour_change_before_upgrade() {
    assert_violation(
        &upgrade::<EARLY_BEHAVIOUR>(0..8).unwrap_err(),
        "divergence",
        &["`state.bank.total`"],
    );
}
