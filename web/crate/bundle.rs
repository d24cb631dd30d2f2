//! Bundle: runs npm and the bundler for the build script, on a copy of the sources.
//!
//! Owns      the directory `OUT_DIR`.
//! Promises  a build without the chat warns, and is repeated when the cause may be gone.
//! Never     writes to the sources, or runs a script of an npm package's installation.

use std::ffi::OsString;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

use crate::file_list;

/// Environment variable with the directory of a bundle that was built before.
pub(crate) const BUNDLE_VARIABLE: &str = "ROOKERY_WEB_BUNDLE";

/// Environment variable that makes a missing chat an error.
pub(crate) const REQUIRE_VARIABLE: &str = "ROOKERY_REQUIRE_CHAT";

/// Lowest major version of Node.js.
const NODE_MIN: u32 = 20;

/// Folders that the bundler reads.
const SOURCES: [&str; 5] = ["bundler", "chat", "client", "e2ee", "operator"];

/// Folders of a bundle. Only the first one needs the bundler.
const SERVED: [&str; 3] = ["chat", "client", "operator"];

/// Manifests of the library and of the chat, which is an npm workspace.
const MANIFESTS: [&str; 2] = ["package.json", "chat/package.json"];

const LOCK: &str = "package-lock.json";

/// Lines of npm's output that the warning repeats.
const DETAIL_LINES: usize = 12;

/// Inputs of one run of the build script.
pub(crate) struct Build {
    /// Directory of the crate.
    pub(crate) web: PathBuf,
    /// Directory for all results.
    pub(crate) out: PathBuf,
    /// Search path for `node` and `npm`.
    pub(crate) path: OsString,
    /// Value of [`BUNDLE_VARIABLE`].
    pub(crate) bundle: Option<PathBuf>,
    /// Whether [`REQUIRE_VARIABLE`] is set.
    pub(crate) requires_chat: bool,
}

/// Cause of a build without the chat.
struct Missing {
    /// Short text. Nodes show it to visitors, so it names no path.
    reason: String,
    /// Output of the command that failed. `None`: the command is not installed, or too old.
    output: Option<String>,
}

impl Build {
    /// Writes `files.rs` and `missing.rs`. Returns the instructions for cargo, without `cargo::`.
    pub(crate) fn run(&self) -> io::Result<Vec<String>> {
        let mut instructions = [BUNDLE_VARIABLE, REQUIRE_VARIABLE]
            .map(|name| format!("rerun-if-env-changed={name}"))
            .to_vec();
        if let Some(bundle) = self.prebuilt()? {
            self.write_table(&bundle, &SERVED, None)?;
            instructions.push(watch(&bundle));
            return Ok(instructions);
        }
        // Cargo would search a watched folder with its tests, so each file is named.
        let mut sources = file_list::list(&self.web, &SOURCES);
        sources.extend(MANIFESTS.into_iter().chain([LOCK]).map(str::to_owned));
        instructions.extend(sources.iter().map(|path| watch(&self.web.join(path))));
        let copy = self.copy(&sources)?;
        match self.check_node().and_then(|()| self.install(&copy)) {
            Ok(()) => self.write_table(&self.run_bundler(&copy)?, &SERVED, None)?,
            Err(missing) => instructions.extend(self.go_without_chat(&missing)?),
        }
        Ok(instructions)
    }

    /// Returns the bundle that the variable names, or that of a packaged crate.
    fn prebuilt(&self) -> io::Result<Option<PathBuf>> {
        let is_bundle = |path: &Path| path.join("chat/assets").is_dir();
        let Some(bundle) = &self.bundle else {
            // In a working tree, this folder could be older than the sources.
            let is_packaged = self.web.join("Cargo.toml.orig").exists();
            return Ok(Some(self.web.join("prebuilt")).filter(|own| is_packaged && is_bundle(own)));
        };
        if bundle.is_absolute() && is_bundle(bundle) {
            return Ok(Some(bundle.clone()));
        }
        Err(io::Error::other(format!(
            "{BUNDLE_VARIABLE} names no bundle: {}. Run `npm ci && npm run bundle` in `web`, and \
             set the variable to the absolute path of `web/dist`.",
            bundle.display()
        )))
    }

    /// Copies the sources to the place where npm may write, and returns that directory.
    fn copy(&self, sources: &[String]) -> io::Result<PathBuf> {
        let copy = self.out.join("web");
        for folder in SOURCES {
            remove_directory(&copy.join(folder))?;
        }
        for path in sources {
            let target = copy.join(path);
            fs::create_dir_all(target.parent().unwrap_or(&copy))?;
            let named = |error| io::Error::other(format!("cannot read web/{path}: {error}"));
            // `fs::copy` would keep the permissions of read-only sources.
            fs::write(target, fs::read(self.web.join(path)).map_err(named)?)?;
        }
        Ok(copy)
    }

    fn check_node(&self) -> Result<(), Missing> {
        let version = output_of("Node.js", self.command("node").arg("--version"))?;
        let major = version.trim().trim_start_matches('v').split('.').next().unwrap_or_default();
        if major.parse::<u32>().is_ok_and(|major| major >= NODE_MIN) {
            return Ok(());
        }
        Err(Missing { reason: format!("Node.js {major} is too old"), output: None })
    }

    /// Installs the run-time packages, unless those of this lock file are there.
    fn install(&self, copy: &Path) -> Result<(), Missing> {
        let installed = copy.join("node_modules/.installed-lock");
        if fs::read(&installed)
            .is_ok_and(|old| fs::read(copy.join(LOCK)).is_ok_and(|new| old == new))
        {
            return Ok(());
        }
        let mut npm = self.command("npm");
        npm.current_dir(copy).args(["ci", "--omit=dev", "--ignore-scripts"]);
        // The program of esbuild is an optional package.
        npm.args(["--include=optional", "--no-audit", "--no-fund", "--no-update-notifier"]);
        // Without a network, the default pauses add more than a minute.
        npm.args([
            "--prefer-offline",
            "--fetch-retry-mintimeout=1000",
            "--fetch-retry-maxtimeout=3000",
        ]);
        if ["npm_config_cache", "NPM_CONFIG_CACHE"].iter().all(|name| env::var_os(name).is_none()) {
            npm.arg("--cache").arg(self.out.join("npm-cache"));
        }
        output_of("npm", &mut npm)?;
        // npm also succeeds if it could not get an optional package.
        let trial = "require('esbuild').transformSync('')";
        output_of("esbuild", self.command("node").current_dir(copy).args(["--eval", trial]))?;
        fs::copy(copy.join(LOCK), installed)
            .map_err(|error| Missing::failed("npm", error.to_string()))?;
        Ok(())
    }

    /// Returns the directory of the new bundle. An error in the sources fails the build.
    fn run_bundler(&self, copy: &Path) -> io::Result<PathBuf> {
        let bundle = self.out.join("bundle");
        remove_directory(&bundle)?;
        let mut node = self.command("node");
        node.current_dir(copy).arg("bundler/main.js").arg(&bundle);
        output_of("the bundler", &mut node).map_err(|Missing { reason, output }| {
            io::Error::other(format!(
                "cannot build the web chat: {reason}\n{}",
                output.unwrap_or_default()
            ))
        })?;
        Ok(bundle)
    }

    /// Embeds the files that need no bundler. Returns the warning, and the causes for another run.
    fn go_without_chat(&self, Missing { reason, output }: &Missing) -> io::Result<Vec<String>> {
        let mut lines = vec![
            format!("the web chat is missing in this build: {reason}."),
            format!(
                "Install Node.js {NODE_MIN} or newer with npm, and build again with access to the \
                 npm registry. Or set {BUNDLE_VARIABLE}: see docs/operate/install.md."
            ),
        ];
        lines.extend(
            output.iter().flat_map(|text| text.lines().take(DETAIL_LINES)).map(str::to_owned),
        );
        if self.requires_chat {
            return Err(io::Error::other(format!(
                "{REQUIRE_VARIABLE} is set, but {}",
                lines.join("\n")
            )));
        }
        self.write_table(&self.web, &SERVED[1..], Some(reason))?;
        let mut instructions: Vec<String> =
            lines.iter().map(|line| format!("warning={line}")).collect();
        if output.is_some() {
            // Only another attempt shows whether the network is back. Cargo takes a file that does
            // not exist as changed.
            instructions.push(watch(&self.out.join("retry")));
        } else {
            // Each run compiles the server again, so the next one waits for an installation.
            let folders = env::split_paths(&self.path)
                .filter(|folder| folder.is_absolute() && folder.is_dir());
            instructions.extend(folders.map(|folder| watch(&folder)));
            instructions.push("rerun-if-env-changed=PATH".to_owned());
        }
        Ok(instructions)
    }

    fn write_table(
        &self,
        directory: &Path,
        folders: &[&str],
        missing: Option<&str>,
    ) -> io::Result<()> {
        let row =
            |path: &String| format!("({path:?}, include_bytes!({:?})),\n", directory.join(path));
        let rows: String = file_list::list(directory, folders).iter().map(row).collect();
        fs::write(self.out.join("files.rs"), format!("&[\n{rows}]"))?;
        fs::write(self.out.join("missing.rs"), format!("{missing:?}"))
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env("PATH", &self.path).stdin(Stdio::null());
        // Node.js 22 would keep compiled code of npm in the temporary directory.
        command.env("NODE_DISABLE_COMPILE_CACHE", "1");
        command
    }
}

impl Missing {
    fn failed(name: &str, output: String) -> Self {
        Self { reason: format!("{name} has failed"), output: Some(output) }
    }
}

/// Runs a command, and returns its standard output. `name` stands for it in errors.
fn output_of(name: &str, command: &mut Command) -> Result<String, Missing> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    match command.output() {
        Ok(output) if output.status.success() => Ok(text(&output.stdout)),
        Ok(output) => Err(Missing::failed(name, text(&output.stderr))),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Err(Missing { reason: format!("{name} was not found"), output: None })
        }
        Err(error) => Err(Missing::failed(name, error.to_string())),
    }
}

fn watch(path: &Path) -> String {
    format!("rerun-if-changed={}", path.display())
}

fn remove_directory(path: &Path) -> io::Result<()> {
    if path.exists() { fs::remove_dir_all(path) } else { Ok(()) }
}
