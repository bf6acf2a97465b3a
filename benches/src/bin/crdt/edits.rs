//! The time of one edit: a replica overwrites a random key and encodes the change, and another
//! decodes and merges it. `crdt` sends a delta, and `crdts` an operation.

use benches::clocks::{Contender, Effort, Random, Row, time};
use benches::{Error, Options, print_json, print_line};
use bincode::config::standard;
use crdt::{Actor, Merge, MvRegister, OrMap};
use crdts::{CmRDT, MVReg, Map};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::NO_OVERFLOW;

const SIZES: [usize; 5] = [5, 50, 500, 5_000, 50_000];
const EDITS_PER_BATCH: u64 = 500;
const DEVICES: [&str; 3] = ["phone", "laptop", "tablet"];

const HEADING: &str = "
One overwrite in a map of strings: edited, encoded, decoded and merged.

                                  keys    crdt, ns   crdts, ns   speedup";

pub(crate) fn run(options: Options) -> Result<(), Error> {
    if !options.json {
        print_line(HEADING)?;
    }
    let ids = [1, 2, 3].map(|device| 0x10_e4b5_9c61_3fa8_u64 / device);
    rows("edit, integer actors", &ids, options)?;
    rows("edit, named actors", &DEVICES.map(|name| Actor::new(name.to_owned(), ids[0])), options)
}

fn rows<A: ActorId>(case: &str, actors: &[A; 3], options: Options) -> Result<(), Error> {
    for size in SIZES {
        let mut contenders = [
            contender::<A, OrMap<String, MvRegister<String, A>>>("crdt", actors, size),
            contender::<A, Map<String, MVReg<String, A>, A>>(
                "crdts 7.3.2, operations",
                actors,
                size,
            ),
        ];
        let timed = time(case, &mut contenders, Effort::of(options))?;
        let row = Row { bench: "crdt", ..Row::new(case, size, &timed[0], Some(&timed[1])) };

        if options.json {
            print_json(&row)?;
        } else {
            let [ours, peer, ratio] =
                [row.ns, row.peer_ns, row.ratio].map(|it| it.unwrap_or(f64::NAN));
            print_line(&format!("{case:<30}{size:>8}{ours:>12.0}{peer:>12.0}{ratio:>9.2}x"))?;
        }
    }
    Ok(())
}

fn contender<A: ActorId, R: Replica<A>>(name: &str, actors: &[A; 3], size: usize) -> Contender {
    let keys: Vec<String> =
        (0..size as u32).map(|id| format!("key-{:08x}", id.wrapping_mul(0x9e37_79b1))).collect();
    let mut replicas = [R::default(), R::default()];
    for (key, actor) in keys.iter().zip(actors.iter().cycle()) {
        let message = replicas[0].set(actor, key, "first");
        replicas[1].receive(&message);
    }

    let actor = actors[0].clone();
    let mut random = Random::new(3);
    let edited = keys.clone();
    let run = move |[sender, receiver]: &mut [R; 2]| {
        for _ in 0..EDITS_PER_BATCH {
            let key = &edited[random.below(size as u64) as usize];
            receiver.receive(&sender.set(&actor, key, "sixteen bytes ok"));
        }
    };
    let lengths = move |[_, receiver]: &[R; 2]| {
        keys.iter().map(|key| receiver.value(key).len() as u64).collect()
    };
    Contender::new(name, EDITS_PER_BATCH, replicas, run, lengths)
}

trait ActorId:
    Clone + std::fmt::Debug + std::hash::Hash + Ord + Serialize + DeserializeOwned + 'static
{
}

impl ActorId for u64 {}
impl ActorId for Actor<String> {}

trait Replica<A>: Default + 'static {
    /// Writes a value, and returns the message for the other replica.
    fn set(&mut self, actor: &A, key: &str, value: &str) -> Vec<u8>;
    fn receive(&mut self, message: &[u8]);
    /// All values of the key, joined.
    fn value(&self, key: &str) -> String;
}

impl<A: ActorId> Replica<A> for OrMap<String, MvRegister<String, A>> {
    fn set(&mut self, actor: &A, key: &str, value: &str) -> Vec<u8> {
        encode(
            &self.update(actor, key.to_owned(), |it| it.set(value.to_owned())).expect(NO_OVERFLOW),
        )
    }

    fn receive(&mut self, message: &[u8]) {
        self.merge(&decode(message));
    }

    fn value(&self, key: &str) -> String {
        self.get(key).into_iter().flat_map(|register| register.values().cloned()).collect()
    }
}

impl<A: ActorId> Replica<A> for Map<String, MVReg<String, A>, A> {
    fn set(&mut self, actor: &A, key: &str, value: &str) -> Vec<u8> {
        let context = self.read_ctx().derive_add_ctx(actor.clone());
        let operation =
            self.update(key, context, |it, context| it.write(value.to_owned(), context));
        let message = encode(&operation);
        self.apply(operation);
        message
    }

    fn receive(&mut self, message: &[u8]) {
        self.apply(decode(message));
    }

    fn value(&self, key: &str) -> String {
        self.get(&key.to_owned()).val.into_iter().flat_map(|register| register.read().val).collect()
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    bincode::serde::encode_to_vec(value, standard()).expect("a vector takes any value")
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> T {
    bincode::serde::decode_from_slice(bytes, standard()).expect("the message is intact").0
}
