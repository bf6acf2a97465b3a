//! Which edits of a stored type are rejected.
#![expect(dead_code, reason = "the types are only reflected on")]

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::NonZeroU64;

use serde::Deserialize;

use super::*;
use crate::simulated::SimulatedDisk;

/// Declares one build's version of an enum.
macro_rules! build {
    ($module:ident: $($variants:tt)+) => {
        mod $module {
            #[derive(serde::Deserialize, Eq, Ord, PartialEq, PartialOrd)]
            pub(super) enum Op { $($variants)+ }
        }
    };
}

build!(old: Deposit(u8), Withdraw(u8));
build!(inserted: Deposit(u8), Refund(u8), Withdraw(u8));
build!(removed: Withdraw(u8));
build!(appended: Deposit(u8), Withdraw(u8), Refund(u8));
build!(renamed: Credit(u8), Debit(u8));
build!(aliased: #[serde(alias = "Deposit", alias = "Add")] Credit(u8), Withdraw(u8));

/// The variant for which `New` is rejected on a log of `Old`.
fn moved<Old: DeserializeOwned, New: DeserializeOwned>() -> Option<String> {
    let disk = SimulatedDisk::new(512);
    store::<Old>(&disk).unwrap();
    match check::<New>(&disk).err()? {
        Error::VariantMoved { variant, .. } => Some(variant),
        other => panic!("{other}"),
    }
}

fn assert_found<Old: DeserializeOwned, New: DeserializeOwned>() {
    assert_eq!(moved::<Old, Old>(), None);
    assert_eq!(moved::<Old, New>().as_deref(), Some("Op::Withdraw"));
}

#[test]
fn inserted_and_removed_variants_are_rejected() {
    assert_found::<old::Op, inserted::Op>();
    assert_found::<old::Op, removed::Op>();
    assert_found::<aliased::Op, inserted::Op>();
}

#[test]
fn appended_and_renamed_variants_are_accepted() {
    assert_eq!(moved::<old::Op, appended::Op>(), None);
    assert_eq!(moved::<appended::Op, old::Op>(), None);
    assert_eq!(moved::<old::Op, renamed::Op>(), None);
    assert_eq!(moved::<old::Op, aliased::Op>(), None);
    assert_eq!(moved::<aliased::Op, old::Op>(), None);
}

#[test]
fn enums_of_one_name_are_kept_apart() {
    assert_eq!(moved::<(old::Op, inserted::Op), (appended::Op, inserted::Op)>(), None);
    assert_found::<(inserted::Op, old::Op), (inserted::Op, removed::Op)>();
}

/// Rejects every value, as a parser does with a placeholder.
#[derive(Deserialize)]
#[serde(try_from = "String")]
struct Strict;

impl TryFrom<String> for Strict {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Err(text)
    }
}

#[derive(Deserialize)]
struct Named<T> {
    id: Strict,
    op: T,
}

#[derive(Deserialize)]
enum Tree<T> {
    Pair(Box<Self>, Box<Self>),
    List(Vec<Self>),
    Leaf { id: Strict, op: Option<T> },
}

#[test]
fn nested_enums_are_found() {
    type Late<T> = (String, NonZeroU64, SocketAddr, Vec<Strict>, Option<Strict>, T);
    assert_found::<Late<old::Op>, Late<inserted::Op>>();
    assert_found::<Vec<Named<old::Op>>, Vec<Named<inserted::Op>>>();
    assert_found::<Tree<old::Op>, Tree<inserted::Op>>();
    assert_found::<BTreeMap<u8, old::Op>, BTreeMap<u8, inserted::Op>>();
    assert_found::<BTreeMap<old::Op, u8>, BTreeMap<inserted::Op, u8>>();
    assert_found::<Result<u8, old::Op>, Result<u8, inserted::Op>>();
}

#[test]
fn file_of_release_is_understood() {
    let disk = SimulatedDisk::new(512);
    disk.replace(NAME, include_bytes!("../../tests/data/variants-0.2.0.txt")).unwrap();
    assert_eq!(check::<Tree<appended::Op>>(&disk), Ok(()));
    assert!(check::<Tree<inserted::Op>>(&disk).is_err());
}

#[test]
fn each_enum_is_listed_once() {
    let text = describe::<Tree<old::Op>>();
    assert!(text.lines().eq(include_str!("../../tests/data/variants-0.2.0.txt").lines()), "{text}");
}
