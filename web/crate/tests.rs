//! Tests of the build script, with shell scripts in the place of `node` and `npm`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::bundle::Build;
use crate::{CHAT_MISSING, FILES, file_list};

/// Small working tree, with `OUT_DIR` and a search path beside it.
struct Machine {
    root: TempDir,
    build: Build,
}

impl Machine {
    fn new(programs: &[&str]) -> Self {
        let root = tempfile::tempdir().unwrap();
        let [web, out, bin] = ["web", "out", "bin"].map(|name| root.path().join(name));
        for folder in [&out, &bin] {
            fs::create_dir(folder).unwrap();
        }
        let build = Build { web, out, path: bin.into(), bundle: None, requires_chat: false };
        let machine = Self { root, build };
        let sources = "package.json package-lock.json chat/package.json chat/app.js \
                       chat/tests/a.test.js client/rookery.js operator/index.html \
                       node_modules/a/index.js";
        for path in sources.split_whitespace() {
            machine.write(&format!("web/{path}"), "1");
        }
        machine.write("version", "v20.1.0\n");
        for program in programs {
            machine.install(program);
        }
        machine
    }

    fn path(&self, path: &str) -> PathBuf {
        self.root.path().join(path)
    }

    fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    fn install(&self, program: &str) {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("crate/fake-node.sh");
        symlink(script, self.path("bin").join(program)).unwrap();
    }

    fn watches(&self, instructions: &[String], path: &str) -> bool {
        instructions.contains(&format!("rerun-if-changed={}", self.path(path).display()))
    }

    fn embedded(&self) -> Vec<String> {
        let table = self.read("out/files.rs");
        table.lines().filter_map(|row| Some(row.split('"').nth(1)?.to_owned())).collect()
    }
}

fn warnings(instructions: &[String]) -> String {
    instructions.iter().filter_map(|line| line.strip_prefix("warning=")).collect()
}

#[test]
fn the_crate_has_the_chat_or_the_reason_for_its_absence() {
    let has = |path| FILES.iter().any(|(known, _)| *known == path);
    assert!(has("client/rookery.js") && has("operator/index.html"));
    assert!(!has("client/rookery.d.ts") && !has("chat/app.js"));
    for path in ["chat/index.html", "chat/sw.js", "chat/parts/seal.js", "chat/licences.txt"] {
        assert_eq!(has(path), CHAT_MISSING.is_none(), "{path}");
    }
}

#[test]
fn packages_are_installed_again_only_for_another_lock_file() {
    let machine = Machine::new(&["node", "npm"]);
    machine.build.run().unwrap();
    assert!(machine.read("npm.log").starts_with("ci --omit=dev --ignore-scripts "));
    machine.write("web/chat/app.js", "2");
    machine.build.run().unwrap();
    assert_eq!(machine.read("out/bundle/chat/assets/app.js"), "2");
    assert_eq!(machine.read("npm.log").lines().count(), 1);
    machine.write("web/package-lock.json", "2");
    machine.build.run().unwrap();
    assert_eq!(machine.read("npm.log").lines().count(), 2);
}

#[test]
fn a_build_watches_only_the_sources_and_leaves_them_unchanged() {
    let machine = Machine::new(&["node", "npm"]);
    let before = file_list::list(machine.root.path(), &["web", "web/node_modules"]);
    let instructions = machine.build.run().unwrap();
    assert_eq!(file_list::list(machine.root.path(), &["web", "web/node_modules"]), before);
    let sources = "chat/app.js chat/package.json client/rookery.js operator/index.html \
                   package.json package-lock.json";
    for path in sources.split_whitespace() {
        assert!(machine.watches(&instructions, &format!("web/{path}")), "{path}");
    }
    assert_eq!(instructions.len(), sources.split_whitespace().count() + 2, "{instructions:?}");
    assert_eq!(machine.read("out/missing.rs"), "None");
}

#[test]
fn without_node_the_build_warns_and_waits_for_its_installation() {
    let machine = Machine::new(&[]);
    let instructions = machine.build.run().unwrap();
    assert!(warnings(&instructions).contains("web chat is missing"), "{instructions:?}");
    assert!(warnings(&instructions).contains("Install Node.js 20"), "{instructions:?}");
    assert_eq!(machine.embedded(), ["client/rookery.js", "operator/index.html"]);
    assert_eq!(machine.read("out/missing.rs"), r#"Some("Node.js was not found")"#);
    assert!(machine.watches(&instructions, "bin") && !machine.watches(&instructions, "out/retry"));
    assert!(instructions.contains(&"rerun-if-env-changed=PATH".to_owned()));

    machine.install("node");
    machine.build.run().unwrap();
    assert_eq!(machine.read("out/missing.rs"), r#"Some("npm was not found")"#);
    machine.install("npm");
    assert_eq!(warnings(&machine.build.run().unwrap()), "");
    assert_eq!(machine.embedded(), ["chat/assets/app.js"]);
}

#[test]
fn an_old_node_is_not_used() {
    let machine = Machine::new(&["node", "npm"]);
    machine.write("version", "v18.19.0\n");
    machine.build.run().unwrap();
    assert_eq!(machine.read("out/missing.rs"), r#"Some("Node.js 18 is too old")"#);
}

#[test]
fn a_failed_installation_is_shown_and_repeated_by_the_next_build() {
    for (program, failure) in [("npm", "ci"), ("esbuild", "--eval")] {
        let machine = Machine::new(&["node", "npm"]);
        machine.write("failure", failure);
        let instructions = machine.build.run().unwrap();
        assert!(warnings(&instructions).contains("planned failure"), "{instructions:?}");
        assert_eq!(machine.read("out/missing.rs"), format!("Some(\"{program} has failed\")"));
        assert!(machine.watches(&instructions, "out/retry") && !machine.path("out/retry").exists());
        machine.write("failure", "");
        machine.build.run().unwrap();
        assert_eq!(machine.read("npm.log").lines().count(), 2);
        assert_eq!(machine.read("out/missing.rs"), "None");
    }
}

#[test]
fn an_error_in_the_sources_fails_the_build() {
    let machine = Machine::new(&["node", "npm"]);
    machine.write("failure", "bundler/main.js");
    let error = machine.build.run().unwrap_err().to_string();
    assert!(error.contains("planned failure"), "{error}");
}

#[test]
fn a_build_that_requires_the_chat_fails_without_it() {
    let mut machine = Machine::new(&[]);
    machine.build.requires_chat = true;
    let error = machine.build.run().unwrap_err().to_string();
    assert!(error.contains("Node.js was not found"), "{error}");
}

#[test]
fn a_named_bundle_needs_no_node() {
    let mut machine = Machine::new(&[]);
    machine.build.bundle = Some(machine.path("dist"));
    let error = machine.build.run().unwrap_err().to_string();
    assert!(error.starts_with("ROOKERY_WEB_BUNDLE names no bundle"), "{error}");
    machine.write("dist/chat/assets/built.js", "1");
    assert!(machine.watches(&machine.build.run().unwrap(), "dist"));
    assert_eq!(machine.embedded(), ["chat/assets/built.js"]);
}

#[test]
fn only_a_packaged_crate_uses_its_own_bundle() {
    let machine = Machine::new(&["node", "npm"]);
    machine.write("web/prebuilt/chat/assets/built.js", "1");
    machine.build.run().unwrap();
    assert_eq!(machine.embedded(), ["chat/assets/app.js"]);
    machine.write("web/Cargo.toml.orig", "");
    machine.build.run().unwrap();
    assert_eq!(machine.embedded(), ["chat/assets/built.js"]);
}
