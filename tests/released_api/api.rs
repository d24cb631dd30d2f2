//! Public API of a tree: the paths that other crates can name, and the signatures behind them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::source::{CRATES, Source, Target, last};
use crate::tokens::{attributes, inside, is_word, tokens};

/// Longest chain of imports. It ends the circles of `use name::name`.
const IMPORTS_MAX: usize = 6;

/// Name in signatures for each item that the release does not export.
pub(crate) const PRIVATE: &str = "<private>";

/// Path at which an item is defined. That of a module ends with `::`.
pub(crate) type Item = String;

pub(crate) struct Api {
    source: Source,
    /// Item of each public path. The path of a module ends with `::`.
    pub(crate) paths: BTreeMap<String, Item>,
}

impl Api {
    pub(crate) fn read(root: &Path) -> Self {
        let mut api = Self { source: Source::read(root), paths: BTreeMap::new() };
        for (name, _) in CRATES {
            api.paths.extend(api.exports(&format!("{name}::"), name));
        }
        api
    }

    /// Returns one public path of each item.
    pub(crate) fn names(&self) -> BTreeMap<&Item, &str> {
        self.paths.iter().rev().map(|(path, item)| (item, &**path)).collect()
    }

    /// Returns whether the macro `requests!` of `actors` defines an item.
    pub(crate) fn is_request(&self, item: &Item) -> bool {
        self.source.requests.contains(item)
    }

    /// Returns the signatures of the items in `names`. They call each item by its name there.
    pub(crate) fn signatures(
        &self,
        names: &BTreeMap<&Item, &str>,
    ) -> BTreeMap<Item, BTreeSet<String>> {
        let mut all = BTreeMap::<_, BTreeSet<_>>::new();
        for signature in &self.source.signatures {
            let name = |path: &str| {
                let path = if path == "Self" { &signature.item } else { path };
                let item = self.item(&signature.module, path);
                let name = item.as_ref().map(|item| *names.get(item).unwrap_or(&PRIVATE));
                name.unwrap_or(last(path)).to_owned()
            };
            let item = self.item(&signature.module, &signature.item);
            if let Some(item) = item.filter(|item| names.contains_key(item)) {
                all.entry(item).or_default().insert(normalise(&signature.text, &name));
            }
        }
        all
    }

    /// Returns the public paths below a module.
    fn exports(&self, prefix: &str, module: &str) -> Vec<(String, Item)> {
        let mut all = Vec::new();
        let names = self.source.modules.get(module).into_iter().flatten();
        for name in names.filter(|name| name.is_public) {
            let path = format!("{prefix}{}", name.name);
            let items = match &name.target {
                Target::Import(import) => self.resolve(module, import, IMPORTS_MAX),
                Target::Own(item) => vec![item.clone()],
            };
            // An import from another project has no item.
            all.extend(items.is_empty().then(|| (path.clone(), Item::new())));
            for item in items {
                match item.strip_suffix("::") {
                    Some(inner) if name.name == "*" => all.extend(self.exports(prefix, inner)),
                    Some(inner) => {
                        all.extend(self.exports(&format!("{path}::"), inner));
                        all.push((format!("{path}::"), item));
                    }
                    None => all.push((path.clone(), item)),
                }
            }
        }
        all
    }

    /// Returns the type or function that a module means by a path.
    fn item(&self, module: &str, path: &str) -> Option<Item> {
        self.resolve(module, path, IMPORTS_MAX).into_iter().find(|item| !item.ends_with("::"))
    }

    /// Returns the items that a module means by a path. A module and a function can share a name.
    fn resolve(&self, module: &str, path: &str, imports: usize) -> Vec<Item> {
        let Some((parent, name)) = path.rsplit_once("::") else {
            let found = self.find(module, path, imports);
            let is_crate = found.is_empty() && self.source.modules.contains_key(path);
            return if is_crate { vec![format!("{path}::")] } else { found };
        };
        let parents = self.resolve(module, parent, imports);
        let parent = parents.iter().find_map(|parent| parent.strip_suffix("::"));
        parent.map_or_else(Vec::new, |parent| self.find(parent, name, imports))
    }

    fn find(&self, module: &str, name: &str, imports: usize) -> Vec<Item> {
        let import = |path: &str| match imports {
            0 => Vec::new(),
            _ => self.resolve(module, path, imports - 1),
        };
        let names = self.source.modules[module].iter();
        let found = names.flat_map(|it| match &it.target {
            Target::Import(path) if it.name == "*" => import(&format!("{path}::{name}")),
            _ if it.name != name => Vec::new(),
            Target::Import(path) => import(path),
            Target::Own(item) => vec![item.clone()],
        });
        match name {
            "crate" => vec![format!("{}::", module.split("::").next().unwrap())],
            "super" => vec![format!("{}::", module.rsplit_once("::").unwrap().0)],
            "self" => vec![format!("{module}::")],
            _ => found.collect(),
        }
    }
}

/// Returns a signature in one spelling: no attributes or trailing commas, and `name` for each path.
fn normalise(text: &str, name: &dyn Fn(&str) -> String) -> String {
    let all = tokens(text);
    let (mut rest, mut words) = (&all[..], Vec::<String>::new());
    while let [token, next @ ..] = attributes(rest).1 {
        let segments = next.chunks(2).take_while(|it| is_word(token) && it[0] == "::").count();
        let (tail, next) = next.split_at(2 * segments);
        let is_label = next.first() == Some(&":")
            || words.last().is_some_and(|it| ["fn", "field", "variant"].contains(&it.as_str()));
        if token.starts_with(['(', '[', '{']) {
            let (open, close) = (&token[..1], &token[token.len() - 1..]);
            words.push(format!("{open}{}{close}", normalise(&inside(token).join(" "), name)));
        } else if is_word(token) && !is_label {
            words.push(name(&format!("{token}{}", tail.concat())));
        } else if *token != "," || !matches!(next, [] | [">", ..]) {
            words.push((*token).to_owned());
        }
        rest = next;
    }
    words.join(" ")
}
