//! Queues and stacks with unknown initial contents allow exactly what some contents explain.

use consistency::{
    Completion, FifoQueue, Format, InUse, Limits, Model, PoolCall, PoolInput, PoolOutput,
    PriorityQueue, Stack, UnorderedQueue, Value, Verdict, check_linearizable, parse,
};
use quickcheck::Gen;

use crate::common::{Toy, below, is_linearizable, random_history};

/// An object with these contents before its history.
#[derive(Clone)]
struct Begun<M>(M, Vec<Value>);

impl<M: Model<Input = PoolInput, Output = PoolOutput, Key = Option<Value>>> Model for Begun<M> {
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

impl<M: Model<Input = PoolInput, Output = PoolOutput, Key = Option<Value>>> Toy for Begun<M> {
    fn input(&self, g: &mut Gen) -> PoolInput {
        if below(g, 2) == 0 { PoolInput::put(below(g, 3) as i64) } else { PoolInput::take() }
    }

    fn answer(&self, state: &M::State, input: &PoolInput) -> PoolOutput {
        let mut outputs = outputs().into_iter();
        outputs.find(|output| self.step(state, input, Some(output)).is_some()).expect("an answer")
    }

    fn wrong(&self, g: &mut Gen, input: &PoolInput) -> PoolOutput {
        match input.call {
            PoolCall::Put(_) => PoolOutput::Done,
            PoolCall::Take => outputs()[1 + below(g, 4) as usize].clone(),
        }
    }
}

/// Every list of at most this many of three values.
fn contents(longest: usize) -> Vec<Vec<Value>> {
    let mut all = vec![Vec::new()];
    let mut from = 0;
    for _ in 0..longest {
        let until = all.len();
        for place in from..until {
            for value in 0..3 {
                all.push([&all[place][..], &[value.into()]].concat());
            }
        }
        from = until;
    }
    all
}

/// Returns how many histories were violated, and how many were explained by earlier values alone.
fn campaign<M>(object: M, in_use: InUse) -> (u32, u32)
where
    M: Model<Input = PoolInput, Output = PoolOutput, Key = Option<Value>> + Clone,
{
    let (mut g, mut violated, mut rescued) = (Gen::from_size_and_seed(64, 31), 0, 0);
    for round in 0..120 {
        let before = (0..below(&mut g, 3)).map(|_| Value::from(below(&mut g, 3) as i64)).collect();
        let length = 2 + below(&mut g, 5);
        let started = Begun(object.clone(), before);
        let history = random_history(&started, &mut g, length, 8, round % 3);
        let takes = history.iter().filter(|it| it.input.call == PoolCall::Take).count();
        if takes > 4 {
            continue;
        }
        let is_explained =
            |before: Vec<Value>| is_linearizable(&Begun(object.clone(), before), &history);
        let expected = contents(takes).into_iter().any(&is_explained);
        let verdict = check_linearizable(&in_use, &history, &Limits::default(), &mut || true);
        let is_violated = matches!(verdict, Verdict::Violated(_));
        // A take of unknown outcome may be given more freedom than an object has.
        let is_certain = history.iter().all(|it| !matches!(it.completion, Completion::Info { .. }));
        assert!(!is_violated || !expected, "{in_use:?} {history:#?}");
        assert!(is_violated || expected || !is_certain, "{in_use:?} {history:#?}");
        violated += u32::from(is_violated);
        rescued += u32::from(expected && !is_explained(Vec::new()));
    }
    (violated, rescued)
}

#[test]
fn exactly_the_histories_that_some_first_contents_explain_are_allowed() {
    let counts = [
        campaign(FifoQueue, InUse::Queue),
        campaign(Stack, InUse::Stack),
        campaign(PriorityQueue, InUse::PriorityQueue),
        campaign(UnorderedQueue, InUse::UnorderedQueue),
    ];
    assert!(counts.iter().all(|(violated, rescued)| *violated > 0 && *rescued > 10), "{counts:?}");
}

/// The 1 is the new one, and then the 9 came too late; or it is one from before, and then the queue was not empty.
#[test]
fn a_queue_gives_no_earlier_value_after_a_new_one() {
    let text = [("enqueue", "1", "1"), ("dequeue", "nil", "1"), ("dequeue", "nil", "9")];
    let judge = |operations: &[(&str, &str, &str)]| {
        let events = operations.iter().map(|(function, call, answer)| {
            let event = |kind: &str, value: &str| {
                format!("{{:process 0, :type :{kind}, :f :{function}, :value {value}}}")
            };
            event("invoke", call) + &event("ok", answer)
        });
        let history = parse(events.collect::<String>().as_bytes(), Format::JepsenEdn);
        let operations = history.and_then(|it| it.operations(&InUse::Queue)).expect("a history");
        check_linearizable(&InUse::Queue, &operations, &Limits::default(), &mut || true).holds()
    };
    assert!(judge(&text));
    assert!(!judge(&[&text[..], &[("dequeue", "nil", "nil")]].concat()));
}
