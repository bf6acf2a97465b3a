//! `[staleness]`: message delay distributions, and the times after a write at which to evaluate
//! reads.

use staleness::{Distribution, Fit, ReadFanout, Wars};

use super::source::{Entry, Table};
use crate::error::PlanError;

/// The maximum number of times in `at_ms`.
const TIMES_MAX: usize = 64;

/// The message delays and the settings of the staleness analysis.
#[derive(Clone, Debug)]
pub(crate) struct Staleness {
    /// The delays to and from a local replica.
    pub(crate) wars: Wars,
    /// The additional delay of messages to a remote site, if the delays are a published
    /// distribution (a *fit*).
    pub(crate) remote_ms: f64,
    pub(crate) read_fanout: ReadFanout,
    /// The rate of reads of the same key that perform read repair.
    pub(crate) repairs_per_s: Option<f64>,
    /// Milliseconds after a write returned, ascending.
    pub(crate) at_ms: Vec<f64>,
    /// The number of Monte Carlo trials, if the model cannot be solved numerically.
    pub(crate) trials: u64,
    pub(crate) seed: u64,
}

impl Staleness {
    /// A published fit with the default settings.
    pub(crate) fn of_fit(fit: Fit) -> Result<Self, staleness::StalenessError> {
        Ok(Self {
            wars: fit.wars()?,
            remote_ms: fit.remote_ms(),
            read_fanout: ReadFanout::All,
            repairs_per_s: None,
            at_ms: vec![0.0, 1.0, 10.0, 100.0],
            trials: 200_000,
            seed: 1,
        })
    }

    /// The settings for a plan without `[staleness]`: messages within a zone have zero delay.
    pub(super) fn none() -> Result<Self, staleness::StalenessError> {
        let none = Distribution::constant(0.0)?;
        Ok(Self {
            wars: Wars {
                write: none.clone(),
                ack: none.clone(),
                read: none.clone(),
                response: none,
            },
            remote_ms: 0.0,
            ..Self::of_fit(Fit::LnkdSsd)?
        })
    }
}

const LEGS: [&str; 4] = ["write", "ack", "read", "response"];

/// Reads the section.
pub(super) fn read(entry: &Entry<'_>) -> Result<Staleness, PlanError> {
    let table = entry.table("a table, as in { fit = \"lnkd-disk\" }")?;
    table.allow_only(&[
        "fit",
        "write",
        "ack",
        "read",
        "response",
        "each",
        "asks",
        "read_repair_per_s",
        "at_ms",
        "trials",
        "seed",
    ])?;

    let failed = |error| table.invalid(error);
    let custom = LEGS.iter().chain(&["each"]).find_map(|key| table.get(key));
    let mut staleness = match (table.get("fit"), custom) {
        (Some(_), Some(custom)) => {
            return Err(
                custom.invalid("a delay conflicts with `fit`: give a published fit, or the delays")
            );
        }
        (Some(fit), None) => Staleness::of_fit(fit.choice(&Fit::ALL.map(|fit| (fit.name(), fit)))?)
            .map_err(failed)?,
        (None, Some(_)) => Staleness {
            wars: wars(&table)?,
            remote_ms: 0.0,
            ..Staleness::of_fit(Fit::LnkdSsd).map_err(failed)?
        },
        (None, None) => {
            return Err(table.invalid(
                "give `fit` (a published one), or the delays `write`, `ack`, `read` and `response`",
            ));
        }
    };

    if let Some(entry) = table.get("asks") {
        staleness.read_fanout =
            entry.choice(&[("all", ReadFanout::All), ("quorum", ReadFanout::Quorum)])?;
    }
    if let Some(entry) = table.get("read_repair_per_s") {
        let expected = "reads of a key per second, above 0 and at most 1e6";
        staleness.repairs_per_s = Some(entry.number(expected, 1e-9..=1e6)?);
    }
    if let Some(entry) = table.get("at_ms") {
        let list = entry.list("milliseconds after a write, as in [0, 1, 10]")?;
        if list.len() > TIMES_MAX {
            return Err(entry.invalid(format_args!(
                "expected at most {TIMES_MAX} times, but found {}",
                list.len()
            )));
        }
        let times: Result<Vec<f64>, PlanError> = list.iter().map(Entry::milliseconds).collect();
        staleness.at_ms = times?;
        staleness.at_ms.sort_by(f64::total_cmp);
        staleness.at_ms.dedup();
    }
    if let Some(entry) = table.get("trials") {
        staleness.trials = entry.integer(20_000..=20_000_000)?;
    }
    if let Some(entry) = table.get("seed") {
        staleness.seed = entry.integer(0..=u64::MAX)?;
    }
    Ok(staleness)
}

/// Reads the four delays. `each` is the default for any that is omitted.
fn wars(table: &Table<'_>) -> Result<Wars, PlanError> {
    let each = table.get("each").map(|entry| distribution(&entry, true)).transpose()?;
    let leg = |key: &str| {
        match (table.get(key), &each) {
        (Some(entry), _) => distribution(&entry, true),
        (None, Some(each)) => Ok(each.clone()),
        (None, None) => Err(table.invalid(format_args!("the key `{key}` is missing: the delays are write, ack, read and response, or `each` for those not given"))),
    }
    };
    Ok(Wars {
        write: leg("write")?,
        ack: leg("ack")?,
        read: leg("read")?,
        response: leg("response")?,
    })
}

const EXPECTED_DELAY: &str = "a delay: one of exponential, pareto, log_normal, uniform, constant_ms, samples_ms, quantiles_ms \
                    and mixture, as in { exponential = { mean_ms = 5 } }";

/// A distribution with an optional shift, or a mixture. Mixtures cannot be nested.
fn distribution(entry: &Entry<'_>, may_mix: bool) -> Result<Distribution, PlanError> {
    let table = entry.table(EXPECTED_DELAY)?;
    let families = [
        "exponential",
        "pareto",
        "log_normal",
        "uniform",
        "constant_ms",
        "samples_ms",
        "quantiles_ms",
        "mixture",
    ];
    let (families, rest) = if may_mix {
        (&families[..], &["plus_ms"][..])
    } else {
        (&families[..7], &["plus_ms", "weight"][..])
    };
    let keys = [families, rest].concat();
    table.allow_only(&keys)?;

    let mut given = families.iter().filter_map(|family| Some((*family, table.get(family)?)));
    let Some((family, value)) = given.next() else {
        return Err(entry.expected(EXPECTED_DELAY));
    };
    if let Some((other, value)) = given.next() {
        return Err(value.invalid(format_args!(
            "`{other}` conflicts with `{family}`: a delay has one distribution; use `mixture` for several"
        )));
    }

    let delay = parse_family(family, &value)?;
    match table.get("plus_ms") {
        Some(entry) => delay.plus(entry.milliseconds()?).map_err(|error| entry.invalid(error)),
        None => Ok(delay),
    }
}

fn parse_family(family: &str, value: &Entry<'_>) -> Result<Distribution, PlanError> {
    let numbers = |keys: [&str; 2]| -> Result<[f64; 2], PlanError> {
        let expected = format!("a table, as in {{ {} = 1, {} = 2 }}", keys[0], keys[1]);
        let table = value.table(&expected)?;
        table.allow_only(&keys)?;
        let number = |key: &str| table.require(key, &expected)?.number("a number", 0.0..=1e12);
        Ok([number(keys[0])?, number(keys[1])?])
    };

    let result = match family {
        "exponential" => {
            let table = value.table("a table, as in { mean_ms = 5 } or { rate = 0.2 }")?;
            table.allow_only(&["mean_ms", "rate"])?;
            let rate = match (table.get("mean_ms"), table.get("rate")) {
                (Some(mean), None) => 1.0 / mean.positive("milliseconds above 0")?,
                (None, Some(rate)) => rate.positive("a rate above 0, per millisecond")?,
                _ => return Err(value.invalid("expected exactly one of `mean_ms` and `rate`")),
            };
            Distribution::exponential(rate)
        }
        "pareto" => {
            let [minimum_ms, exponent] = numbers(["minimum_ms", "exponent"])?;
            Distribution::pareto(minimum_ms, exponent)
        }
        "log_normal" => {
            let [median_ms, sigma] = numbers(["median_ms", "sigma"])?;
            Distribution::log_normal(median_ms, sigma)
        }
        "uniform" => {
            let [low_ms, high_ms] = numbers(["low_ms", "high_ms"])?;
            Distribution::uniform(low_ms, high_ms)
        }
        "constant_ms" => Distribution::constant(value.milliseconds()?),
        "samples_ms" => {
            let samples = value.list("measured delays in milliseconds, as in [0.8, 1.1, 4]")?;
            let samples: Result<Vec<f64>, PlanError> =
                samples.iter().map(Entry::milliseconds).collect();
            let mut samples = samples?;
            samples.sort_by(f64::total_cmp);
            Distribution::empirical(&samples)
        }
        "quantiles_ms" => quantiles(value)?,
        _ => return mixture(value),
    };
    result.map_err(|error| value.invalid(error))
}

type DistributionResult = Result<Distribution, staleness::StalenessError>;

fn quantiles(value: &Entry<'_>) -> Result<DistributionResult, PlanError> {
    let expected = "shares and milliseconds, as in { \"0\" = 0.5, \"0.99\" = 4, \"1\" = 30 }";
    let mut knots = Vec::new();
    for (key, entry) in value.table(expected)?.entries() {
        let share = key.share("a share from 0 to 1")?;
        knots.push((share, entry.milliseconds()?));
    }
    knots.sort_by(|one: &(f64, f64), other| one.0.total_cmp(&other.0));
    Ok(Distribution::quantile_table(&knots))
}

fn mixture(value: &Entry<'_>) -> Result<Distribution, PlanError> {
    let expected = "parts, each with its weight, as in [{ weight = 0.9, constant_ms = 1 }, …]";
    let mut parts = Vec::new();
    for entry in value.list(expected)? {
        let weight = entry
            .table(expected)?
            .require("weight", "the probability of this component, above 0 and at most 1")?;
        let weight = weight.number("a weight above 0 and at most 1", 1e-12..=1.0)?;
        parts.push((weight, distribution(&entry, false)?));
    }
    Distribution::mixture(&parts).map_err(|error| value.invalid(error))
}
