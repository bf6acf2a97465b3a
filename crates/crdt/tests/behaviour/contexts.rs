//! Read contexts: a server cancels only what its client has read.

use crdt::{Counter, DeltaSet, Merge, MvRegister, OrMap, OrSet, ReadContext, UpdateError};

type Cart = OrMap<&'static str, Counter<char>>;

/// <https://github.com/basho/riak/issues/354>
#[test]
fn clear_observed_keeps_unread_updates() {
    let mut cart = Cart::new();
    cart.update(&'s', "milk", |quantity| quantity.add(2)).unwrap();
    cart.update(&'s', "tea", |quantity| quantity.add(1)).unwrap();
    let checkout = cart.context();
    cart.update(&'s', "milk", |quantity| quantity.add(3)).unwrap();
    cart.update(&'s', "eggs", |quantity| quantity.add(6)).unwrap();

    // A retry cancels nothing more.
    for _ in 0..2 {
        cart.clear_observed(&'s', &checkout).unwrap();
        assert_eq!(cart.to_string(), "{eggs: 6, milk: 3}");
    }
}

#[test]
fn lagging_replica_rejects_observed_removal() {
    let mut ahead = DeltaSet::new();
    let mut behind = ahead.insert(&'a', "milk").unwrap();
    ahead.insert(&'a', "eggs").unwrap();
    let read = ahead.context();
    assert_eq!(behind.remove_observed("eggs", &read), Err(UpdateError::Behind));

    let mut lenient = behind.clone();
    lenient.clear_observed(&read.restricted_to(&lenient.context())).unwrap();
    lenient.merge(&ahead);
    assert_eq!(lenient.to_string(), "{eggs}");

    behind.merge(&ahead);
    behind.remove_observed("eggs", &read).unwrap();
    assert_eq!(behind.to_string(), "{milk}");
}

#[test]
fn empty_context_cancels_nothing() {
    let mut register = MvRegister::new();
    register.set(&'s', 1).unwrap();
    register.set_observed(&'s', 2, &ReadContext::new()).unwrap();
    assert_eq!(register.to_string(), "{1, 2}");

    let mut set = OrSet::new();
    set.insert(&'s', 1).unwrap();
    assert_eq!(set.remove_observed(&1, &ReadContext::new()), Ok(false));
    assert_eq!(set.remove_observed(&1, &set.context()), Ok(true));
}

#[test]
fn merged_contexts_cancel_latest_amount() {
    let mut cart = Cart::new();
    let mut reads = [2, 3].map(|amount| {
        cart.update(&'s', "milk", |quantity| quantity.add(amount)).unwrap();
        cart.context_of("milk")
    });
    cart.update(&'s', "milk", |quantity| quantity.add(4)).unwrap();

    let [earlier, later] = &mut reads;
    assert!(later.merge(earlier) && earlier.merge(later) && !later.merge(earlier));
    cart.remove_observed(&'s', "milk", later).unwrap();
    assert_eq!(cart.to_string(), "{milk: 4}");
}

#[test]
fn skip_to_lets_values_share_context() {
    let (mut tags, mut cart) = (OrSet::new(), Cart::new());
    tags.insert(&'s', "old").unwrap();
    cart.skip_to(&'s', tags.context().last(&'s'));
    cart.update(&'s', "milk", |quantity| quantity.add(2)).unwrap();
    let mut read = tags.context();
    read.merge(&cart.context());
    assert!(read.actors().eq(&['s']) && read.size() == 2);

    tags.skip_to(&'s', read.last(&'s'));
    tags.insert(&'s', "new").unwrap();
    tags.clear_observed(&read.restricted_to(&tags.context())).unwrap();
    cart.clear_observed(&'s', &read.restricted_to(&cart.context())).unwrap();
    assert_eq!(format!("{tags} {cart}"), "{new} {}");
}
