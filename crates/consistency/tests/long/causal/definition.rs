//! Brute-force oracles for the causal models.

use consistency::transactions::TransactionOutcome;
use consistency::verdict::Consistency;

use super::notation::Op;

/// The operations that took effect, with their session order and reads-from relation.
#[derive(Debug)]
pub(crate) struct Facts {
    ops: Vec<Op>,
    /// Session order, as pairs of operations.
    sessions: Vec<(usize, usize)>,
    /// For each read its writer; `None` for "never written".
    sources: Vec<Option<usize>>,
    is_thin_air: bool,
}

type Relation = Vec<Vec<bool>>;

impl Facts {
    pub(crate) fn of(history: &[Op]) -> Self {
        // An indeterminate write happened if an operation that happened read its value.
        let mut happened: Vec<bool> =
            history.iter().map(|op| op.outcome == TransactionOutcome::Committed).collect();
        for _ in history {
            for (index, op) in history.iter().enumerate() {
                let mut readers = history.iter().zip(&happened).filter(|(_, happened)| **happened);
                let is_read = readers.any(|(it, _)| it.key == op.key && it.read == op.written);
                happened[index] |= op.outcome == TransactionOutcome::Indeterminate
                    && op.written.is_some()
                    && is_read;
            }
        }
        let ops = history.iter().zip(&happened).filter(|(_, happened)| **happened);
        let ops: Vec<Op> = ops.map(|(op, _)| *op).collect();

        let mut sessions = Vec::new();
        for (a, first) in ops.iter().enumerate() {
            for (b, second) in ops.iter().enumerate().skip(a + 1) {
                if first.session == second.session && first.outcome == TransactionOutcome::Committed
                {
                    sessions.push((a, b));
                }
            }
        }

        let writer = |key: char, value: i64| {
            ops.iter().position(|op| op.key == key && op.written == Some(value))
        };
        let sources: Vec<Option<usize>> =
            ops.iter().map(|op| writer(op.key, op.read.filter(|value| *value != 0)?)).collect();
        let is_thin_air = ops
            .iter()
            .zip(&sources)
            .any(|(op, source)| op.read.is_some_and(|value| value != 0) && source.is_none());
        Self { ops, sessions, sources, is_thin_air }
    }

    pub(crate) fn holds(&self, level: Consistency) -> bool {
        if self.is_thin_air {
            return false;
        }
        match level {
            Consistency::CausalMemory | Consistency::CausalConvergence | Consistency::Causal => {
                let order = self.causality();
                is_acyclic(&order) && self.explains(level, &order)
            }
            Consistency::Pram => self.is_pram(),
            Consistency::MonotonicReads => self.has_monotonic_reads(),
            _ => self.keeps_guarantee(level),
        }
    }

    /// As `holds` for the causal models, but tries every order that contains session order, not
    /// only the least.
    pub(crate) fn holds_for_some_order(&self, level: Consistency) -> bool {
        let count = self.ops.len();
        let pairs: Vec<(usize, usize)> = (0..count)
            .flat_map(|a| (0..count).map(move |b| (a, b)))
            .filter(|(a, b)| a != b)
            .collect();

        !self.is_thin_air
            && (0..1_u32 << pairs.len()).any(|choice| {
                let chosen = (0..pairs.len()).filter(|bit| choice >> bit & 1 == 1);
                let chosen = chosen.map(|bit| pairs[bit]);
                let order = closure(count, chosen.chain(self.sessions.iter().copied()));
                is_acyclic(&order) && self.explains(level, &order)
            })
    }

    fn causality(&self) -> Relation {
        let reads = self.sources.iter().enumerate();
        let reads = reads.filter_map(|(read, source)| Some(((*source)?, read)));
        closure(self.ops.len(), reads.chain(self.sessions.iter().copied()))
    }

    /// Bouajjani et al. 2017, table 1: the axioms of the three models for this causal order.
    fn explains(&self, level: Consistency, order: &Relation) -> bool {
        let all: Vec<usize> = (0..self.ops.len()).collect();
        let past = |of: usize| -> Vec<usize> {
            let before = all.iter().copied().filter(|it| order[*it][of]);
            before.chain([of]).collect()
        };

        match level {
            Consistency::CausalConvergence => {
                let sees = |arbitration: &[usize]| {
                    all.iter().all(|read| {
                        let mut seen: Vec<usize> = arbitration.to_vec();
                        seen.retain(|it| order[*it][*read]);
                        seen.push(*read);
                        self.is_legal(&seen, &[*read])
                    })
                };
                some_order(&all, order, &mut |_| true, &mut |whole| sees(whole))
            }
            Consistency::Causal => all.iter().all(|read| {
                let visible = [*read];
                some_order(
                    &past(*read),
                    order,
                    &mut |prefix| self.is_legal(prefix, &visible),
                    &mut |_| true,
                )
            }),
            _ => all.iter().all(|last| {
                let before = |it: &usize| self.sessions.contains(&(*it, *last)) || it == last;
                let visible: Vec<usize> = all.iter().copied().filter(before).collect();
                some_order(
                    &past(*last),
                    order,
                    &mut |prefix| self.is_legal(prefix, &visible),
                    &mut |_| true,
                )
            }),
        }
    }

    fn is_pram(&self) -> bool {
        let all: Vec<usize> = (0..self.ops.len()).collect();
        let order = closure(all.len(), self.sessions.iter().copied());
        // The reads of a process, up to any operation. An indeterminate one precedes no other.
        all.iter().all(|last| {
            let is_own = |it: &usize| it == last || self.sessions.contains(&(*it, *last));
            let own: Vec<usize> = all.iter().copied().filter(is_own).collect();
            let is_seen = |it: &usize| is_own(it) || self.ops[*it].written.is_some();
            let seen: Vec<usize> = all.iter().copied().filter(is_seen).collect();
            let legal = &mut |prefix: &[usize]| self.is_legal(prefix, &own);
            some_order(&seen, &order, legal, &mut |_| true)
        })
    }

    /// Whether the visible ones among these reads saw the last write before them.
    fn is_legal(&self, order: &[usize], visible: &[usize]) -> bool {
        order.iter().enumerate().all(|(index, it)| {
            let op = self.ops[*it];
            let Some(read) = op.read.filter(|_| visible.contains(it)) else {
                return true;
            };
            let before = order[..index].iter().rev();
            let mut writes = before.map(|it| self.ops[*it]).filter(|it| it.key == op.key);
            let last = writes.find_map(|it| it.written);
            last.unwrap_or(0) == read
        })
    }

    /// Whether, up to each read, its session has an order of the key's writes in which its reads
    /// never go back. Tries every order that keeps those of the writers.
    fn has_monotonic_reads(&self) -> bool {
        let all = || 0..self.ops.len();
        let program_order = closure(self.ops.len(), self.sessions.iter().copied());
        all().filter(|last| self.ops[*last].read.is_some()).all(|last| {
            let of_key = || all().filter(|it| self.ops[*it].key == self.ops[last].key);
            let writes: Vec<usize> =
                of_key().filter(|it| self.ops[*it].written.is_some()).collect();
            let is_own = |it: &usize| *it == last || self.sessions.contains(&(*it, last));
            let reads = || of_key().filter(is_own).filter(|it| self.ops[*it].read.is_some());

            some_order(&writes, &program_order, &mut |_| true, &mut |order| {
                // The initial value has no position, and sorts first.
                let position =
                    |read: usize| order.iter().position(|it| Some(*it) == self.sources[read]);
                reads().map(position).is_sorted()
            })
        })
    }

    fn keeps_guarantee(&self, level: Consistency) -> bool {
        let all = 0..self.ops.len();
        let newer = closure(self.ops.len(), self.certainly_newer(level));
        let is_session = |a: usize, b: usize| self.sessions.contains(&(a, b));
        all.clone().all(|read| {
            let Some(value) = self.ops[read].read else {
                return true;
            };

            let key = self.ops[read].key;
            let is_version =
                |it: &usize| self.ops[*it].key == key && self.ops[*it].written.is_some();
            let seen_until = |it: &usize| *it == read || is_session(*it, read);
            // The writes that the session has read up to this read.
            let known: Vec<usize> =
                all.clone().filter(seen_until).filter_map(|it| self.sources[it]).collect();
            let before_known = |it: &usize| known.iter().any(|write| is_session(*it, *write));

            let required: Vec<usize> = match level {
                Consistency::ReadYourWrites => {
                    all.clone().filter(is_version).filter(|it| is_session(*it, read)).collect()
                }
                Consistency::MonotonicWrites => {
                    all.clone().filter(is_version).filter(before_known).collect()
                }
                _ => all
                    .clone()
                    .filter(|it| before_known(it) || known.contains(it))
                    .filter_map(|it| self.sources[it])
                    .filter(is_version)
                    .collect(),
            };

            required.iter().all(|required| match self.sources[read] {
                Some(source) => !newer[source][*required],
                None => value != 0,
            })
        })
    }

    fn certainly_newer(&self, level: Consistency) -> Vec<(usize, usize)> {
        let mut pairs = Vec::new();
        for (first, second) in &self.sessions {
            let (a, b) = (self.ops[*first], self.ops[*second]);
            if a.key != b.key || b.written.is_none() {
                continue;
            }
            if a.written.is_some() {
                pairs.push((*first, *second));
            }
            if level == Consistency::WritesFollowReads {
                pairs.extend(self.sources[*first].map(|source| (source, *second)));
            }
        }

        if level == Consistency::WritesFollowReads {
            // A compare-and-set also reads before it writes.
            let swaps = self.ops.iter().enumerate().filter(|(_, op)| op.written.is_some());
            pairs.extend(swaps.filter_map(|(it, _)| Some((self.sources[it]?, it))));
        }
        pairs
    }
}

fn closure(count: usize, pairs: impl IntoIterator<Item = (usize, usize)>) -> Relation {
    let mut order = vec![vec![false; count]; count];
    for (a, b) in pairs {
        order[a][b] = true;
    }
    for via in 0..count {
        for a in 0..count {
            for b in 0..count {
                order[a][b] |= order[a][via] && order[via][b];
            }
        }
    }
    order
}

fn is_acyclic(order: &Relation) -> bool {
    (0..order.len()).all(|it| !order[it][it])
}

/// Whether some linear extension of `order` over `all` is accepted, along with each of its
/// prefixes.
fn some_order(
    all: &[usize],
    order: &Relation,
    accepts_prefix: &mut dyn FnMut(&[usize]) -> bool,
    accepts_whole: &mut dyn FnMut(&[usize]) -> bool,
) -> bool {
    extend(all, order, &mut Vec::new(), accepts_prefix, accepts_whole)
}

fn extend(
    all: &[usize],
    order: &Relation,
    prefix: &mut Vec<usize>,
    accepts_prefix: &mut dyn FnMut(&[usize]) -> bool,
    accepts_whole: &mut dyn FnMut(&[usize]) -> bool,
) -> bool {
    if prefix.len() == all.len() {
        return accepts_whole(prefix);
    }

    for next in all {
        let is_early = |it: &usize| order[*it][*next] && !prefix.contains(it);
        if prefix.contains(next) || all.iter().any(is_early) {
            continue;
        }
        prefix.push(*next);
        if accepts_prefix(prefix) && extend(all, order, prefix, accepts_prefix, accepts_whole) {
            return true;
        }
        prefix.pop();
    }
    false
}
