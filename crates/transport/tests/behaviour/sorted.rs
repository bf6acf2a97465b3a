//! The sorted collections behave like those of the standard library.

use std::collections::{BTreeMap, BTreeSet};

use quickcheck::quickcheck;
use transport::internal::{SortedMap, SortedSet};

quickcheck! {
    fn map_matches_btree_map(first: Vec<(u8, u8)>, second: Vec<(u8, u8)>) -> () {
        let mut map: SortedMap<u8, u8> = first.iter().copied().collect();
        let mut model: BTreeMap<u8, u8> = first.iter().copied().collect();
        map.extend(second.iter().copied());
        model.extend(second);

        assert_eq!((map.len(), map.is_empty()), (model.len(), model.is_empty()));
        assert_eq!(map.first_key_value(), model.first_key_value());
        assert_eq!(map.last_key_value(), model.last_key_value());
        for key in 0..=u8::MAX {
            assert_eq!(map.get_mut(&key), model.get_mut(&key));
        }
        assert!(map.clone().into_iter().eq(model));

        map.clear();
        assert!(map.is_empty());
    }

    fn set_matches_btree_set(first: Vec<u8>, second: Vec<u8>) -> () {
        let mut set: SortedSet<u8> = first.iter().copied().collect();
        let mut model: BTreeSet<u8> = first.into_iter().collect();
        set.extend(second.iter().copied());
        model.extend(second);
        set.retain(|key| key % 3 > 0);
        model.retain(|key| key % 3 > 0);

        assert_eq!((set.len(), set.is_empty()), (model.len(), model.is_empty()));
        assert!(set.iter().eq(&model));

        set.clear();
        assert!(set.is_empty());
    }
}
