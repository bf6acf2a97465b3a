//! Verification of the explanations of thousands of random isolation violations.

use std::ops::Range;

use super::campaign::{LISTS, campaign};
use crate::isolation::histories::Shape;
use testkit::times;

#[test]
fn random_explanations_are_valid() {
    every_shape(1_000_000..1_000_000 + times(1_500));
}

#[test]
#[ignore = "minutes: 80,000 histories"]
fn many_random_explanations_are_valid() {
    every_shape(1_000_000..1_010_000);
}

fn every_shape(seeds: Range<u64>) {
    for is_list in [true, false] {
        for (transactions, keys, processes, lag, wrong) in
            [(5, 2, 3, 2, 40), (9, 2, 4, 3, 1_000), (8, 3, 2, 4, 60), (12, 4, 5, 3, 1_000)]
        {
            let shape = Shape { is_list, transactions, keys, processes, lag, wrong, ..LISTS };
            println!("{shape:?}: {:?}", campaign(seeds.clone(), shape));
        }
    }
}
