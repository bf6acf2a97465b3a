//! Tests of the numbers under which `identity` stores the variants of an enum.

use transport::codec::Codec;

use super::*;
use crate::Origin;

fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    Bincode.encode(value, &mut bytes, 1 << 10).unwrap();
    bytes
}

#[test]
fn formats_keep_their_numbers() {
    for stored in [
        Stored::First { own: 7, peers: Vec::new() },
        Stored::WithVersions { own: 7, peers: Vec::new(), versions: ClusterVersions::default() },
        Stored::WithEpochs(Content::default()),
        Stored::CreatedAlone(Content::default()),
    ] {
        let format = match stored {
            Stored::First { .. } => 0,
            Stored::WithVersions { .. } => 1,
            Stored::WithEpochs(_) => 2,
            Stored::CreatedAlone(_) => 3,
        };
        assert_eq!(encode(&stored)[0], format);
    }
}

#[test]
fn epoch_ids_keep_their_numbers() {
    for id in [EpochId::Unknown, EpochId::Random(7), EpochId::Merged] {
        let number = match id {
            EpochId::Unknown => 0,
            EpochId::Random(random) => random,
            EpochId::Merged => u64::MAX,
        };
        assert_eq!(encode(&id), encode(&number));
        assert_eq!(EpochId::from(number), id);
    }
}

#[test]
fn exclusions_keep_their_numbers() {
    for exclusion in [Exclusion::BeforeClients, Exclusion::ServedClients] {
        let number = match exclusion {
            Exclusion::BeforeClients => 0,
            Exclusion::ServedClients => 1,
        };
        let entry = Entry::from_peer(NodeId(2), Peer::Excluded { storage_id: None, exclusion });
        assert_eq!((entry.storage_id, entry.mark.token), (number, u64::MAX));
    }
}

#[test]
fn origins_keep_their_numbers() {
    for origin in [Origin::Unknown, Origin::Empty, Origin::Backup(1 << 32)] {
        let numbers = match origin {
            Origin::Unknown => vec![0],
            Origin::Empty => vec![1, u64::from(u32::MAX)],
            Origin::Backup(fingerprint) => vec![fingerprint],
        };
        numbers.into_iter().for_each(|number| assert_eq!(Origin::decode(number), origin));
    }
}
