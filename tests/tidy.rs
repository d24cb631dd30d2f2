//! Project rules: plain comments, module headers, pure rules and module dependencies.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test reports an error by a panic")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// Modules of crate `actors`, from top to bottom. Each may import the listed modules and the
/// shared ones.
const ACTORS: &[(&str, &[&str])] = &[
    ("fuzzing", &["incarnation", "cluster", "mailbox", "shard", "store"]),
    ("node", &["archive", "incarnation", "cluster", "router", "shard", "store"]),
    ("archive", &["files", "mailbox", "shard", "store"]),
    ("shard", &["cluster", "group", "mailbox", "restart", "router", "store", "user"]),
    ("router", &["incarnation", "cluster", "user"]),
    ("incarnation", &["store"]),
    ("group", &["mailbox"]),
    ("mailbox", &[]),
    ("user", &[]),
    ("session", &[]),
    ("cluster", &["restart"]),
    ("store", &[]),
    ("files", &[]),
    ("restart", &[]),
];

/// Modules that every module of `actors` may import. Each may import only the later ones.
const SHARED: &[&str] = &[
    "packet",
    "features",
    "register",
    "facts",
    "damage",
    "fitness",
    "disk_waits",
    "disk_space",
    "map",
    "placement",
    "message",
    "migration",
    "level",
    "codec",
    "clock",
    "hot_shard",
    "ids",
    "file_system",
    "inbox",
    "lazy_box",
    "mutant",
    "rate_limit",
    "resend_timer",
    "supervision",
    "tracked_map",
    "tracked_queue",
];

/// Modules of the server crate, from top to bottom, and the modules that each may import.
const SERVER: &[(&str, &[&str])] = &[
    ("fuzzing", &["auth", "client", "config", "gateway", "rest"]),
    ("cli", &[]),
    (
        "node",
        &[
            "accounts",
            "acme",
            "addresses",
            "admin",
            "api",
            "audit",
            "auth",
            "config",
            "dns",
            "gateway",
            "http",
            "log_queue",
            "media",
            "pages",
            "probe",
            "push",
            "relay",
            "rest",
            "run_queue",
            "traffic_metrics",
        ],
    ),
    (
        "gateway",
        &[
            "audit",
            "auth",
            "config",
            "fair_admission",
            "protocol",
            "push",
            "run_queue",
            "traffic_metrics",
        ],
    ),
    (
        "rest",
        &[
            "accounts",
            "api",
            "audit",
            "auth",
            "config",
            "fair_admission",
            "http",
            "previews",
            "protocol",
            "push",
            "relay",
            "shares",
            "traffic_metrics",
        ],
    ),
    ("admin", &["accounts", "api", "audit", "auth", "config", "http", "protocol"]),
    (
        "media",
        &[
            "accounts",
            "api",
            "audit",
            "cipher",
            "config",
            "http",
            "object_storage",
            "probe",
            "shares",
            "traffic_metrics",
        ],
    ),
    ("probe", &["api", "config"]),
    (
        "api",
        &[
            "accounts",
            "audit",
            "auth",
            "config",
            "fair_admission",
            "http",
            "protocol",
            "shares",
            "traffic_metrics",
        ],
    ),
    ("accounts", &["audit", "auth"]),
    ("previews", &["addresses", "http"]),
    ("relay", &["addresses", "config", "dns", "http"]),
    ("dns", &["addresses"]),
    ("pages", &[]),
    ("acme", &["config", "http", "private_file"]),
    ("push", &["http"]),
    ("object_storage", &["config", "http"]),
    ("auth", &["audit", "config", "http"]),
    ("audit", &[]),
    ("log_queue", &["config"]),
    ("http", &["config", "run_queue", "shares", "traffic_metrics"]),
    ("fair_admission", &[]),
    ("run_queue", &[]),
    ("shares", &[]),
    ("traffic_metrics", &["protocol"]),
    ("protocol", &[]),
    ("private_file", &[]),
    ("cipher", &[]),
    ("addresses", &[]),
    ("config", &[]),
];

/// Modules of `src/cli` that are no commands. Each may import only the later ones.
const CLI_LAYERS: &[&str] = &["backups", "admin", "installation", "output", "signals"];

/// Modules of crate `e2ee`, from top to bottom, and the modules that each may import.
const E2EE: &[(&str, &[&str])] = &[
    ("store", &["json_sanitizer", "rules"]),
    (
        "rules",
        &[
            "backup_head",
            "body",
            "chain",
            "digits",
            "json_sanitizer",
            "keys",
            "mls",
            "spare",
            "streams",
        ],
    ),
    ("backup_head", &["chain", "keys", "mls", "spare"]),
    ("spare", &["chain", "keys"]),
    ("chain", &["keys"]),
    ("digits", &["keys"]),
    ("mls", &["body", "keys"]),
    ("body", &[]),
    ("streams", &[]),
    ("keys", &[]),
    ("json_sanitizer", &[]),
];

/// Modules of the bot, from top to bottom, and the modules that each may import beside the shared ones.
const BOT: &[(&str, &[&str])] = &[
    ("fuzzing", &["hook", "markup", "telegram"]),
    ("cli", &["control", "exchange", "listener", "outbound", "session", "trust"]),
    ("listener", &["exchange", "hook", "telegram"]),
    ("hook", &["exchange"]),
    ("telegram", &["exchange", "markup"]),
    ("control", &["trust"]),
    ("trust", &["inbound"]),
    ("session", &["inbound", "outbound"]),
    ("inbound", &[]),
    ("outbound", &[]),
    ("exchange", &[]),
    ("markup", &[]),
];

/// Modules that every module of the bot may import. Each may import only the later ones.
const BOT_SHARED: &[&str] = &[
    "bot", "spool", "store", "account", "chat_id", "link", "buttons", "text", "loose", "refusal",
    "system",
];

/// Words that `rules.rs` files must not use: random numbers, clocks, waiting, logging, and
/// collections whose order differs between runs.
const IMPURE: &[&str] = &[
    "tokio",
    "ractor",
    "sled",
    "rand",
    "Instant",
    "SystemTime",
    "HashMap",
    "HashSet",
    "async",
    "await",
    "thread",
    "metrics",
    "tracing",
];

/// File and folder names that do not describe their content.
const EMPTY_NAMES: &[&str] =
    &["util", "utils", "common", "helper", "helpers", "types", "manager", "misc"];

/// Words with the ending *-ing* that name a thing, not an activity.
const NOUNS: &[&str] = &[
    "disappearing",
    "encoding",
    "fuzzing",
    "logging",
    "monitoring",
    "recording",
    "ring",
    "standing",
    "timing",
];

/// Folders with generated or installed files.
const BUILT: &[&str] = &["dist", "node_modules", "prebuilt", "target"];

/// First words of an indirect clause: the reader learns late, or never, what the clause is about.
const INDIRECT: &[&str] = &[
    "what",
    "who",
    "whoever",
    "whatever",
    "whom",
    "whose",
    "those who",
    "those that",
    "of whom",
    "of what",
    "of whose",
    "to whom",
    "for whom",
    "nobody who",
];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

/// Returns the Rust files below `folder`, as path from the root and text.
fn files(folder: &str) -> Vec<(String, String)> {
    files_with(&["rs"], folder)
}

/// Returns the files below `folder` that have one of the extensions, as path and text.
fn files_with(extensions: &[&str], folder: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(folder)];
    while let Some(folder) = folders.pop() {
        let mut entries: Vec<PathBuf> =
            fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
        entries.sort();
        for path in entries {
            if path.is_dir() {
                let built =
                    path.file_name().is_some_and(|name| BUILT.iter().any(|built| name == *built));
                folders.extend((!built).then_some(path));
            } else if path
                .extension()
                .is_some_and(|found| extensions.iter().any(|wanted| found == *wanted))
            {
                let name = path.strip_prefix(root()).unwrap().to_str().unwrap().to_owned();
                found.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    found
}

fn sources() -> Vec<(String, String)> {
    let folders = [
        "src",
        "actors",
        "bot",
        "client",
        "e2ee",
        "examples",
        "fuzz",
        "tests",
        "benches",
        "web/crate",
    ];
    let sources: Vec<_> = folders.into_iter().flat_map(files).collect();
    assert!(sources.len() > 200, "only {} source files found", sources.len());
    sources
}

/// Returns the paths of the Rust files and of the web's scripts and styles.
fn all_paths() -> Vec<String> {
    let web = files_with(&["js", "ts", "css"], "web");
    sources().into_iter().chain(web).map(|(name, _)| name).collect()
}

/// Returns the part before the inline tests.
fn without_tests(text: &str) -> &str {
    text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text)
}

/// Returns the identifiers and keywords of the code, without comments.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .map(|line| line.split("//").next().unwrap_or(line))
        .flat_map(|line| line.split(|c: char| !c.is_alphanumeric() && c != '_'))
}

#[track_caller]
fn check(complaints: Vec<String>, remedy: &str) {
    assert!(complaints.is_empty(), "{remedy}:\n  {}", complaints.join("\n  "));
}

#[test]
fn every_file_begins_with_a_module_header() {
    let has_header = |text: &str| {
        let first = text.lines().next().and_then(|line| line.strip_prefix("//! "));
        first.is_some_and(|line| !line.trim().is_empty())
    };
    let bare = sources().into_iter().filter(|(_, text)| !has_header(text));
    check(
        bare.map(|(name, _)| name).collect(),
        "begin these files with `//! Name: purpose of the module.`",
    );
}

/// Returns the clauses of all comments, each with the line on which its comment begins.
fn clauses(text: &str) -> Vec<(usize, String)> {
    let mut clauses = Vec::new();
    let mut comment = String::new();
    let mut start = 0;
    for (number, line) in (1..).zip(text.lines().chain([""])) {
        if let Some(part) = line.trim_start().strip_prefix("//") {
            if comment.is_empty() {
                start = number;
            }
            comment.push_str(part.trim_start_matches(['/', '!']).trim());
            comment.push(' ');
            continue;
        }
        let sentences = std::mem::take(&mut comment);
        let sentences = sentences.replace("; ", ". ").replace(": ", ". ").replace("? ", "?. ");
        for clause in sentences.split(". ") {
            clauses.push((start, clause.trim_matches([' ', '*', '`']).to_owned()));
        }
    }
    clauses
}

fn is_indirect(clause: &str) -> bool {
    let clause = clause.to_lowercase();
    let joined = ["and ", "but ", "so ", "or "].iter().find_map(|word| clause.strip_prefix(word));
    let rest = joined.unwrap_or(&clause);
    let begins = |words: &&str| {
        let after = rest.strip_prefix(*words);
        after.is_some_and(|after| !after.starts_with(|c: char| c.is_alphanumeric() || c == '_'))
    };
    INDIRECT.iter().any(begins) && !rest.ends_with('?')
}

#[test]
fn comments_name_their_subject_first() {
    let mut found = Vec::new();
    for (name, text) in sources() {
        let indirect = clauses(&text).into_iter().filter(|(_, clause)| is_indirect(clause));
        found.extend(indirect.map(|(line, clause)| format!("{name}:{line}: {clause}")));
    }
    check(found, "begin these clauses with the thing that they describe, not with `what` or `who`");
}

#[test]
fn indirect_clauses_are_found() {
    let text =
        "/// Sends a frame: who waits\n/// longest gets it. Whoever asks? Whole frames.\nfn f() {}";
    let indirect: Vec<(usize, String)> =
        clauses(text).into_iter().filter(|(_, clause)| is_indirect(clause)).collect();
    assert_eq!(indirect, [(1, "who waits longest gets it".to_owned())]);
}

#[test]
fn rules_are_pure() {
    let mut complaints = Vec::new();
    for (name, text) in sources() {
        if !name.ends_with("/rules.rs") && !name.contains("/rules/") {
            continue;
        }
        let used: BTreeSet<&str> =
            words(without_tests(&text)).filter(|word| IMPURE.contains(word)).collect();
        complaints.extend(used.into_iter().map(|word| format!("{name} uses `{word}`")));
    }
    check(complaints, "move input, output, time and chance from the rules to their caller");
}

/// Returns the modules of the own crate that a text imports: the names after `crate::`, also in
/// braces. `pub use` only keeps a public path, and does not count.
fn imports(text: &str) -> BTreeSet<String> {
    let code: String = text
        .lines()
        .filter(|line| !line.starts_with("pub use "))
        .map(|line| line.split("//").next().unwrap_or(line))
        .collect::<Vec<_>>()
        .join(" ");
    let mut modules = BTreeSet::new();
    for (at, _) in code.match_indices("crate::") {
        let rest = &code[at + "crate::".len()..];
        match rest.strip_prefix('{') {
            None => modules.extend(first_name(rest)),
            Some(group) => modules.extend(first_names(group)),
        }
    }
    modules
}

fn first_name(path: &str) -> Option<String> {
    let name: String =
        path.trim_start().chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect();
    (!name.is_empty()).then_some(name)
}

/// Returns the first names of the paths in a group, up to its closing brace.
fn first_names(group: &str) -> Vec<String> {
    let mut names = vec![first_name(group)];
    let mut depth = 0;
    for (at, c) in group.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => names.push(first_name(&group[at + 1..])),
            _ => {}
        }
    }
    names.into_iter().flatten().collect()
}

/// Returns the modules of one crate that are missing in the table, and the imports that the table
/// does not allow. Tests may import every module.
fn violations(table: &[(&str, &[&str])], shared: &[&str], folder: &str) -> Vec<String> {
    let mut complaints = Vec::new();
    for (name, text) in files(folder) {
        let inside = name.strip_prefix(folder).unwrap().trim_start_matches('/');
        let module = inside.split(['/', '.']).next().unwrap();
        let tests = module == "tests" || inside.contains("/tests/") || inside.ends_with("tests.rs");
        if tests || matches!(inside, "lib.rs" | "main.rs") {
            continue;
        }
        let allowed: Vec<&str> = match (
            shared.iter().position(|other| *other == module),
            table.iter().find(|row| row.0 == module),
        ) {
            (Some(at), _) => shared[at + 1..].to_vec(),
            (None, Some((_, modules))) => modules.iter().chain(shared).copied().collect(),
            (None, None) => {
                complaints.push(format!("{name}: add `{module}` to the table in tests/tidy.rs"));
                continue;
            }
        };
        let known = |other: &str| shared.contains(&other) || table.iter().any(|row| row.0 == other);
        for other in imports(without_tests(&text)) {
            if known(&other) && other != module && !allowed.contains(&other.as_str()) {
                complaints.push(format!("{name}: `{module}` must not import `{other}`"));
            }
        }
    }
    complaints
}

/// Returns the rows of a table that allow an import of an earlier row, and so a cycle.
fn upward(table: &[(&str, &[&str])]) -> Vec<String> {
    let row = |module: &str| table.iter().position(|row| row.0 == module);
    let pairs = table.iter().flat_map(|(name, allowed)| allowed.iter().map(move |to| (name, to)));
    let up = pairs.filter(|(name, to)| row(to).is_some_and(|to| Some(to) <= row(name)));
    up.map(|(name, to)| format!("`{name}` imports `{to}`, which is listed above")).collect()
}

#[test]
fn modules_import_no_module_above_them() {
    let mut complaints = [upward(ACTORS), upward(SERVER), upward(E2EE), upward(BOT)].concat();
    complaints.extend(violations(ACTORS, SHARED, "actors/src"));
    complaints.extend(violations(E2EE, &[], "e2ee/src"));
    complaints.extend(violations(BOT, BOT_SHARED, "bot/src"));
    complaints.extend(violations(SERVER, &[], "src"));
    check(complaints, "move the shared part to a lower module, or pass it in through a trait");
}

#[test]
fn commands_import_no_commands() {
    let mut complaints = Vec::new();
    let is_module = |name: &str| {
        let path = root().join("src/cli").join(name);
        path.is_dir() || path.with_extension("rs").exists()
    };
    for (name, text) in files("src/cli").into_iter().filter(|(name, _)| name != "src/cli/mod.rs") {
        let path: Vec<&str> = name.trim_end_matches("/mod.rs").split('/').skip(2).collect();
        let module = path[0].trim_end_matches(".rs");
        let below = CLI_LAYERS.iter().position(|layer| *layer == module).map_or(0, |at| at + 1);
        let text = without_tests(&text)
            .replace("crate::cli::", "crate::")
            .replace(&"super::".repeat(path.len()), "crate::");
        let is_refused = |other: &String| {
            is_module(other) && other != module && !CLI_LAYERS[below..].contains(&other.as_str())
        };
        let refused = imports(&text).into_iter().filter(is_refused);
        complaints.extend(refused.map(|other| format!("{name} must not import `{other}`")));
    }
    check(complaints, "move the shared part to a lower layer of `src/cli`");
}

#[test]
fn imports_in_braces_are_found() {
    let text = "use crate::{ids::{UserId, Cid}, store::Journal};\nfn f() { crate::mailbox::x() } // crate::user";
    let modules: Vec<String> = imports(text).into_iter().collect();
    assert_eq!(modules, ["ids", "mailbox", "store"]);
}

#[test]
fn crate_actors_uses_no_interface_of_the_server() {
    const INTERFACES: &[&str] =
        &["axum", "hyper", "serde_json", "rmp_serde", "clap", "tokio_tungstenite", "jsonwebtoken"];
    let mut complaints = Vec::new();
    for (name, text) in files("actors/src") {
        let used: BTreeSet<&str> = words(&text).filter(|word| INTERFACES.contains(word)).collect();
        let server = text.contains("rookery::").then_some("rookery");
        complaints
            .extend(used.into_iter().chain(server).map(|word| format!("{name} uses `{word}`")));
    }
    check(complaints, "keep HTTP, WebSocket, JSON and command line out of crate `actors`");
}

/// Returns the lines of `cargo tree`, each with a package and its features.
fn tree(arguments: &str) -> BTreeSet<String> {
    let mut command = std::process::Command::new(env!("CARGO"));
    command.args(["tree", "--offline", "--prefix", "none", "--format", "{p} [{f}]"]);
    let output = command.args(arguments.split(' ')).current_dir(root()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

/// Cargo compiles a crate again if its features differ, and then all crates that depend on it.
#[test]
fn tests_and_examples_reuse_the_crates_of_the_nodes() {
    let mut again = Vec::new();
    // Cargo keeps the features of build scripts and macros apart. The first pair leaves them out, so
    // they cannot hide a difference in the same crate.
    for edges in ["normal,no-proc-macro", "normal,build"] {
        let nodes = tree(&format!("--edges {edges}"));
        let tests = tree(&format!("--edges {edges},dev --workspace"));
        assert!(nodes.len() > 100 && nodes.len() < tests.len(), "{nodes:?}");
        again.extend(nodes.difference(&tests).cloned());
    }
    // A crate of build scripts is also compiled again if only tests link it.
    let linked = tree("--edges normal,no-proc-macro");
    let of_scripts = &tree("--edges normal,build") - &linked;
    again.extend(&of_scripts & &tree("--edges normal,no-proc-macro,dev --workspace"));
    // Build scripts and tests have copies of `regex` with equal features and different dependencies.
    // `cargo tree` shows them as one, and hides the `regex-automata` of the build scripts.
    let is_hidden = |line: &str| line.starts_with("regex-automata ") && !line.contains("dfa-build");
    again.retain(|line| !line.starts_with("regex ") && !is_hidden(line));
    check(
        again,
        "tests switch on more features in these crates: add them to Cargo.toml's [dependencies]",
    );
}

#[test]
fn nodes_are_built_without_mls() {
    let tree = tree("--package rookery --edges normal");
    assert!(tree.iter().any(|line| line.starts_with("rookery-client ")), "{tree:?}");
    let found = tree.into_iter().filter(|line| line.contains("mls") || line.contains("e2ee"));
    check(
        found.collect(),
        "keep end-to-end encryption out of the nodes, in `rookery-client-encryption`",
    );
}

#[test]
fn no_module_is_included_from_another_folder() {
    let includes = |text: &str| text.lines().any(|line| line.starts_with("#[path = \"../"));
    let found = sources().into_iter().filter(|(_, text)| includes(text));
    check(
        found.map(|(name, _)| name).collect(),
        "move the shared code to the test kit or a library",
    );
}

#[test]
fn file_names_describe_their_content() {
    let is_activity = |stem: &str| {
        let word = stem.rsplit(['_', '-']).next().unwrap_or(stem);
        word.ends_with("ing") && !NOUNS.contains(&word)
    };
    let unclear = all_paths().into_iter().filter(|name| {
        let mut stems = name.split('/').filter_map(|part| part.split('.').next());
        stems.any(|stem| EMPTY_NAMES.contains(&stem) || is_activity(stem))
    });
    check(unclear.collect(), "name these files for the thing that they hold, with a noun");
}

/// `rookery upgrade` installs with `dpkg`, which cannot fetch a new dependency of the package.
#[test]
fn units_run_only_programs_that_each_debian_with_systemd_has() {
    let present = ["rookery", "rookery-bot", "systemctl", "sh", "install"];
    let mut found = Vec::new();
    for (name, text) in files_with(&["service"], "packaging") {
        for line in text.lines().filter(|line| line.starts_with("Exec")) {
            let path = line.split(['=', ' ']).nth(1).unwrap().trim_start_matches(['-', '+']);
            let is_present = present.contains(&path.rsplit('/').next().unwrap());
            found.extend((!is_present).then(|| format!("{name}: {line}")));
        }
    }
    check(found, "use a program of an essential Debian package, and add it to this test");
}
