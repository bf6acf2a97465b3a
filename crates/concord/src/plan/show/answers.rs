//! Summary of one candidate in sentences: freshness, fault tolerance, zone partitions, load and
//! latency.

use planner::Given;
use planner::outcome::{Answered, Cost, LostRanges, Outcome, Percentiles, Timing, ZoneCut};
use planner::text::rounded;

/// Times with a smaller relative difference are shown as one.
const SAME: f64 = 0.05;

/// The maximum number of indispensable nodes that are named.
const NEEDED_MAX: usize = 4;

/// The sentences, each a line if it is short enough.
pub(in crate::plan) fn answers(outcome: &Outcome, given: Given) -> Vec<String> {
    let mut lines = Vec::new();
    let facts = &outcome.facts;
    if !facts.fresh_reads.is_empty() {
        lines.push(format!("fresh reads: {}{}", facts.fresh_reads, seen(outcome)));
    }
    if let Some(nodes) = facts.write_durability {
        let kept = survived(nodes, facts.write_zone_durability, None, "a zone");
        lines.push(format!("keeps an acknowledged write through {kept}"));
    }
    lines.extend(answered(outcome));
    lines.extend(outcome.lost_ranges.iter().flat_map(lost_ranges));
    lines.extend(cuts(&facts.zone_cuts));
    if let Some(cost) = &outcome.cost {
        lines.extend(load(cost, outcome.timing.as_ref(), given));
    }
    if let Some(timing) = &outcome.timing {
        lines.extend(latency(timing, outcome));
    }
    if !outcome.learners.is_empty() {
        let learners = outcome.learners.join(", ");
        lines.push(format!(
            "learners ({learners}) never vote: they do not help writes through failures"
        ));
    }
    let failure = &outcome.failure;
    if let (Some(read), Some(write)) = (failure.read_unavailability, failure.write_unavailability) {
        lines.push(if read == write {
            format!("unavailable: {} of the time", rounded(read))
        } else {
            let (read, write) = (rounded(read), rounded(write));
            format!("unavailable: reads {read} of the time, writes {write}")
        });
    }
    if !outcome.dominated_by.is_empty() {
        lines.push(format!(
            "dominated by {}: nowhere better, somewhere worse",
            outcome.dominated_by.join(", ")
        ));
    }
    lines
}

/// How likely a read sees a write, if the quorums do not make it certain.
fn seen(outcome: &Outcome) -> String {
    let Some(timing) = &outcome.timing else {
        return String::new();
    };
    let is_sure = timing.consistent_within_versions.is_empty();
    let at = timing.consistent_at.iter();
    let at = at.filter_map(|(t, share)| Some((t.parse::<f64>().ok()?, *share)));
    let first = at.min_by(|one, other| one.0.total_cmp(&other.0));
    let Some((t_ms, share)) = first.filter(|_| !is_sure) else {
        return String::new();
    };
    let share = share_of(share, false);
    let when =
        if t_ms == 0.0 { "at once".to_owned() } else { format!("after {} ms", rounded(t_ms)) };
    let late = timing.t_visibility_999_ms.filter(|ms| *ms > t_ms);
    let late = late.map(|ms| format!(", 99.9 % after {} ms", rounded(ms)));
    format!("; {share} % see a write {when}{}", late.unwrap_or_default())
}

/// Formats a percentage, without rounding an uncertain share up to 100.
pub(super) fn share_of(share: f64, is_sure: bool) -> String {
    let text = rounded(100.0 * share);
    if text == "100" && !(is_sure && share == 1.0) { "above 99.99".to_owned() } else { text }
}

/// Which failures both operations survive, or each of them.
fn answered(outcome: &Outcome) -> Vec<String> {
    let (failure, facts) = (&outcome.failure, &outcome.facts);
    if let Some(nodes) = facts.resilience_within_zone {
        let after = count(nodes, "failure");
        return vec![format!("answers reads and writes in each zone after {after} there")];
    }
    let reads = failure.read_resilience.map(|nodes| {
        let zones = failure.read_zone_resilience;
        let fatal = fatal_zones(&facts.zone_cuts, |cut| cut.reads);
        let after = survived(nodes, zones, facts.read_resilience_beside_zone, &fatal);
        format!("{after}{}", needs(&facts.reads_need))
    });
    let writes = failure.write_resilience.map(|nodes| {
        let zones = failure.write_zone_resilience;
        let fatal = fatal_zones(&facts.zone_cuts, |cut| cut.writes);
        let after = survived(nodes, zones, facts.write_resilience_beside_zone, &fatal);
        format!("{after}{}", needs(&facts.writes_need))
    });
    let mut lines = match (reads, writes) {
        (Some(reads), Some(writes)) if reads == writes => {
            vec![format!("answers reads and writes after {reads}")]
        }
        (reads, writes) => {
            let each = [("reads", reads), ("writes", writes)].into_iter();
            each.filter_map(|(what, after)| Some(format!("answers {what} after {}", after?)))
                .collect()
        }
    };
    let elected = facts.election_resilience;
    if let Some(elected) = elected.filter(|elected| Some(*elected) > failure.read_resilience) {
        let after = count(elected, "failure");
        lines.push(format!("still elects a leader after {after}"));
    }
    let alive = facts.write_resilience_of_leader;
    if let Some(alive) = alive.filter(|alive| Some(*alive) > failure.write_resilience) {
        lines.push(format!(
            "while its leader lives, stores writes after {}",
            count(alive, "failure")
        ));
    }
    lines
}

/// How likely failures stop ranges, if there are more servers than replicas.
fn lost_ranges(lost: &LostRanges) -> Vec<String> {
    let (servers, down) = (lost.servers, lost.down);
    if lost.share == 0.0 {
        return vec![format!("{down} of {servers} servers down: every range has its quorum")];
    }
    let percent = |share: f64| share_of(share, lost.share == 1.0);
    let share = percent(lost.share);
    let mut lines =
        vec![format!("{down} of {servers} servers down: {share} % of the ranges have no quorum")];
    let grouped = lost.some_in_groups.map(percent);
    if let Some((ranges, some)) = lost.ranges.zip(lost.some) {
        let some = percent(some);
        let grouped = grouped.map(|grouped| format!("; in fixed groups {grouped} %"));
        let grouped = grouped.unwrap_or_default();
        lines.push(format!("some of {ranges} ranges has none: {some} % likely{grouped}"));
    } else if let Some(grouped) = grouped {
        lines.push(format!("in fixed groups of servers, some group has none: {grouped} % likely"));
    }
    lines
}

/// Names the nodes that an operation cannot do without, if they are few.
fn needs(nodes: &[String]) -> String {
    match nodes {
        [] => String::new(),
        [one] => format!(": they need {one}"),
        [others @ .., last] if others.len() < NEEDED_MAX => {
            format!(": they need {} and {last}", others.join(", "))
        }
        _ => String::new(),
    }
}

/// The zones whose loss stops an operation, by name unless they are all, or unknown.
fn fatal_zones(cuts: &[ZoneCut], answered: impl Fn(&ZoneCut) -> Answered) -> String {
    let lost = |zone: &str, goes_on: bool| (!goes_on).then(|| zone.to_owned());
    let (all, fatal): (usize, Vec<String>) = match cuts {
        // Two zones: without the one, the other is left.
        [cut] => {
            let each = [
                lost(&cut.zone, answered(cut).outside),
                lost(&cut.others.join(", "), answered(cut).inside),
            ];
            (2, each.into_iter().flatten().collect())
        }
        _ => {
            let each = cuts.iter();
            let fatal = each.filter_map(|cut| lost(&cut.zone, answered(cut).outside));
            (cuts.len(), fatal.collect())
        }
    };
    if fatal.is_empty() || fatal.len() == all { "a zone".to_owned() } else { fatal.join(" or ") }
}

/// As in `2 failures, or the loss of a zone and a node`. The zones that are too much are `fatal`.
fn survived(nodes: usize, zones: Option<usize>, beside: Option<usize>, fatal: &str) -> String {
    let nodes = count(nodes, "failure");
    let more = beside.filter(|more| *more > 0);
    let more = more.map(|more| match more {
        1 => " and a node".to_owned(),
        _ => format!(" and {more} nodes"),
    });
    match zones {
        None => nodes,
        Some(0) => format!("{nodes}, not after the loss of {fatal}"),
        Some(1) => format!("{nodes}, or the loss of a zone{}", more.unwrap_or_default()),
        Some(zones) => format!("{nodes}, or the loss of {zones} zones"),
    }
}

fn count(count: usize, one: &str) -> String {
    match count {
        1 => format!("1 {one}"),
        _ => format!("{count} {one}s"),
    }
}

/// Describes which sides of each zone partition stay available. Zones with equal results share a
/// line.
fn cuts(cuts: &[ZoneCut]) -> Vec<String> {
    if let [cut] = cuts {
        let place = |answered: Answered| match (answered.inside, answered.outside) {
            (true, true) => "in both".to_owned(),
            (false, false) => "in neither".to_owned(),
            (true, false) => format!("only in {}", cut.zone),
            (false, true) => format!("only in {}", cut.others.join(", ")),
        };
        let answered = both(cut, place);
        let others = cut.others.join(", ");
        return vec![format!("no link between {} and {others}: {answered}", cut.zone)];
    }
    let mut folded: Vec<(Vec<&str>, String)> = Vec::new();
    for cut in cuts {
        let place = |answered: Answered| {
            let place = match (answered.inside, answered.outside) {
                (true, true) => "everywhere",
                (false, false) => "nowhere",
                (true, false) => "only there",
                (false, true) => "everywhere else",
            };
            place.to_owned()
        };
        let answered = both(cut, place);
        match folded.iter_mut().find(|(_, known)| *known == answered) {
            Some((zones, _)) => zones.push(&cut.zone),
            None => folded.push((vec![&cut.zone], answered)),
        }
    }
    let told = folded.into_iter().map(|(zones, answered)| {
        let zones = match zones.as_slice() {
            [one] => (*one).to_owned(),
            all if all.len() == cuts.len() => "any one zone".to_owned(),
            [others @ .., last] => format!("{} or {last}", others.join(", ")),
            [] => String::new(),
        };
        format!("{zones} cut off: {answered}")
    });
    told.collect()
}

fn both(cut: &ZoneCut, place: impl Fn(Answered) -> String) -> String {
    if cut.reads == cut.writes {
        format!("reads and writes {}", place(cut.reads))
    } else {
        format!("reads {}, writes {}", place(cut.reads), place(cut.writes))
    }
}

/// Operations per second where capacities are given; otherwise the share of the busiest node.
fn load(cost: &Cost, timing: Option<&Timing>, given: Given) -> Option<String> {
    let latency = (timing.is_none() && cost.latency > 0.0)
        .then(|| format!(" and takes {} ms", rounded(cost.latency)));
    let latency = latency.unwrap_or_default();
    let contacted = rounded(cost.network_load);
    let load = if given.is_capacity {
        format!("{} operations/s", rounded(cost.capacity))
    } else if given.is_workload && cost.load < 1.0 {
        let percent = rounded(100.0 * cost.load);
        format!("load: the busiest node has {percent} % of the operations")
    } else if latency.is_empty() {
        return None;
    } else {
        return Some(format!("an operation contacts {contacted} nodes{latency}"));
    };
    Some(format!("{load}; each contacts {contacted} nodes{latency}"))
}

/// The times of the clients, by their zones if those differ.
fn latency(timing: &Timing, outcome: &Outcome) -> Vec<String> {
    let is_same = |one: f64, other: f64| (one - other).abs() <= SAME * one.max(other);
    let places = timing.latency_from.as_slice();
    // The nearest copy may be stale, so it is mentioned only if it is faster.
    let stale = |zone: &str, read: &Percentiles| {
        let mut each = outcome.stale_reads_from.iter();
        let stale = each.find(|stale| stale.zone == zone);
        let p50 = stale.map(|stale| stale.latency.p50);
        let p50 = p50.filter(|p50| *p50 < read.p50 && !is_same(*p50, read.p50));
        p50.map_or_else(String::new, |p50| format!("; stale reads {} ms", rounded(p50)))
    };
    let differ = |of: fn(&(&Percentiles, &Percentiles)) -> f64| {
        let mut times = places.iter().map(|place| of(&(&place.read_latency, &place.write_latency)));
        let first = times.next().unwrap_or_default();
        times.any(|time| !is_same(first, time))
    };
    if places.len() > 1 && (differ(|(read, _)| read.p50) || differ(|(_, write)| write.p50)) {
        let each = places.iter().map(|place| {
            let [read, write] =
                [&place.read_latency, &place.write_latency].map(|of| rounded(of.p50));
            let stale = stale(&place.zone, &place.read_latency);
            format!("from {}: reads {read} ms, writes {write} ms{stale}", place.zone)
        });
        return each.collect();
    }
    let (read, write) = match places {
        [place, ..] => (&place.read_latency, &place.write_latency),
        [] => (&timing.read_latency, &timing.write_latency),
    };
    let told = |of: &Percentiles| {
        let median = rounded(of.p50);
        if is_same(of.p50, of.p99) {
            format!("{median} ms")
        } else {
            format!("{median} ms (p99 {})", rounded(of.p99))
        }
    };
    let (from, stale) = match places {
        [place] => (format!("from {}: ", place.zone), stale(&place.zone, read)),
        _ => (String::new(), String::new()),
    };
    vec![format!("{from}reads {}, writes {}{stale}", told(read), told(write))]
}
