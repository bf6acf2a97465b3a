//! Text output of `concord plan --simulate`: the model compared with the simulated state machines.

use concord_models::plan::{Simulated, timers};
use planner::Outcome;

use super::table::wrapped;
use crate::say::say;
use crate::terminal::{Tone, paint};

/// Prints what was compared, and every difference.
pub(super) fn show(outcomes: &[Outcome], simulated: &[Option<Simulated>]) {
    say!("");
    say!("{}", paint(Tone::Quiet, "the model against the state machines, simulated:"));
    for sentence in describe_setup(simulated) {
        say!("{}", wrapped(&sentence, 2));
    }
    for (outcome, simulated) in outcomes.iter().zip(simulated) {
        let Some(simulated) = simulated else {
            continue;
        };
        let tone = if simulated.is_met() { Tone::Good } else { Tone::Bad };
        for (index, line) in lines(simulated, &outcome.nodes).into_iter().enumerate() {
            if index == 0 {
                say!("  {}: {}", outcome.name, paint(tone, &line));
            } else {
                say!("{}", wrapped(&line, 4));
            }
        }
    }
}

/// Describes the simulations, including the delays and timers that differ from the plan's.
fn describe_setup(simulated: &[Option<Simulated>]) -> Vec<String> {
    let all = || simulated.iter().flatten();
    let mut sentences = Vec::new();
    if all().any(|one| one.partitions.is_some()) {
        sentences.push(
            "Each link state is one run. If no operation completes, no consistency model is checked."
                .to_owned(),
        );
    }
    if let Some(one) = all().find(|one| !one.staleness.is_empty()) {
        let delays: Vec<&str> = one.staleness.iter().map(|each| each.delays).collect();
        sentences.push(format!(
            "Staleness and latency are compared using the simulator's delays, not the plan's: {}.",
            delays.join("; ")
        ));
    }
    if all().any(|one| one.leader_change.is_some()) {
        let timers = timers();
        sentences
            .push(format!("Leader changes use the simulator's timers, not the plan's: {timers}."));
    }
    sentences
}

fn lines(simulated: &Simulated, nodes: &[String]) -> Vec<String> {
    if let Some(why) = &simulated.skipped {
        return vec![format!("not simulated: {why}")];
    }

    let mut lines = Vec::new();
    if let Some(cells) = &simulated.partitions {
        lines.push(format!(
            "{} cells of {} link states, {} answered: {} differ",
            cells.cells, cells.states, cells.answered, cells.differing
        ));
        lines.push(format!(
            "its model holds in {} of {} histories; linearizable in {} of {}",
            cells.checked - cells.broken.len() as u64,
            cells.checked,
            cells.linearizable,
            cells.states
        ));
        if !cells.is_met() {
            let names = nodes.iter().enumerate();
            let names = names.map(|(index, name)| format!("n{index} is {name}"));
            lines.push(names.collect::<Vec<_>>().join(", "));
            lines.extend(cells.differences.iter().chain(&cells.broken).cloned());
        }
    }

    for difference in &simulated.staleness {
        let percent = |rmse: f64| format!("{:.2} %", 100.0 * rmse);
        let (mut errors, mut constant) = (Vec::new(), Vec::new());
        for (metric, rmse) in [
            ("staleness", Some(difference.curve_rmse)),
            ("read latency", difference.read_latency_rmse),
            ("write latency", difference.write_latency_rmse),
        ] {
            match rmse {
                Some(rmse) => errors.push(format!("{} in {metric}", percent(rmse))),
                None => constant.push(metric),
            }
        }
        let mut line = format!("{}: RMSE {}", difference.delays, errors.join(", "));
        if !constant.is_empty() {
            line += &format!("; constant: {}", constant.join(", "));
        }
        lines.push(line);
    }

    if let Some(change) = &simulated.leader_change {
        lines.push(format!(
            "{} leader changes: median {:.1} ms (model {:.1}), p99 {:.1} ms (model {:.1}), distance {:.3} \
             (by chance below {:.3})",
            change.runs,
            change.seen_ms[0],
            change.model_ms[0],
            change.seen_ms[1],
            change.model_ms[1],
            change.distance,
            change.chance()
        ));
    }
    lines
}

#[cfg(test)]
mod tests {
    use concord_models::plan::Difference;

    use super::*;

    #[test]
    fn output_names_delay_model_and_constant_metrics() {
        let difference = Difference {
            delays: "lnkd-ssd",
            r: 1,
            w: 1,
            trials: 3_000,
            curve: Vec::new(),
            curve_rmse: 0.002,
            read_latency_rmse: Some(0.005),
            write_latency_rmse: None,
        };
        let simulated = Simulated { staleness: vec![difference], ..Simulated::default() };

        let expected =
            "lnkd-ssd: RMSE 0.20 % in staleness, 0.50 % in read latency; constant: write latency";
        assert_eq!(lines(&simulated, &[]), [expected]);
        let expected = "Staleness and latency are compared using the simulator's delays, not the plan's: lnkd-ssd.";
        assert_eq!(describe_setup(&[Some(simulated)]), [expected]);
    }
}
