//! The `record!` macro: structs whose fields are CRDTs.

/// Declares a *record*: a struct of CRDTs that is a CRDT itself.
///
/// Each field is a CRDT with the same actor type, and may be another record. The struct must not be
/// generic or recursive, or use `cfg` attributes. Its field types must be at least as visible as
/// the struct.
///
/// **Store and send records inside a map**, and the outermost one as an `OrMap<(), Root>`. Only
/// there can they [gain a field](crate::docs::records).
///
/// # In a map
///
/// A record can be the value of an [`OrMap`](crate::OrMap) if each of its fields
/// [can](crate::map). The macro defines a constant with the name of each field, which selects it in
/// [`Edit::field`](crate::map::Edit::field) and [`View::field`](crate::map::View::field). So a
/// record cannot have a method with the name of a field, or a field named `default`.
///
/// Removing a record cancels the observed updates in all its fields. **After a concurrent update,
/// the record survives, but contains only that update.** To let the removal win, hide records that
/// lack a mandatory field.
///
/// ```
/// use crdt::{Counter, Merge, MvRegister, OrMap};
///
/// crdt::record! {
///     struct Todo {
///         title: MvRegister<&'static str, char>,
///         minutes: Counter<char>,
///     }
/// }
/// let mut phone = OrMap::<u32, Todo>::new();
/// phone.update(&'p', 7, |todo| todo.field(Todo::title, |title| title.set("taxes")))?;
/// phone.update(&'p', 7, |todo| todo.field(Todo::minutes, |minutes| minutes.add(30)))?;
/// assert_eq!(phone.to_string(), "{7: {title: {taxes}, minutes: 30}}");
///
/// let mut laptop = phone.clone();
/// let removed = laptop.remove(&'l', &7)?;
/// phone.update(&'p', 7, |todo| todo.field(Todo::minutes, |minutes| minutes.add(5)))?;
/// phone.merge(&removed);
/// assert_eq!(phone.to_string(), "{7: {minutes: 5}}");
/// # Ok::<(), crdt::UpdateError>(())
/// ```
///
/// A map serializes the fields by position, so **never reorder or delete one**. You may rename
/// fields and append new ones, which are empty in earlier data. A program rejects data that has a
/// value in a field which it lacks, so upgrade all replicas before you write to a new field.
///
/// # Outside a map
///
/// A record implements [`Merge`](crate::Merge), [`TryMerge`](crate::TryMerge) and
/// [`Diff`](crate::Diff) field by field. Each field needs those traits and `Default`. Derive
/// `Default`, and `Clone` or serde's traits as usual. Use this form only if the fields never change.
///
/// ```
/// use crdt::{Counter, DeltaSet, Diff, Merge};
///
/// crdt::record! {
///     #[derive(Debug, Default, PartialEq)]
///     struct Post {
///         likes: Counter<u8>,
///         tags: DeltaSet<&'static str, u8>,
///     }
/// }
/// let (mut here, mut there) = (Post::default(), Post::default());
///
/// // The delta of a record has the deltas of some fields, and the others are empty.
/// let likes = here.likes.add_with_delta(&1, 5)?;
/// there.merge(&Post { likes, ..Post::default() });
///
/// here.tags.insert(&1, "news")?; // This delta is lost.
/// if let Some(delta) = here.diff(&there.summary()) {
///     there.merge(&delta);
/// }
/// assert_eq!(here, there);
/// # Ok::<(), crdt::UpdateError>(())
/// ```
///
/// The summary, `<Post as Diff>::Summary`, is made of the fields' summaries, and serializes if they
/// do. Only programs with the same list of fields can exchange it.
#[macro_export]
macro_rules! record {
    ($(
        $(#[$attribute:meta])*
        $visibility:vis struct $name:ident {
            $($(#[$field_attribute:meta])* $field_visibility:vis $field:ident: $type:ty),+ $(,)?
        }
    )+) => {$(
        $(#[$attribute])*
        $visibility struct $name {
            $($(#[$field_attribute])* $field_visibility $field: $type),+
        }

        #[allow(dead_code, non_upper_case_globals, reason = "each field has a constant")]
        impl $name {
            $crate::__record!(constants (); $($field_visibility $field: $type,)+);
        }

        impl $crate::map::Record for $name {
            type Fields = $crate::__record!(list $([$type])+);
            const FIELD_NAMES: &'static [&'static str] = &[$(::core::stringify!($field)),+];
        }

        impl $crate::Merge for $name {
            fn merge(&mut self, other: &Self) -> bool {
                $($crate::Merge::merge(&mut self.$field, &other.$field))|+
            }
        }

        impl $crate::TryMerge for $name {
            type Actor = $crate::__record!(actor $($type),+);

            fn check_merge(
                &self,
                other: &Self,
            ) -> ::core::result::Result<(), $crate::ActorReused<Self::Actor>> {
                $($crate::TryMerge::check_merge(&self.$field, &other.$field)?;)+
                ::core::result::Result::Ok(())
            }
        }

        impl $crate::Diff for $name {
            type Summary = $crate::__record!(list $([<$type as $crate::Diff>::Summary])+);

            fn summary(&self) -> Self::Summary {
                $crate::__record!(list $([$crate::Diff::summary(&self.$field)])+)
            }

            fn diff(&self, peer: &Self::Summary) -> ::core::option::Option<Self> {
                let $crate::__record!(list $([$field])+) = peer;
                $(let $field = $crate::Diff::diff(&self.$field, $field);)+

                let has_changes = $($field.is_some())||+;
                has_changes.then(|| Self { $($field: $field.unwrap_or_default()),+ })
            }
        }
    )+};
}

/// The recursive parts of [`record!`].
#[doc(hidden)]
#[macro_export]
macro_rules! __record {
    // Builds nested pairs, as a type, an expression or a pattern. Flat tuples implement the
    // standard traits only for up to twelve fields.
    (list) => { () };
    (list [$($head:tt)+] $($tail:tt)*) => { ($($head)+, $crate::__record!(list $($tail)*)) };

    (actor $first:ty $(, $rest:ty)*) => { <$first as $crate::TryMerge>::Actor };

    (constants $position:ty;) => {};
    (constants $position:ty; $visibility:vis $field:ident: $type:ty, $($rest:tt)*) => {
        /// Selects this field in the value of an `OrMap`.
        $visibility const $field: $crate::map::Field<Self, $type, $position> =
            $crate::map::Field::NEW;
        $crate::__record!(constants ($position,); $($rest)*);
    };
}
