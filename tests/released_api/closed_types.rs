//! Closed types: public structs and enums that can never gain a field or a variant.
//!
//! A program may name all fields or variants of such a type, so each addition would break it.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::{Api, Item};
use crate::source::{EXHAUSTIVE, REQUIRES};

/// Returns the types and variants that are closed today, but were not in the release.
pub(crate) fn added(release: &Api, today: &Api) -> Vec<String> {
    // An item that has moved, or has a second path, is not new.
    let released = closed(release);
    let released = release
        .paths
        .iter()
        .filter_map(|(path, item)| Some((today.paths.get(path)?, released.get(item)?)));
    let released: BTreeMap<_, _> = released.collect();
    let (names, none, mut found) = (today.names(), BTreeSet::new(), Vec::new());
    for (item, limits) in closed(today) {
        let new = limits.difference(released.get(&item).copied().unwrap_or(&none));
        found.extend(new.map(|limit| format!("{} {limit}", names[&item])));
    }
    found
}

/// Returns the limits of each public item, each with its remedy.
fn closed(api: &Api) -> BTreeMap<Item, BTreeSet<String>> {
    let signatures = api.signatures(&api.names()).into_iter();
    // The encoding of a request never changes: a further field needs a new request.
    let signatures = signatures.filter(|(item, _)| !api.is_request(item));
    signatures.map(|(item, texts)| (item.clone(), limits(&item, &texts))).collect()
}

fn limits(item: &Item, texts: &BTreeSet<String>) -> BTreeSet<String> {
    let has = |start: &str| texts.iter().any(|text| text.starts_with(start));
    let is_enum = has(&format!("{REQUIRES} variant "));
    // A trait grows by methods with a default, and the enums of `actors` may grow anyway.
    if has("trait") || is_enum && item.starts_with("actors::") {
        return BTreeSet::new();
    }
    let of_type = if is_enum {
        "cannot gain a variant: add #[non_exhaustive]"
    } else {
        "cannot gain a field: add #[non_exhaustive], or make a field private"
    };
    let variants = texts.iter().filter_map(|text| text.strip_prefix("variant ")?.split_once(' '));
    let with_fields = variants.filter(|(_, fields)| fields.starts_with('{'));
    let of_variants = with_fields.map(|(name, _)| {
        format!("cannot gain a field in {name}: add #[non_exhaustive] to the variant")
    });
    of_variants.chain(texts.contains(EXHAUSTIVE).then(|| of_type.to_owned())).collect()
}
