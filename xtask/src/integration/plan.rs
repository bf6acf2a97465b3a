//! The jobs of `integration`: a fixed matrix, or the endless random sequence of a soak test.

use std::hash::{DefaultHasher, Hash, Hasher};

use super::job::{DEFAULT_OPERATIONS, Job, Load};
use super::subject::Subject;
use super::{Args, FAULT_SETS};

const SOAK_CLIENTS: [u64; 8] = [1, 2, 3, 5, 5, 8, 10, 20];
const SOAK_OPERATIONS: [u64; 6] = [50, 100, 200, 200, 500, 2_000];

/// With fewer seeds, a service may apply no write or fire no timer, which is inconclusive.
const SOAK_SEEDS_MIN: u64 = 12;

/// The campaign of a service splits its seeds at the multiples of this number, and checks each
/// part.
const SERVICE_BLOCK_SEEDS: u64 = 125;

/// Every applicable combination of subject, cluster size and fault set.
pub(super) fn matrix<'a>(subjects: &'a [Subject], args: &Args) -> Vec<Job<'a>> {
    let mut jobs = Vec::new();
    for subject in subjects {
        for &nodes in &args.nodes {
            let sets = args.faults.iter().filter_map(|set| subject.applicable_faults(set, nodes));
            for faults in sets {
                let default = if faults == "all" { subject.seeds } else { subject.seeds / 10 };
                let seeds = 0..args.seeds.unwrap_or(default);
                jobs.push(Job { subject, nodes, faults, seeds, load: None });
            }
        }
    }
    jobs
}

/// A fault that the user has named, and that no job injects.
pub(super) fn untested_fault<'a>(matrix: &[Job<'_>], args: &'a Args) -> Option<&'a str> {
    if args.faults == FAULT_SETS {
        return None;
    }
    let is_tested = |fault| matrix.iter().any(|job| job.faults.split(',').any(|it| it == fault));
    args.faults.iter().flat_map(|set| set.split(',')).map(str::trim).find(|it| !is_tested(*it))
}

/// Short variations of the jobs in `matrix`, with increasing seeds. The subjects take turns, and
/// the first seed of a job determines its parameters.
pub(super) fn soak<'a>(
    matrix: &[Job<'a>],
    seed_count: Option<u64>,
    first_seed: u64,
) -> impl Iterator<Item = Job<'a>> {
    let by_subject: Vec<_> = matrix.chunk_by(|a, b| a.subject == b.subject).collect();
    by_subject.into_iter().cycle().scan(first_seed, move |next_seed, jobs| {
        let job = vary(jobs, seed_count, *next_seed);
        *next_seed = job.seeds.end;
        Some(job)
    })
}

fn vary<'a>(jobs: &[Job<'a>], seed_count: Option<u64>, seed: u64) -> Job<'a> {
    // Only `all` combines faults of different families, so it is drawn more often.
    let weight = |job: &Job<'_>| if job.faults == "all" { 10 } else { 1 };
    let weighted: Vec<_> = jobs.iter().flat_map(|job| vec![job; weight(job)]).collect();
    let job = pick(&weighted, seed, "job");

    let clients = pick(&SOAK_CLIENTS, seed, "clients");
    let operations = pick(&SOAK_OPERATIONS, seed, "operations");

    // Jobs with longer runs get fewer seeds.
    let scaled = job.subject.seeds / 5 * DEFAULT_OPERATIONS / operations.max(DEFAULT_OPERATIONS);
    let count = seed_count.unwrap_or(scaled.max(SOAK_SEEDS_MIN));

    let alignment = if job.subject.service_kind().is_some() { SERVICE_BLOCK_SEEDS } else { 1 };
    let first = seed.next_multiple_of(alignment);
    Job { seeds: first..first + count, load: Some(Load { clients, operations }), ..job.clone() }
}

/// A pseudorandom item, which is independent for each seed and parameter.
fn pick<T: Copy>(items: &[T], seed: u64, parameter: &str) -> T {
    let mut hasher = DefaultHasher::new();
    (seed, parameter).hash(&mut hasher);
    items[(hasher.finish() % items.len() as u64) as usize]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::{Args as _, Command, FromArgMatches};

    use super::*;

    fn subjects() -> [Subject; 2] {
        ["snapshot", "service-disk"].map(|name| Subject {
            name: name.to_owned(),
            seeds: 1_000,
            excluded_faults: vec!["torn".to_owned()],
        })
    }

    fn args(line: &str) -> Args {
        let command = Args::augment_args(Command::new("integration").no_binary_name(true));
        Args::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
    }

    fn described(line: &str) -> Vec<String> {
        matrix(&subjects(), &args(line)).iter().map(Job::to_string).collect()
    }

    #[test]
    fn matrix_omits_faults_that_cannot_occur() {
        let expected = [
            "snapshot, nodes 1, seeds 1000, faults all",
            "snapshot, nodes 1, seeds 100, faults none",
            "snapshot, nodes 1, seeds 100, faults crash,slow-disk,disk-failure",
            "snapshot, nodes 1, seeds 100, faults pause,clock-offset,clock-drift,clock-jump",
            "service-disk, nodes 1, seeds 1000, faults all",
        ];
        assert_eq!(described("--nodes 1"), expected);
    }

    #[test]
    fn explicit_seeds_apply_to_every_set() {
        let jobs = described("--nodes 2 --seeds 70 --faults partial,loss");
        assert_eq!(jobs, ["snapshot, nodes 2, seeds 70, faults loss"]);
    }

    #[test]
    fn named_fault_must_be_tested_somewhere() {
        for (line, expected) in [
            ("--nodes 2 --faults partial,loss", Some("partial")),
            ("--nodes 2,3 --faults partial,loss", None),
            ("--nodes 1", None),
        ] {
            let args = args(line);
            assert_eq!(untested_fault(&matrix(&subjects(), &args), &args), expected, "{line}");
        }
    }

    #[test]
    fn soak_varies_parameters_over_fresh_seeds() {
        let subjects = subjects();
        let matrix = matrix(&subjects, &args(""));
        let jobs: Vec<_> = soak(&matrix, None, 9_000).take(1_000).collect();

        assert_eq!(jobs[0].seeds.start, 9_000);
        assert!(jobs.windows(2).all(|pair| pair[0].seeds.end <= pair[1].seeds.start));
        assert!(jobs.iter().skip(1).step_by(2).all(|service| service.seeds.start % 125 == 0));
        assert!(soak(&matrix, None, 9_000).take(1_000).eq(jobs.iter().cloned()));

        let sizes: BTreeSet<_> = jobs.iter().map(|job| (&job.subject.name, job.nodes)).collect();
        assert_eq!(sizes.len(), 2 * 6);
        let loads = jobs.iter().filter_map(|job| job.load).map(|it| (it.clients, it.operations));
        assert_eq!(loads.collect::<BTreeSet<_>>().len(), 7 * 5);
    }
}
