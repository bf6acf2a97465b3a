//! Stored data of releases, changed records, and formats that alter what passes through them.

use std::fmt::Debug;

use crdt::map::MapValue;
use crdt::{
    Actor, Counter, DeltaSet, Diff, Document, Draft, FreshActor, GrowMap, HlcStamp, LwwRegister,
    Merge, MvRegister, OrMap, OrSet, ReadContext, Replica, Summary,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::serde::{bincode, json};

/// Lines of a name, a format and the data. The records of 0.1.7 had no numbers.
const STORED: &str =
    concat!(include_str!("../data/stored-0.1.7.txt"), include_str!("../data/stored-0.2.0.txt"));

type Id = Actor<String>;

crdt::record! {
    /// The fields were stored in the order of these numbers.
    #[derive(Debug, Default, Deserialize, PartialEq, Serialize)]
    struct Post {
        3 => tags: DeltaSet<String, Id>,
        /// A bare record in JSON has the names of its fields.
        #[serde(rename = "secret")]
        1 => retired MvRegister<String, Id>,
        0 => likes: Counter<Id>,
        2 => title: LwwRegister<String, Id>,
    }

    struct Blog {
        0 => posts: OrMap<u8, Post>,
        2 => retired: Counter<Id>,
        1 => visits: Counter<Id>,
    }
}

fn cbor(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    ciborium::into_writer(value, &mut bytes).unwrap();
    bytes
}

/// Decodes a fixture from all three formats, which must agree. The binary ones must not have changed.
fn stored<T: Debug + DeserializeOwned + PartialEq + Serialize>(name: &str) -> T {
    let text = |format| {
        let prefix = format!("{name} {format} ");
        STORED.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap()
    };
    let bytes = |format| -> Vec<u8> {
        let hex = text(format);
        (0..hex.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
            .collect()
    };

    let value: T = serde_json::from_str(text("json")).unwrap();
    let decoded = bincode::serde::decode_from_slice(&bytes("bincode"), bincode::config::standard());
    assert_eq!(decoded.map(|(decoded, _): (T, _)| decoded).unwrap(), value);
    assert_eq!(ciborium::from_reader::<T, _>(&bytes("cbor")[..]).unwrap(), value);
    assert_eq!(bincode(&value), bytes("bincode"));
    assert_eq!(cbor(&value), bytes("cbor"));
    value
}

#[test]
fn stored_root_map_loads_as_a_document() {
    let mut blog = Replica::<Blog>::load("phone", stored("root-state"));
    assert_eq!(blog.to_string(), "{posts: {7: {likes: 3, title: draft, tags: {news}}}, visits: 9}");
    assert_eq!(blog.summary(), stored::<Summary<Id>>("root-summary"));
    assert_eq!(blog.context(), stored::<ReadContext<Id>>("root-context"));
    assert_eq!(json(&blog), json(&stored::<OrMap<(), Blog>>("root-state")));

    blog.merge(&stored("root-delta"));
    blog.edit(|blog| blog.field(Blog::retired).add(1)).unwrap();
    let expected = "{posts: {7: {likes: 3, title: final, tags: {news}}}, visits: 9, retired: 1}";
    assert_eq!(blog.to_string(), expected);

    // The removal of a record also removes the data of its retired field.
    assert!(json(&blog).contains("hush"));
    blog.edit(|blog| blog.field(Blog::posts).remove(7)).unwrap();
    assert!(!json(&blog).contains("hush"));
}

/// Its JSON has the timestamp as text.
#[test]
fn stored_replica_loads() {
    let blog = Replica::<Blog>::load("phone", stored("replica"));
    assert_eq!(blog.to_string(), "{posts: {7: {title: draft}}, visits: 9}");
}

#[test]
fn stored_bare_record_loads() {
    let post: Post = stored("bare-record");
    let fields = format!("{} {} {} {}", post.likes, post._1, post.title, post.tags);
    assert_eq!(fields, "3 {hush} final {news}");
    assert_eq!(post.summary(), stored("bare-summary"));
}

#[test]
fn stored_btree_map_loads_as_a_grow_map() {
    let pages: GrowMap<String, (Counter<Id>, OrSet<u8, Id>)> = stored("btree-map");
    assert!(pages.len() == 2 && pages["home"].0.value() == 10 && pages["news"].1.contains(&4));
    assert_eq!(pages.summary(), stored("btree-summary"));
}

#[test]
fn inserted_field_takes_no_data() {
    crdt::record! {
        struct Before {
            0 => likes: Counter<u64>,
            1 => views: Counter<u64>,
        }

        struct After {
            0 => likes: Counter<u64>,
            2 => dislikes: Counter<u64>,
            1 => views: Counter<u64>,
        }
    }
    let mut post = Replica::<Before>::new("phone");
    post.edit(|post| post.field(Before::likes).add(3)).unwrap();
    post.edit(|post| post.field(Before::views).add(900)).unwrap();

    let loaded: Document<After> = serde_json::from_str(&json(&post)).unwrap();
    assert_eq!(loaded.to_string(), "{likes: 3, views: 900}");
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
#[serde(tag = "type")]
enum Tagged<T> {
    Sync { value: T },
}

#[derive(Debug, Deserialize, PartialEq, Serialize)]
#[serde(untagged)]
enum Untagged<T> {
    Sync(T),
}

/// Checks a value in the messages that serde decodes through a buffer.
fn assert_survives_buffering<T: Debug + DeserializeOwned + PartialEq + Serialize>(value: T) {
    let tagged = Tagged::Sync { value };
    assert_eq!(ciborium::from_reader::<Tagged<T>, _>(&cbor(&tagged)[..]).unwrap(), tagged);
    assert_eq!(serde_json::from_str::<Tagged<T>>(&json(&tagged)).unwrap(), tagged);

    let Tagged::Sync { value } = tagged;
    let untagged = Untagged::Sync(value);
    assert_eq!(ciborium::from_reader::<Untagged<T>, _>(&cbor(&untagged)[..]).unwrap(), untagged);
}

#[test]
fn tagged_cbor_decodes() {
    let post: Post = stored("bare-record");
    assert_survives_buffering(post.tags.clone());
    assert_survives_buffering(post.title.summary());
    assert_survives_buffering(post.summary());
    assert_survives_buffering(post);
    assert_survives_buffering(stored::<Document<Blog>>("root-state"));
    assert_survives_buffering(stored::<OrMap<(), Blog>>("root-state"));

    type Units = (OrSet<(), u64>, MvRegister<(), u64>, OrMap<u8, OrMap<(), Counter<u64>>>);
    let delta = Replica::<Units>::new("phone").edit(|units| {
        let (set, register, map) = units.parts();
        set.insert(());
        register.set(());
        map.at(1).at(()).add(1);
    });
    assert_survives_buffering(delta.unwrap());
}

/// `JSON.stringify(JSON.parse(text))`, which rounds each number to an `f64`.
fn through_javascript<T: DeserializeOwned + Serialize>(state: &T) -> T {
    fn round(value: &mut Value) {
        match value {
            Value::Number(number) => {
                *number = number.as_f64().unwrap().to_string().parse().unwrap()
            }
            Value::Array(items) => items.iter_mut().for_each(round),
            Value::Object(fields) => fields.values_mut().for_each(round),
            _ => {}
        }
    }
    let mut value = serde_json::to_value(state).unwrap();
    round(&mut value);
    serde_json::from_value(value).unwrap()
}

#[test]
fn javascript_keeps_timestamps_and_actors() {
    const NOW_MS: u64 = 1_800_000_000_000;
    let mut phone = Replica::<LwwRegister<String, u64>>::new("phone");
    let mut laptop = LwwRegister::new();
    for text in ["draft", "final"] {
        laptop.merge(&through_javascript(&phone.edit(|it| it.set(text.into(), NOW_MS)).unwrap()));
    }
    assert_eq!(laptop, *phone.state());
    assert_eq!(through_javascript(&phone.summary()), phone.summary());

    let mut post = Replica::<Post>::new("phone");
    let stamp = HlcStamp::new(NOW_MS, 1).unwrap();
    post.edit(|post| post.field(Post::title).set_at("final".into(), stamp)).unwrap();
    assert_eq!(through_javascript(post.state()), *post.state());
}

/// The guide "Actors" quotes these sizes.
#[test]
fn thousand_starts_have_the_documented_cost() {
    type Name = &'static str;

    /// Kilobytes of the state in JSON and in bincode, and of the summary in JSON.
    fn sizes<V>(write: impl Fn(&mut Draft<V>)) -> [usize; 3]
    where
        V: MapValue<Actor: FreshActor<Name> + Serialize, Store: Serialize>,
    {
        let mut state = OrMap::<u8, V>::new();
        for start in 0..1_000 {
            let mut replica = Replica::with_generator("phone", state, || (1 << 52) + start);
            replica.edit(|map| write(map.at(0))).unwrap();
            state = replica.into_state();
        }
        let bytes = [json(&state).len(), bincode(&state).len(), json(&state.summary()).len()];
        bytes.map(|bytes| (bytes + 500) / 1_000)
    }

    let measured = [
        sizes::<MvRegister<u8, Id>>(|register| register.set(1)),
        sizes::<Counter<Id>>(|counter| counter.add(1)),
        sizes::<MvRegister<u8, u64>>(|register| register.set(1)),
        sizes::<Counter<u64>>(|counter| counter.add(1)),
    ];
    assert_eq!(measured, [[56, 18, 112], [138, 37, 56], [27, 12, 54], [80, 25, 27]]);
}
