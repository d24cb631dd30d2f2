//! Source of the library crates: the names of each module, and the signatures of each item.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use crate::tokens::{attributes, inside, is_word, split, tokens};

/// Names of the library crates, with their folders.
pub(crate) const CRATES: &[(&str, &str)] = &[
    ("rookery_client", "client/src"),
    ("rookery_client_core", "client/core/src"),
    ("rookery_client_encryption", "client/encryption/src"),
    ("rookery_e2ee", "e2ee/src"),
    ("actors", "actors/src"),
    ("rookery", "src"),
];

/// Signature of a type whose fields, variants or required methods a program must name completely.
pub(crate) const EXHAUSTIVE: &str = "exhaustive";
/// Start of the signature that names one of them.
pub(crate) const REQUIRES: &str = "requires";

/// Name in a module, or `*`.
pub(crate) struct Name {
    pub(crate) name: String,
    pub(crate) is_public: bool,
    pub(crate) target: Target,
}

pub(crate) enum Target {
    /// Whole path of an item that the module defines. That of a module ends with `::`.
    Own(String),
    /// Imported path, as the module writes it.
    Import(String),
}

/// Declaration of an item, or of one of its fields, variants, methods or traits.
pub(crate) struct Signature {
    pub(crate) module: String,
    /// Path of the item, as the module writes it.
    pub(crate) item: String,
    pub(crate) text: String,
}

#[derive(Default)]
pub(crate) struct Source {
    pub(crate) modules: BTreeMap<String, Vec<Name>>,
    pub(crate) signatures: Vec<Signature>,
    /// Paths of the structs that the macro `requests!` defines.
    pub(crate) requests: BTreeSet<String>,
}

impl Source {
    pub(crate) fn read(root: &Path) -> Self {
        let mut source = Self::default();
        for (name, folder) in CRATES {
            if let Ok(text) = fs::read_to_string(root.join(folder).join("lib.rs")) {
                source.module(name, &root.join(folder), &tokens(&text));
            }
        }
        source
    }

    fn module(&mut self, module: &str, folder: &Path, content: &[&str]) {
        self.modules.entry(module.to_owned()).or_default();
        for item in items(content) {
            match item.tokens {
                ["mod", name, body] => {
                    let folder = folder.join(name);
                    let file = |path| fs::read_to_string(path).ok();
                    let text = file(folder.with_extension("rs")).or(file(folder.join("mod.rs")));
                    let content = text.as_deref().map_or_else(|| inside(body), tokens);
                    self.name(
                        module,
                        name,
                        item.is_public,
                        Target::Own(format!("{module}::{name}::")),
                    );
                    self.module(&format!("{module}::{name}"), &folder, &content);
                }
                ["use", tree @ .., ";"] => self.import(module, item.is_public, "", tree),
                ["type", name, "=", path @ .., ";"] if is_path(path) => {
                    self.name(module, name, item.is_public, Target::Import(path.concat()));
                }
                [name, "!", body, ..] if *name != "macro_rules" => {
                    self.module(module, folder, &tokens(&expand(name, &inside(body))));
                }
                ["impl", head @ .., body] => self.implementation(module, head, &inside(body)),
                _ => self.definition(module, &item),
            }
        }
    }

    fn name(&mut self, module: &str, name: &str, is_public: bool, target: Target) {
        let names = self.modules.get_mut(module).unwrap();
        names.push(Name { name: name.to_owned(), is_public, target });
    }

    fn add(&mut self, module: &str, item: &str, texts: Vec<String>) {
        let signature = |text| Signature { module: module.to_owned(), item: item.to_owned(), text };
        self.signatures.extend(texts.into_iter().map(signature));
    }

    fn import(&mut self, module: &str, is_public: bool, prefix: &str, tree: &[&str]) {
        let (path, name) = match tree {
            [path @ .., list] if list.starts_with('{') => {
                for branch in split(&inside(list), ",") {
                    self.import(module, is_public, &format!("{prefix}{}", path.concat()), branch);
                }
                return;
            }
            [path @ .., "as", name] => (path, Some(*name)),
            [path @ .., "*"] => (path, Some("*")),
            path => (path, None),
        };
        let path = format!("{prefix}{}", path.concat());
        let path = path.trim_end_matches("::self").trim_end_matches("::");
        self.name(module, name.unwrap_or(last(path)), is_public, Target::Import(path.to_owned()));
    }

    fn definition(&mut self, module: &str, item: &Item<'_>) {
        let (name, mut texts) = match item.tokens {
            ["struct", name, rest @ ..] => (name, fields(rest)),
            ["enum", name, .., body] => (name, variants(&inside(body))),
            ["trait", name, bounds @ .., body] => (name, trait_items(bounds, &inside(body))),
            ["async", "fn", name, ..] | ["fn" | "const" | "static" | "type", name, ..] => {
                // A `pub use` can give the item another name.
                (name, vec![declaration(item.tokens).replacen(&format!(" {name} "), " _ ", 1)])
            }
            _ => return,
        };
        for attribute in &item.attributes {
            let derived = attribute.strip_prefix("derive(").and_then(|it| it.strip_suffix(')'));
            let derived = derived.into_iter().flat_map(|list| list.split_terminator(','));
            texts.extend(derived.map(|name| format!("impl {}", last(name))));
        }
        if item.attributes.iter().any(|attribute| attribute == "non_exhaustive") {
            texts.retain(|text| text != EXHAUSTIVE);
        }
        if item.attributes.iter().any(|attribute| attribute == "request") {
            self.requests.insert(format!("{module}::{name}"));
        }
        self.name(module, name, item.is_public, Target::Own(format!("{module}::{name}")));
        self.add(module, name, texts);
    }

    fn implementation(&mut self, module: &str, head: &[&str], body: &[&str]) {
        let mut depth = 0;
        let is_generics = |token: &&&str| {
            let was_inside = depth > 0;
            depth += i32::from(**token == "<") - i32::from(**token == ">");
            was_inside || depth > 0
        };
        let head = &head[head.iter().take_while(is_generics).count()..];
        let (target, texts) = match split(head, "for")[..] {
            [name, target] => (target, vec![format!("impl {}", name.join(" "))]),
            _ => (head, methods(body)),
        };
        let path = target.split(|token| ["<", "where"].contains(token)).next().unwrap();
        self.add(module, &path.concat(), texts);
    }
}

/// Item without its attributes and visibility.
struct Item<'a> {
    attributes: Vec<String>,
    is_public: bool,
    tokens: &'a [&'a str],
}

/// Splits the content of a module, `impl` or trait into its items. Leaves out those for tests.
fn items<'a>(mut content: &'a [&'a str]) -> Vec<Item<'a>> {
    let mut all = Vec::new();
    while let (attributes, rest @ [_, ..]) = attributes(content) {
        let (is_public, rest) = visibility(rest);
        let rest = if let ["const", "fn", ..] = rest { &rest[1..] } else { rest };
        let has_body = !["use", "const", "static", "type"].contains(&rest[0]);
        let end = rest.iter().position(|it| *it == ";" || has_body && it.starts_with('{'));
        let (tokens, next) = rest.split_at(end.map_or(rest.len(), |end| end + 1));
        if !attributes.iter().any(|attribute| attribute == "cfg(test)") {
            all.push(Item { attributes, is_public, tokens });
        }
        content = next;
    }
    all
}

fn visibility<'a, 'b>(tokens: &'a [&'b str]) -> (bool, &'a [&'b str]) {
    let is_scope =
        |token: &str| ["(crate)", "(super)"].contains(&token) || token.starts_with("(in ");
    match tokens {
        ["pub", scope, rest @ ..] if is_scope(scope) => (false, rest),
        ["pub", rest @ ..] => (true, rest),
        rest => (false, rest),
    }
}

fn methods(body: &[&str]) -> Vec<String> {
    let texts = items(body).into_iter().flat_map(|item| match item.tokens {
        ["forward", "!", list] => {
            items(&inside(list)).iter().map(|method| declaration(method.tokens)).collect()
        }
        tokens if item.is_public => vec![declaration(tokens)],
        _ => Vec::new(),
    });
    texts.collect()
}

/// Returns a function, constant or type without its body, its value and the names of parameters.
fn declaration(tokens: &[&str]) -> String {
    let tokens = &tokens[..tokens.len() - 1];
    if ["const", "static"].contains(&tokens[0]) {
        return split(tokens, "=")[0].join(" ");
    }
    let mut texts: Vec<String> = tokens.iter().map(ToString::to_string).collect();
    if let Some(list) = texts.iter_mut().find(|it| tokens[0] != "type" && it.starts_with('(')) {
        let parameters = inside(list);
        let types = split(&parameters, ",").into_iter().map(|parameter| match parameter {
            ["mut", "self"] | ["self"] => "Self".to_owned(),
            [reference @ .., "self"] => format!("{} Self", reference.join(" ")),
            _ => split(parameter, ":").last().unwrap().join(" "),
        });
        *list = format!("({})", types.collect::<Vec<_>>().join(", "));
    }
    texts.join(" ")
}

fn fields(definition: &[&str]) -> Vec<String> {
    let body = definition.iter().find(|token| token.starts_with(['{', '(']));
    let body = body.map_or_else(Vec::new, |body| inside(body));
    let mut texts = vec![EXHAUSTIVE.to_owned()];
    for (position, field) in split(&body, ",").into_iter().enumerate() {
        let (name, kind) = match visibility(attributes(field).1) {
            (true, [name, ":", kind @ ..]) => ((*name).to_owned(), kind),
            (true, kind) => (position.to_string(), kind),
            (false, _) => {
                texts.retain(|text| text != EXHAUSTIVE);
                continue;
            }
        };
        texts.push(format!("{REQUIRES} field {name}"));
        texts.push(format!("field {name}: {}", kind.join(" ")));
    }
    texts
}

fn variants(body: &[&str]) -> Vec<String> {
    let mut texts = vec![EXHAUSTIVE.to_owned()];
    for (attributes, variant) in split(body, ",").into_iter().map(attributes) {
        let variant = split(variant, "=")[0];
        texts.push(format!("{REQUIRES} variant {}", variant[0]));
        let is_open = attributes.iter().any(|attribute| attribute == "non_exhaustive");
        match variant {
            [name, fields] if is_open && fields.starts_with('{') => {
                texts.extend(open_variant(name, &inside(fields)));
            }
            _ => texts.push(format!("variant {}", variant.join(" "))),
        }
    }
    texts
}

/// Returns a signature for each field of a variant, so that a further field changes none of them.
fn open_variant(name: &str, fields: &[&str]) -> Vec<String> {
    let variant = format!("non_exhaustive variant {name}");
    let fields = split(fields, ",").into_iter();
    let mut texts: Vec<_> = fields.map(|it| format!("{variant} field {}", it.join(" "))).collect();
    texts.push(variant);
    texts
}

fn trait_items(bounds: &[&str], body: &[&str]) -> Vec<String> {
    let mut texts = vec![EXHAUSTIVE.to_owned(), format!("trait {}", bounds.join(" "))];
    for item in items(body) {
        let text = declaration(item.tokens);
        texts.extend(item.tokens.ends_with(&[";"]).then(|| format!("{REQUIRES} {text}")));
        texts.push(text);
    }
    texts
}

/// Returns the public types that a macro of `actors` defines, without their methods and traits.
fn expand(name: &str, arguments: &[&str]) -> String {
    let rows = arguments.split(|token| *token == ";").map(|row| attributes(row).1);
    let rows: Vec<_> = rows.filter(|row| !row.is_empty()).collect();
    let enumeration = |name: &str, end: &str| {
        let variants: Vec<_> = rows.iter().map(|row| split(row, end)[0].join(" ")).collect();
        format!("pub enum {name} {{ {} }}", variants.join(", "))
    };
    let request = |row: &&[&str]| {
        let fields = inside(row[1]);
        let fields =
            split(&fields, ",").into_iter().map(|field| format!("pub {}", field.join(" ")));
        let fields = fields.collect::<Vec<_>>().join(", ");
        format!("#[request] pub struct {} {{ {fields} }}", row[0])
    };
    let export = |tokens: &[&str]| match tokens {
        ["=>", home, "::", request] => format!("pub use super::wire::homes::{home}::{request};"),
        _ => String::new(),
    };
    match name {
        "name" | "number" | "ulid_id" => format!("pub struct {}(Private);", rows[0][0]),
        "kinds" => enumeration("ActorKind", "="),
        "questions" => {
            enumeration("Question", ":") + &arguments.windows(4).map(export).collect::<String>()
        }
        "views" => rows.iter().map(|row| export(&[&["=>"], &row[..3]].concat())).collect(),
        "requests" => rows.iter().map(request).collect(),
        _ => String::new(),
    }
}

fn is_path(tokens: &[&str]) -> bool {
    tokens.iter().all(|token| is_word(token) || *token == "::")
}

/// Returns the last name of a path.
pub(crate) fn last(path: &str) -> &str {
    path.rsplit("::").next().unwrap()
}
