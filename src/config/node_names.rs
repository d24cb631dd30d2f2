//! Node names in error messages.

const PLACES: [&str; 10] =
    ["first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth"];

/// Returns `node "b"` for the node at an index, from 0; `the second [[node]]` if its name is
/// missing or not unique.
pub(super) fn node(names: &[Option<impl AsRef<str>>], at: usize) -> String {
    let name_of = |at: usize| names.get(at).and_then(Option::as_ref).map(AsRef::as_ref);
    let name = name_of(at).unwrap_or_default();
    let bearers = (0..names.len()).filter(|other| name_of(*other) == Some(name));
    if !name.is_empty() && bearers.count() == 1 {
        return format!("node {name:?}");
    }
    match PLACES.get(at) {
        Some(place) => format!("the {place} [[node]]"),
        None => format!("[[node]] number {}", at + 1),
    }
}
