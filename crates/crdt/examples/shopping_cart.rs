//! A shopping cart that a phone and a laptop edit offline, and sync with JSON messages.
//!
//! `cargo run -p crdt --features serde --example shopping_cart`
//!
//! Also needs the crate `serde_json`.

use std::error::Error;

use crdt::{Counter, Diff, MvRegister, OrMap, TryMerge};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

/// The actor ID of a device. A real device generates a random ID whenever it starts without its
/// saved cart.
type DeviceId = u32;
type Items = OrMap<String, Counter<DeviceId>>;
type Note = MvRegister<String, DeviceId>;

crdt::record! {
    struct Contents {
        items: Items,
        note: Note,
    }
}

/// Inside a map, the record can gain fields later. A delta has the same type, but contains only one
/// change.
type Cart = OrMap<(), Contents>;

struct Device {
    id: DeviceId,
    name: &'static str,
    cart: Cart,
}

impl Device {
    fn new(id: DeviceId, name: &'static str) -> Self {
        Self { id, name, cart: Cart::default() }
    }

    fn add(&mut self, item: &str, amount: i64) -> Result<Cart> {
        Ok(self.cart.update(&self.id, (), |cart| {
            cart.field(Contents::items, |items| {
                items.update(item.to_owned(), |quantity| quantity.add(amount))
            })
        })?)
    }

    fn remove(&mut self, item: &str) -> Result<Cart> {
        let delta = self
            .cart
            .update(&self.id, (), |cart| cart.field(Contents::items, |items| items.remove(item)));
        Ok(delta?)
    }

    fn write_note(&mut self, text: &str) -> Result<Cart> {
        let delta = self.cart.update(&self.id, (), |cart| {
            cart.field(Contents::note, |note| note.set(text.to_owned()))
        });
        Ok(delta?)
    }

    /// Merges a delta that has crossed the network.
    fn receive(&mut self, delta: &Cart) -> Result {
        let message = serde_json::to_string(delta)?;
        println!("  {} receives {} bytes", self.name, message.len());
        self.cart.try_merge(&serde_json::from_str(&message)?)?;
        Ok(())
    }

    /// Requests everything that this device lacks from a peer.
    fn pull(&mut self, peer: &Self) -> Result {
        let request = serde_json::to_string(&self.cart.summary())?;
        match peer.cart.diff(&serde_json::from_str(&request)?) {
            Some(delta) => self.receive(&delta),
            None => Ok(()),
        }
    }

    fn items(&self) -> String {
        let items = self.cart.get(&()).and_then(|cart| cart.field(Contents::items));
        items.map_or("{}".to_owned(), |items| items.to_string())
    }

    fn show(&self) {
        let note = self.cart.get(&()).and_then(|cart| cart.field(Contents::note));
        let note = note.map_or("{}".to_owned(), |note| note.to_string());
        println!("  {:<6} {}, note {note}", self.name, self.items());
    }
}

fn main() -> Result {
    let mut phone = Device::new(1, "phone");
    let mut laptop = Device::new(2, "laptop");

    println!("Online, each change is sent at once:");
    laptop.receive(&phone.add("milk", 2)?)?;
    phone.receive(&laptop.add("bread", 1)?)?;
    phone.show();

    println!("Offline, the laptop removes the milk, and the phone adds one more:");
    laptop.remove("milk")?;
    laptop.write_note("leave it at the door")?;
    phone.add("milk", 1)?;
    phone.write_note("ring twice")?;
    phone.show();
    laptop.show();

    println!("After a sync, only the milk that the laptop had seen is gone. The notes conflict:");
    phone.pull(&laptop)?;
    laptop.pull(&phone)?;
    laptop.show();
    assert_eq!(phone.cart, laptop.cart);
    assert_eq!(laptop.items(), "{bread: 1, milk: 1}");

    println!("The laptop settles the note and checks out. Eggs arrive during the payment:");
    laptop.write_note("ring twice")?;
    let paid = laptop.cart.context();
    laptop.receive(&phone.add("eggs", 6)?)?;
    laptop.cart.update_observed(&laptop.id, (), &paid, |cart| {
        cart.field(Contents::items, |items| items.clear())
    })?;
    phone.pull(&laptop)?;

    // The phone has received the removal of its milk, so the removal marker can be dropped.
    phone.cart.compact(&phone.id);
    laptop.pull(&phone)?;
    laptop.show();
    assert_eq!(phone.cart, laptop.cart);
    assert_eq!(laptop.items(), "{eggs: 6}");
    Ok(())
}
