//! Validation of the staleness model (PBS) against the simulated partial-quorum store.
//!
//! # What is compared
//!
//! - *The store* has three replicas. A client of the first writes a new key. At each of several
//!   ages after the write completes, a client of the second reads it. Each trial has its own key
//!   and starts when the cluster is idle, so trials are independent.
//! - *The model* is the WARS sampler (write, acknowledgement, read and response delays) with the
//!   same network. A coordinator is also a replica, so its local delays consist only of disk time.
//!   It sends a version once that is durable locally. So each remote W and A is a network delay
//!   plus one fsync. Reads do not wait for the disk.
//!
//! The model lacks one effect: a read that finds a version before it is durable waits for the rest
//! of that fsync. If fsync takes no time, the two differ only by sampling error.
//!
//! Curves are compared by their root-mean-square error (RMSE). For latencies it is taken over the
//! 1st to the 99th percentile, relative to their range in the model. Bailis et al. (2012, section
//! 5.2) report 0.28 % and 0.48 % between their model and Cassandra.

use std::time::Duration;

use consistency::partial::{self, Config, Event, Request, Store};
use serde::Serialize;
use simulator::{Delay, Links, Settings, Tape, Violation, Workload, WorkloadContext};
use staleness::{
    Distribution, Home, Network, Plan, Quorums, ReadFanout, Sampler, Samples, StalenessError, Wars,
};
use transport::{Bytes, FinalEvent, NodeId, RequestId};

use crate::error::TestbedError;

/// The number of replicas.
const NODES: u32 = 3;
const WRITER: NodeId = NodeId(0);
const READER: NodeId = NodeId(1);
/// The pause after a trial, in which all remaining messages arrive.
const TRIAL_GAP: Duration = Duration::from_secs(2);

/// A comparison of the model with the simulated store.
#[derive(Clone, Debug)]
pub(super) struct Experiment {
    /// A name for the delays.
    pub(super) name: &'static str,
    /// The delay of every message.
    pub(super) delay: Delay,
    /// The duration of an fsync.
    pub(super) sync_ns: u64,
    pub(super) read_fanout: ReadFanout,
    /// The delays between the completion of the write and the start of each read.
    pub(super) ages_ns: Vec<u64>,
    pub(super) trials: u64,
    /// The number of samples of the model.
    pub(super) samples: u64,
    pub(super) seed: u64,
}

/// The difference between the model and the store, for one pair of quorum sizes.
#[derive(Clone, Debug, Serialize)]
pub struct Difference {
    /// The experiment's name.
    pub delays: &'static str,
    /// The read quorum size.
    pub r: u32,
    /// The write quorum size.
    pub w: u32,
    /// The number of writes. Each is read at every age.
    pub trials: u64,
    /// Points of the curve: the age in milliseconds, and the predicted and measured probabilities
    /// of a fresh read.
    pub curve: Vec<(f64, f64, f64)>,
    /// The root-mean-square error of the curve.
    pub curve_rmse: f64,
    /// The RMSE of the read latency percentiles, relative to their range. `None` if latency is
    /// constant.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read_latency_rmse: Option<f64>,
    /// The RMSE of the write latency percentiles, relative to their range.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write_latency_rmse: Option<f64>,
}

impl Difference {
    /// Whether the differences are within sampling error.
    ///
    /// The standard error of a proportion of n trials is at most 0.5 / sqrt(n). The tolerance is
    /// four times that, plus one percent for the disk effect that the model omits. It is doubled
    /// for latencies, whose tail percentiles are noisier.
    pub fn is_met(&self) -> bool {
        let bound = 0.01 + 2.0 / (self.trials as f64).sqrt();
        let latencies = [self.read_latency_rmse, self.write_latency_rmse];
        let latencies_match = latencies.iter().flatten().all(|&rmse| rmse <= 2.0 * bound);
        self.curve_rmse <= bound && latencies_match
    }
}

/// Experiments with delay distributions that both the model and the simulator support.
pub(super) fn experiments(trials: u64, samples: u64) -> Vec<Experiment> {
    let ms = |tenths: u64| tenths * 100_000;
    let ages = |unit: u64| [0, 1, 2, 5, 10, 20, 50].map(|age| age * unit);
    let base = Experiment {
        name: "",
        delay: Delay::ZERO,
        sync_ns: 0,
        read_fanout: ReadFanout::All,
        ages_ns: ages(ms(1)).to_vec(),
        trials,
        samples,
        seed: 1,
    };
    vec![
        Experiment { name: "lnkd-ssd", delay: LNKD_SSD, ..base.clone() },
        Experiment {
            name: "exponential 0.1 + 1 ms",
            delay: Delay::Exponential { min_ns: 100_000, mean_ns: 1_000_000 },
            ages_ns: ages(ms(1)).to_vec(),
            ..base.clone()
        },
        Experiment {
            name: "uniform 0.1 to 2 ms, sync 0.2 ms",
            delay: Delay::Uniform { min_ns: 100_000, max_ns: 2_000_000 },
            sync_ns: 200_000,
            read_fanout: ReadFanout::Quorum,
            ages_ns: ages(40_000).to_vec(),
            ..base
        },
    ]
}

/// LinkedIn's latencies on SSDs (Bailis et al. 2012, table 3). The exponential rate of 1.66 per ms
/// is given as its mean. The tail is truncated at one second, which drops a probability of 10^-36.
const LNKD_SSD: Delay = Delay::Mixture {
    exponential_ppm: 87_800,
    mean_ns: 602_410,
    min_ns: 235_000,
    exponent: 10,
    max_ns: 1_000_000_000,
};

/// Simulates the store with these quorums, and evaluates the model.
pub(super) fn compare(
    experiment: &Experiment,
    pairs: &[(u32, u32)],
) -> Result<Vec<Difference>, TestbedError> {
    let pairs = pairs.iter().map(|&(r, w)| Quorums::new(NODES, r, w));
    let pairs: Vec<Quorums> = pairs.collect::<Result<_, _>>().map_err(TestbedError::new)?;
    let network = network(experiment).map_err(TestbedError::new)?;
    let plan = Plan {
        trials: experiment.samples,
        seed: experiment.seed,
        read_fanout: experiment.read_fanout,
        ..Plan::default()
    };
    let sampler = Sampler::new(&network).map_err(TestbedError::new)?;
    let samples = sampler.run(&plan, &pairs).map_err(TestbedError::new)?;

    let differences = pairs.iter().map(|&pair| {
        let measured = measure(experiment, pair)?;
        difference(experiment, pair, &samples, &measured).map_err(TestbedError::new)
    });
    differences.collect()
}

fn difference(
    experiment: &Experiment,
    quorums: Quorums,
    samples: &Samples,
    measured: &Measured,
) -> Result<Difference, StalenessError> {
    let mut curve = Vec::new();
    for (&age_ns, &fresh) in experiment.ages_ns.iter().zip(&measured.fresh) {
        let age_ms = age_ns as f64 / 1e6;
        let model = samples.consistent_at(quorums, age_ms)?.value;
        curve.push((age_ms, model, fresh as f64 / experiment.trials as f64));
    }

    let squares = curve.iter().map(|(_, model, observed)| (model - observed).powi(2));
    let curve_rmse = (squares.sum::<f64>() / curve.len() as f64).sqrt();

    let read = |quantile| Ok(samples.read_latency_ms(quorums, quantile)?.value);
    let write = |quantile| Ok(samples.write_latency_ms(quorums, quantile)?.value);
    Ok(Difference {
        delays: experiment.name,
        r: quorums.read(),
        w: quorums.write(),
        trials: experiment.trials,
        curve_rmse,
        read_latency_rmse: latency_rmse(&measured.reads_ns, read)?,
        write_latency_rmse: latency_rmse(&measured.writes_ns, write)?,
        curve,
    })
}

/// The relative RMSE of the latency percentiles. `None` if the model's percentiles are all equal,
/// apart from rounding to nanoseconds.
fn latency_rmse(
    sorted_ns: &[u64],
    model_ms: impl Fn(f64) -> Result<f64, StalenessError>,
) -> Result<Option<f64>, StalenessError> {
    let (mut squares, mut low, mut high) = (0.0, f64::INFINITY, 0.0_f64);
    for percent in 1..=99 {
        let quantile = f64::from(percent) / 100.0;
        let model = model_ms(quantile)?;
        let rank = (quantile * sorted_ns.len() as f64).ceil() as usize;
        let observed = sorted_ns.get(rank.saturating_sub(1)).copied();
        squares += (model - observed.unwrap_or(0) as f64 / 1e6).powi(2);
        low = low.min(model);
        high = high.max(model);
    }
    let range = high - low;
    Ok((range > 1e-6).then(|| (squares / 99.0).sqrt() / range))
}

/// Translates the simulated network into the model's.
fn network(experiment: &Experiment) -> Result<Network, StalenessError> {
    let sync_ms = experiment.sync_ns as f64 / 1e6;
    let net = distribution(experiment.delay)?;
    let zero = Distribution::constant(0.0)?;
    let sync = Distribution::constant(sync_ms)?;
    let own = Wars { ack: sync, ..Wars::all(zero) };
    let other = Wars {
        write: net.clone().plus(sync_ms)?,
        ack: net.clone().plus(sync_ms)?,
        read: net.clone(),
        response: net,
    };
    let home = |at: NodeId, write_weight, read_weight| Home {
        write_weight,
        read_weight,
        links: (0..NODES).map(|to| if to == at.0 { &own } else { &other }.clone()).collect(),
    };
    Network::new(vec![home(WRITER, 1.0, 0.0), home(READER, 0.0, 1.0)])
}

/// Translates a simulator delay into a distribution, ignoring truncation far in the tail.
fn distribution(delay: Delay) -> Result<Distribution, StalenessError> {
    let ms = |ns: u64| ns as f64 / 1e6;
    match delay {
        Delay::Constant { ns } => Distribution::constant(ms(ns)),
        Delay::Uniform { min_ns, max_ns } => Distribution::uniform(ms(min_ns), ms(max_ns)),
        Delay::Exponential { min_ns, mean_ns } => {
            Distribution::exponential(1.0 / ms(mean_ns))?.plus(ms(min_ns))
        }
        Delay::LongTail { min_ns, .. } => Distribution::pareto(ms(min_ns), 2.0),
        Delay::Mixture { exponential_ppm, mean_ns, min_ns, exponent, .. } => {
            let weight = f64::from(exponential_ppm) / 1e6;
            let tail = Distribution::pareto(ms(min_ns), f64::from(exponent))?;
            let exponential = Distribution::exponential(1.0 / ms(mean_ns))?;
            Distribution::mixture(&[(weight, exponential), (1.0 - weight, tail)])
        }
    }
}

/// The measurements of the simulated store.
struct Measured {
    /// For each age, how many reads saw their write.
    fresh: Vec<u64>,
    /// Latencies, in ascending order.
    reads_ns: Vec<u64>,
    writes_ns: Vec<u64>,
}

fn measure(experiment: &Experiment, quorums: Quorums) -> Result<Measured, TestbedError> {
    let nodes = (0..NODES).map(NodeId);
    let (read, write) = (quorums.read() as usize, quorums.write() as usize);
    let read_fanout = match experiment.read_fanout {
        ReadFanout::All => partial::ReadFanout::All,
        ReadFanout::Quorum => partial::ReadFanout::Quorum,
    };

    // Disable retransmissions, read repair and checkpoints.
    let never = Duration::from_secs(86_400);
    let config = |id| -> Result<Config, partial::ConfigError> {
        let config = Config::new(id, nodes.clone(), read, write)?;
        let config = config.resend_after(never)?.request_timeout(never)?;
        let keys_max = usize::try_from(experiment.trials).unwrap_or(usize::MAX);
        let config = config.keys_max(keys_max)?.read_fanout(read_fanout);
        Ok(config.read_repair(false).checkpoint_bytes_min(u64::MAX))
    };
    let configs: Result<Vec<Config>, _> = nodes.clone().map(config).collect();

    let settings = Settings {
        links: Links::Reordering,
        delay: experiment.delay,
        sync: Delay::Constant { ns: experiment.sync_ns },
        progress_ns: u64::MAX,
        events_max: u64::MAX,
        ..Settings::new(NODES)
    };

    let mut trials = Trials::new(experiment);
    let configs = configs.map_err(TestbedError::new)?;
    let tape = Tape::seeded(experiment.seed).unrecorded();
    let outcome = simulator::run::<Store, _, _>(&settings, &configs, &mut trials, &mut (), tape);
    if let Some(violation) = outcome.map_err(TestbedError::new)?.violation {
        return Err(TestbedError::new(format!("the store failed: {violation:?}")));
    }

    let mut measured = trials.measured;
    measured.reads_ns.sort_unstable();
    measured.writes_ns.sort_unstable();
    Ok(measured)
}

/// The workload, which runs the trials in sequence.
///
/// The request and timer ID of a read is the index of its age. The write has the next index.
struct Trials {
    ages_ns: Vec<u64>,
    trials: u64,
    trial: u64,
    /// The start time of each request of the current trial, by ID.
    began_ns: Vec<u64>,
    waiting: usize,
    measured: Measured,
}

impl Trials {
    fn new(experiment: &Experiment) -> Self {
        let ages = experiment.ages_ns.len();
        Self {
            ages_ns: experiment.ages_ns.clone(),
            trials: experiment.trials,
            trial: 0,
            began_ns: vec![0; ages + 1],
            waiting: 0,
            measured: Measured {
                fresh: vec![0; ages],
                reads_ns: Vec::new(),
                writes_ns: Vec::new(),
            },
        }
    }

    fn key(&self) -> Bytes {
        self.trial.to_le_bytes().as_slice().into()
    }

    /// Sends the request with this ID.
    fn send_request(&mut self, index: usize, cx: &mut WorkloadContext<'_, Store>) {
        let (id, key) = (RequestId(index as u64), self.key());
        self.began_ns[index] = cx.now().as_nanos();
        if index == self.ages_ns.len() {
            let value = Some(key.clone());
            cx.request(WRITER, Request::Write { id, key, value });
        } else {
            cx.request(READER, Request::Read { id, key });
        }
    }
}

impl Workload<Store> for Trials {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Store>) {
        cx.set_timer(TRIAL_GAP, self.ages_ns.len() as u64);
    }

    fn on_timer(&mut self, index: u64, cx: &mut WorkloadContext<'_, Store>) {
        self.send_request(index as usize, cx);
    }

    fn on_event(&mut self, _: NodeId, event: Event, cx: &mut WorkloadContext<'_, Store>) {
        let index = event.ends().map_or(0, |id| id.0 as usize);
        let latency_ns = cx.now().as_nanos() - self.began_ns[index];
        match event {
            Event::Written { .. } => {
                self.measured.writes_ns.push(latency_ns);
                self.waiting = self.ages_ns.len();
                for (age, &age_ns) in self.ages_ns.iter().enumerate() {
                    cx.set_timer(Duration::from_nanos(age_ns), age as u64);
                }
            }
            Event::Read { version, .. } => {
                self.measured.reads_ns.push(latency_ns);
                self.measured.fresh[index] += u64::from(version.value.is_some());
                self.waiting -= 1;
                if self.waiting == 0 {
                    self.trial += 1;
                    if !self.is_done() {
                        cx.set_timer(TRIAL_GAP, self.ages_ns.len() as u64);
                    }
                }
            }
            Event::Refused { .. } | Event::Unknown { .. } | Event::DiskLost { .. } => {
                let detail = format!("{event:?}");
                cx.violate(Violation::new("answered", detail));
            }
        }
    }

    fn is_done(&self) -> bool {
        self.trial == self.trials
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAIRS: [(u32, u32); 4] = [(1, 1), (1, 2), (2, 1), (2, 2)];

    fn check(experiments: &[Experiment], curve_max: f64, latency_max: f64) {
        for experiment in experiments {
            for difference in compare(experiment, &PAIRS).unwrap() {
                let Difference {
                    delays,
                    r,
                    w,
                    curve_rmse,
                    read_latency_rmse: read,
                    write_latency_rmse: write,
                    ..
                } = &difference;
                println!("{delays} R={r} W={w}: {curve_rmse:.5} {read:.5?} {write:.5?}");
                assert!(*curve_rmse <= curve_max, "{difference:?}");
                for rmse in [read, write].into_iter().flatten() {
                    assert!(*rmse <= latency_max, "{difference:?}");
                }
                assert!(difference.is_met());
            }
        }
    }

    #[test]
    fn staleness_and_latency_match_model() {
        let mut few = experiments(700, 40_000);
        few.remove(1);
        check(&few, 0.03, 0.04);
    }

    #[test]
    #[ignore = "ten thousand writes each"]
    fn staleness_and_latency_match_model_closely() {
        check(&experiments(10_000, 1_000_000), 0.01, 0.016);
    }

    /// Negative control: the store runs on a slower network than the model.
    #[test]
    fn slower_store_is_detected() {
        let mut experiment = experiments(200, 20_000).remove(0);
        let pair = Quorums::new(NODES, 1, 1).unwrap();
        let sampler = Sampler::new(&network(&experiment).unwrap()).unwrap();
        let plan = Plan { trials: experiment.samples, ..Plan::default() };
        let samples = sampler.run(&plan, &[pair]).unwrap();

        experiment.delay = Delay::Uniform { min_ns: 500_000, max_ns: 3_000_000 };
        let measured = measure(&experiment, pair).unwrap();
        let difference = difference(&experiment, pair, &samples, &measured).unwrap();
        assert!(!difference.is_met(), "{difference:?}");
    }
}
