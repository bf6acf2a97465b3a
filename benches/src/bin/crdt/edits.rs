//! The time of one edit: a replica overwrites a random key of a map, or inserts an element of a set
//! again, and encodes the change. Another replica decodes and merges it. `crdt` sends a delta, and
//! `crdts` an operation.

use benches::clocks::Random;
use benches::{Contender, Effort, Error, Report, Row, time};
use bincode::config::standard;
use crdt::{Actor, DeltaSet, Merge, MvRegister, OrMap};
use crdts::{CmRDT, MVReg, Map, Orswot};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::NO_OVERFLOW;

const SIZES: [usize; 5] = [5, 50, 500, 5_000, 50_000];
const EDITS_PER_BATCH: u64 = 500;
const DEVICES: [&str; 3] = ["phone", "laptop", "tablet"];

const MAP_HEADING: &str = "
One overwrite in a map of strings: edited, encoded, decoded and merged.";

const SET_HEADING: &str = "
One insert of a string that a set already contains, measured in the same way.";

type OurMap<A> = OrMap<String, MvRegister<String, A>>;
type PeerMap<A> = Map<String, MVReg<String, A>, A>;
type OurSet<A> = DeltaSet<String, A>;
type PeerSet<A> = Orswot<String, A>;

pub(crate) fn run(report: &Report, effort: Effort) -> Result<(), Error> {
    let ids = [1, 2, 3].map(|device| 0x10_e4b5_9c61_3fa8_u64 / device);
    let names = DEVICES.map(|name| Actor::new(name.to_owned(), ids[0]));

    report.prose(MAP_HEADING)?;
    table::<_, OurMap<_>, PeerMap<_>>(report, "edit, integer actors", &ids, effort)?;
    table::<_, OurMap<_>, PeerMap<_>>(report, "edit, named actors", &names, effort)?;

    report.prose(SET_HEADING)?;
    table::<_, OurSet<_>, PeerSet<_>>(report, "set edit, integer actors", &ids, effort)?;
    table::<_, OurSet<_>, PeerSet<_>>(report, "set edit, named actors", &names, effort)
}

fn table<A, Ours, Peer>(
    report: &Report,
    case: &str,
    actors: &[A; 3],
    effort: Effort,
) -> Result<(), Error>
where
    A: ActorId,
    Ours: Replica<A>,
    Peer: Replica<A>,
{
    let mut rows = Vec::new();
    for size in SIZES {
        let mut contenders = [
            contender::<A, Ours>("crdt", actors, size),
            contender::<A, Peer>("crdts 7.3.2, operations", actors, size),
        ];
        rows.extend(Row::compare(case, Some(size), &time(case, &mut contenders, effort)?));
    }
    report.table(case, &rows)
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
    /// Writes a value, and returns the message for the other replica. A set inserts only the key.
    fn set(&mut self, actor: &A, key: &str, value: &str) -> Vec<u8>;
    fn receive(&mut self, message: &[u8]);
    /// All values of the key, joined. A set returns the element, if it is present.
    fn value(&self, key: &str) -> String;
}

impl<A: ActorId> Replica<A> for OurMap<A> {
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

impl<A: ActorId> Replica<A> for PeerMap<A> {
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

impl<A: ActorId> Replica<A> for OurSet<A> {
    fn set(&mut self, actor: &A, key: &str, _: &str) -> Vec<u8> {
        encode(&self.insert(actor, key.to_owned()).expect(NO_OVERFLOW))
    }

    fn receive(&mut self, message: &[u8]) {
        self.merge(&decode(message));
    }

    fn value(&self, key: &str) -> String {
        if self.contains(key) { key.to_owned() } else { String::new() }
    }
}

impl<A: ActorId> Replica<A> for PeerSet<A> {
    fn set(&mut self, actor: &A, key: &str, _: &str) -> Vec<u8> {
        let operation = self.add(key.to_owned(), self.read_ctx().derive_add_ctx(actor.clone()));
        let message = encode(&operation);
        self.apply(operation);
        message
    }

    fn receive(&mut self, message: &[u8]) {
        self.apply(decode(message));
    }

    fn value(&self, key: &str) -> String {
        if self.contains(&key.to_owned()).val { key.to_owned() } else { String::new() }
    }
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    bincode::serde::encode_to_vec(value, standard()).expect("a vector takes any value")
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> T {
    bincode::serde::decode_from_slice(bytes, standard()).expect("the message is intact").0
}
