//! The generator loop: schedules the clients of one object, then corrupts outputs.

use alloc::vec::Vec;

use super::{
    Settings,
    object::{Corruption, Object},
    rng::Rng,
};
use crate::{Completion, Moment, Operation, ProcessId};

type History<O> = Vec<Operation<<O as Object>::Input, <O as Object>::Output>>;

/// The state of a client.
enum Client<O> {
    Idle,
    /// Has invoked this operation. The flag is whether it will receive the response.
    Called(usize, bool),
    Executed(usize, O),
    /// Crashed, leaving an indeterminate operation. A new process replaces it.
    Crashed,
}

pub(super) fn generate<O: Object>(mut object: O, settings: &Settings) -> History<O> {
    let mut rng = Rng::new(settings.seed);
    let mut history: History<O> = Vec::with_capacity(settings.operations);
    let mut clients: Vec<Client<O::Output>> = Vec::new();
    clients.resize_with(settings.clients.max(1), || Client::Idle);
    let mut processes = clients.len() as u64;
    let mut process_ids: Vec<ProcessId> = (0..processes).map(ProcessId).collect();
    let (mut position, mut idle) = (0, clients.len());

    while history.len() < settings.operations || idle < clients.len() {
        let index = rng.below(clients.len());
        let (Some(client), Some(process_id)) = (clients.get_mut(index), process_ids.get_mut(index))
        else {
            break;
        };
        let mut moment = || {
            let now = Moment::at(position);
            position = position.saturating_add(1);
            now
        };

        *client = match core::mem::replace(client, Client::Idle) {
            Client::Idle if history.len() == settings.operations => Client::Idle,
            Client::Idle => {
                let input = object.next_input(&mut rng, settings);
                history.push(Operation {
                    process: *process_id,
                    call: moment(),
                    input,
                    completion: Completion::Info { at: None },
                });
                idle = idle.saturating_sub(1);

                let is_unknown = rng.per_mille(settings.unknown_per_mille);
                let operation = history.len().saturating_sub(1);
                match (is_unknown, rng.below(2)) {
                    (true, 0) => Client::Crashed,
                    _ => Client::Called(operation, !is_unknown),
                }
            }
            Client::Called(operation, gets_response) => match history.get(operation) {
                Some(called) => {
                    let output = object.execute_for_client(index, &mut rng, &called.input);
                    match gets_response {
                        true => Client::Executed(operation, output),
                        false => Client::Crashed,
                    }
                }
                None => Client::Idle,
            },
            Client::Executed(operation, output) => {
                if let Some(called) = history.get_mut(operation) {
                    called.completion = Completion::Ok { at: moment(), output };
                }
                idle = idle.saturating_add(1);
                Client::Idle
            }
            Client::Crashed => {
                *process_id = ProcessId(processes);
                processes = processes.saturating_add(1);
                idle = idle.saturating_add(1);
                Client::Idle
            }
        };
    }

    for _ in 0..settings.faults {
        corrupt(&object, &mut history, settings.faults_from, &mut rng);
    }
    history
}

/// Replaces one output at or after `from` by a wrong one. Some outputs have no wrong alternative.
fn corrupt<O: Object>(object: &O, history: &mut History<O>, from: usize, rng: &mut Rng) {
    let eligible = history.len().saturating_sub(from);
    let start = from.saturating_add(rng.below(eligible));
    let is_ok = |it: &Operation<O::Input, O::Output>| it.completion.output().is_some();

    let mut indices = (start..history.len()).chain(from..start);
    while let Some(index) = indices.next() {
        let Some(operation) = history.get(index) else {
            return;
        };
        let Some(output) = operation.completion.output() else {
            continue;
        };

        let other = indices.clone().find(|it| history.get(*it).is_some_and(is_ok));
        let other_output = other.and_then(|it| history.get(it)?.completion.output());
        match object.corrupt(rng, &operation.input, output, other_output) {
            None => {}
            Some(Corruption::Replace(wrong)) => return set_output(history, index, wrong),
            Some(Corruption::Swap) => {
                let outputs = (output.clone(), other_output.cloned());
                if let ((mine, Some(theirs)), Some(other)) = (outputs, other) {
                    set_output(history, index, theirs);
                    set_output(history, other, mine);
                }
                return;
            }
        }
    }
}

fn set_output<I, O>(history: &mut [Operation<I, O>], index: usize, wrong: O) {
    if let Some(operation) = history.get_mut(index)
        && let Completion::Ok { output, .. } = &mut operation.completion
    {
        *output = wrong;
    }
}
