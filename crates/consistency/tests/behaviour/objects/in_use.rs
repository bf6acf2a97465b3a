//! Tests of queues and stacks with unknown initial contents.

use consistency::history::Completion;
use consistency::model::{
    FifoQueue, InUse, PoolCall, PoolInput, PoolOutput, PriorityQueue, Stack, UnorderedQueue,
};
use consistency::{Format, Limits, Model, Value, Verdict, check_linearizable, parse};
use quickcheck::Gen;

use crate::common::{RandomModel, below, is_linearizable, random_history};

/// A model with the given initial contents.
#[derive(Clone)]
struct Prefilled<M>(M, Vec<Value>);

impl<M: Model<Input = PoolInput, Output = PoolOutput, Key = Option<Value>>> Model for Prefilled<M> {
    type State = M::State;
    type Input = PoolInput;
    type Output = PoolOutput;
    type Key = Option<Value>;

    fn key(&self, input: &PoolInput) -> Option<Value> {
        input.key.clone()
    }

    fn initial(&self, key: &Option<Value>) -> M::State {
        self.1.iter().fold(self.0.initial(key), |state, value| {
            self.0.step(&state, &PoolInput::put(value.clone()), None).expect("always allowed")
        })
    }

    fn step(
        &self,
        state: &M::State,
        input: &PoolInput,
        output: Option<&PoolOutput>,
    ) -> Option<M::State> {
        self.0.step(state, input, output)
    }
}

fn outputs() -> Vec<PoolOutput> {
    let taken = (0..3).map(|value| PoolOutput::Taken(value.into()));
    [PoolOutput::Done, PoolOutput::Empty].into_iter().chain(taken).collect()
}

impl<M: Model<Input = PoolInput, Output = PoolOutput, Key = Option<Value>>> RandomModel
    for Prefilled<M>
{
    fn input(&self, g: &mut Gen) -> PoolInput {
        if below(g, 2) == 0 { PoolInput::put(below(g, 3) as i64) } else { PoolInput::take() }
    }

    fn correct_output(&self, state: &M::State, input: &PoolInput) -> PoolOutput {
        let mut outputs = outputs().into_iter();
        outputs
            .find(|output| self.step(state, input, Some(output)).is_some())
            .expect("some output is legal")
    }

    fn arbitrary_output(&self, g: &mut Gen, input: &PoolInput) -> PoolOutput {
        match input.call {
            PoolCall::Put(_) => PoolOutput::Done,
            PoolCall::Take => outputs()[1 + below(g, 4) as usize].clone(),
        }
    }
}

/// Every list of the values 0, 1 and 2, up to the length `longest`.
fn contents(longest: usize) -> Vec<Vec<Value>> {
    let mut all = vec![Vec::new()];
    let mut from = 0;
    for _ in 0..longest {
        let until = all.len();
        for index in from..until {
            for value in 0..3 {
                all.push([&all[index][..], &[value.into()]].concat());
            }
        }
        from = until;
    }
    all
}

/// Returns how many histories were violated, and how many hold only with non-empty initial
/// contents.
fn campaign<M>(object: M, in_use: InUse) -> (u32, u32)
where
    M: Model<Input = PoolInput, Output = PoolOutput, Key = Option<Value>> + Clone,
{
    let (mut g, mut violated, mut needs_contents) = (Gen::from_size_and_seed(64, 31), 0, 0);
    for round in 0..120 {
        let before = (0..below(&mut g, 3)).map(|_| Value::from(below(&mut g, 3) as i64)).collect();
        let length = 2 + below(&mut g, 5);
        let prefilled = Prefilled(object.clone(), before);
        let history = random_history(&prefilled, &mut g, length, 8, round % 3);
        let takes = history.iter().filter(|it| it.input.call == PoolCall::Take).count();
        if takes > 4 {
            continue;
        }

        let is_explained =
            |before: Vec<Value>| is_linearizable(&Prefilled(object.clone(), before), &history);
        let expected = contents(takes).into_iter().any(&is_explained);
        let verdict = check_linearizable(&in_use, &history, &Limits::default(), &mut || true);
        let is_violated = matches!(verdict, Verdict::Violated(_));

        // With an indeterminate take, the model may accept more histories than the definition.
        let is_certain = history.iter().all(|it| !matches!(it.completion, Completion::Info { .. }));
        assert!(!is_violated || !expected, "{in_use:?} {history:#?}");
        assert!(is_violated || expected || !is_certain, "{in_use:?} {history:#?}");
        violated += u32::from(is_violated);
        needs_contents += u32::from(expected && !is_explained(Vec::new()));
    }
    (violated, needs_contents)
}

#[test]
fn unknown_contents_match_brute_force() {
    let counts = [
        campaign(FifoQueue, InUse::Queue),
        campaign(Stack, InUse::Stack),
        campaign(PriorityQueue, InUse::PriorityQueue),
        campaign(UnorderedQueue, InUse::UnorderedQueue),
    ];
    assert!(
        counts.iter().all(|(violated, needs_contents)| *violated > 0 && *needs_contents > 10),
        "{counts:?}"
    );
}

/// If the dequeued 1 is the new one, the initial 9 comes too late. So it is an initial value, and
/// the queue cannot be empty at the end.
#[test]
fn queue_returns_initial_values_first() {
    let steps = [("enqueue", "1", "1"), ("dequeue", "nil", "1"), ("dequeue", "nil", "9")];
    let holds = |operations: &[(&str, &str, &str)]| {
        let events = operations.iter().map(|(function, call, response)| {
            let event = |kind: &str, value: &str| {
                format!("{{:process 0, :type :{kind}, :f :{function}, :value {value}}}")
            };
            event("invoke", call) + &event("ok", response)
        });
        let history = parse(events.collect::<String>().as_bytes(), Format::JepsenEdn);
        let operations = history.and_then(|it| it.operations(&InUse::Queue)).expect("a history");
        check_linearizable(&InUse::Queue, &operations, &Limits::default(), &mut || true).holds()
    };

    assert!(holds(&steps));
    assert!(!holds(&[&steps[..], &[("dequeue", "nil", "nil")]].concat()));
}
