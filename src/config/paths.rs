//! Paths: relative paths of a configuration count from the directory of its file.
//!
//! Earlier versions counted them from the working directory. A data directory or key file that
//! exists only there is still used, with a warning.

use std::path::{Path, PathBuf};

use super::Config;
use super::problem::{Finding, Findings};

/// File that each used data directory has.
const IDENTITY: &str = "node.id";

/// Directories from which relative paths can count.
pub(super) struct Bases {
    /// Directory of the configuration file.
    pub(super) file: PathBuf,
    /// Working directory.
    pub(super) working: PathBuf,
}

/// Directory that a relative path means.
enum PathBase {
    File(PathBuf),
    Working(PathBuf),
    /// Both directories are in use.
    Both(PathBuf, PathBuf),
}

impl Bases {
    /// Returns the directories for a configuration file.
    pub(super) fn of(file: &Path) -> std::io::Result<Self> {
        let working = std::env::current_dir()?;
        let file = working.join(file.parent().unwrap_or(file)).canonicalize()?;
        Ok(Self { file, working })
    }

    /// Makes all paths of a configuration absolute.
    pub(super) fn resolve(&self, config: &mut Config, findings: &mut Findings) {
        for (i, node) in (1..).zip(&mut config.nodes) {
            let key = format!("node[{i}].data");
            self.replace(&mut node.data, key, Some(IDENTITY), findings);
        }
        if let Some(audit_log) = &mut config.admin.audit_log {
            self.replace(audit_log, "admin.audit_log".to_owned(), None, findings);
        }
        if let Some(files) = &mut config.http.chat_files {
            self.replace(files, "http.chat_files".to_owned(), None, findings);
        }
        if let Some(tls) = &mut config.tls {
            self.replace(&mut tls.certificate, "tls.certificate".to_owned(), None, findings);
            self.replace(&mut tls.key, "tls.key".to_owned(), None, findings);
        }
        if let Some(file) = config.acme.as_mut().and_then(|acme| acme.root_certificate.as_mut()) {
            self.replace(file, "acme.root_certificate".to_owned(), None, findings);
        }
        let Some(issuer) = &mut config.auth.issuer else { return };
        for (path, name) in [(&mut issuer.jwks, "jwks"), (&mut issuer.public_key, "public_key")] {
            if let Some(path) = path {
                self.replace(path, format!("auth.issuer.{name}"), None, findings);
            }
        }
    }

    /// Replaces one path. The directory or file is in use if it exists, or the file `mark` in it.
    fn replace(&self, path: &mut PathBuf, key: String, mark: Option<&str>, all: &mut Findings) {
        let written = path.display().to_string();
        let exists = [&self.file, &self.working].iter().any(|base| base.join(&*path).exists());
        if let Some(part) = shell_part(&written).filter(|_| !exists) {
            let what = format!(
                "{part} is not replaced in this file, as a shell would: write the whole path, not \
                 {written:?}"
            );
            all.wrong.push(Finding { key, what });
            return;
        }
        if path.is_absolute() || path.as_os_str().is_empty() {
            return;
        }
        *path = match self.meaning(path, mark) {
            PathBase::File(path) => path,
            PathBase::Working(path) => {
                let what = format!(
                    "relative paths count from the directory of this file, but only the working \
                     directory has this one: write {:?}",
                    path.display().to_string()
                );
                all.unwise.push(Finding { key, what });
                path
            }
            PathBase::Both(file, working) => {
                let what = format!(
                    "{} and {} both have data of a node: write the absolute path of the right one",
                    file.display(),
                    working.display()
                );
                all.wrong.push(Finding { key, what });
                file
            }
        };
    }

    fn meaning(&self, path: &Path, mark: Option<&str>) -> PathBase {
        let is_used = |path: &Path| mark.map_or(path.exists(), |mark| path.join(mark).exists());
        let [by_file, by_working] = [&self.file, &self.working].map(|base| base.join(path));
        let same = match (by_file.canonicalize(), by_working.canonicalize()) {
            (Ok(one), Ok(other)) => one == other,
            _ => false,
        };
        match (is_used(&by_file), is_used(&by_working)) {
            // The content of two key files can differ, too, but a wrong one is noticed at once.
            (true, true) if !same && mark.is_some() => PathBase::Both(by_file, by_working),
            (false, true) => PathBase::Working(by_working),
            _ => PathBase::File(by_file),
        }
    }
}

/// Returns the part of a path that a shell would replace: `~`, `$HOME` or `${HOME}`.
fn shell_part(path: &str) -> Option<&str> {
    if path.starts_with('~') {
        return path.split('/').next();
    }
    let rest = &path[path.find('$')?..];
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let end = match rest[1..].strip_prefix('{') {
        Some(name) => name.find('}').map(|end| end + 3),
        None => rest[1..].find(|c| !is_name(c)).or(Some(rest.len() - 1)).map(|end| end + 1),
    };
    rest.get(..end?).filter(|part| part.contains(is_name))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const EXAMPLE: &str = include_str!("../../cluster.toml");

    /// Returns two directories: one with the file, and the working directory.
    fn bases() -> (tempfile::TempDir, Bases) {
        let dir = tempfile::tempdir().unwrap();
        let [file, working] = ["file", "working"].map(|name| dir.path().join(name));
        fs::create_dir(&file).unwrap();
        fs::create_dir(&working).unwrap();
        (dir, Bases { file, working })
    }

    fn resolved(bases: &Bases) -> (Config, Findings) {
        let mut config = Config::parse("cluster.toml", EXAMPLE).unwrap();
        let mut findings = Findings::default();
        bases.resolve(&mut config, &mut findings);
        (config, findings)
    }

    fn use_data(base: &Path) {
        fs::create_dir_all(base.join("data/b")).unwrap();
        fs::write(base.join("data/b").join(IDENTITY), "format = 3").unwrap();
    }

    #[test]
    fn a_new_data_directory_is_beside_the_file() {
        let (_dir, bases) = bases();
        let (config, findings) = resolved(&bases);
        assert_eq!(config.nodes[1].data, bases.file.join("data/b"));
        assert_eq!(findings, Findings::default());
        use_data(&bases.file);
        assert_eq!(resolved(&bases).1, Findings::default());
    }

    #[test]
    fn data_in_the_working_directory_is_still_found() {
        let (_dir, bases) = bases();
        use_data(&bases.working);
        let (config, findings) = resolved(&bases);
        assert_eq!(config.nodes[1].data, bases.working.join("data/b"));
        assert_eq!(config.nodes[0].data, bases.file.join("data/a"));
        assert_eq!((findings.wrong.len(), findings.unwise.len()), (0, 1));
        let Finding { key, what } = &findings.unwise[0];
        assert_eq!(key, "node[2].data");
        assert!(what.contains(bases.working.to_str().unwrap()), "{what}");
    }

    #[test]
    fn a_path_for_a_shell_is_refused_unless_it_exists() {
        let (_dir, bases) = bases();
        let found = |path: &str| {
            let mut findings = Findings::default();
            bases.replace(&mut PathBuf::from(path), "x".to_owned(), None, &mut findings);
            findings.wrong.pop().map(|finding| finding.what)
        };
        for (path, part) in [
            ("~/chat", "~ is"),
            ("~ann/chat", "~ann is"),
            ("$HOME/chat", "$HOME is"),
            ("/srv/${NODE}/data", "${NODE} is"),
            ("data/$NODE", "$NODE is"),
        ] {
            let what = found(path).unwrap_or_else(|| panic!("{path} was accepted"));
            assert!(what.starts_with(part), "{what}");
        }
        for path in ["data/a~", "data/5$", "/srv/a$/b", "data/$"] {
            assert_eq!(found(path), None, "{path}");
        }
        fs::create_dir(bases.file.join("$HOME")).unwrap();
        assert_eq!(found("$HOME"), None, "a directory that earlier versions created");
    }

    #[test]
    fn two_used_directories_are_an_error() {
        let (_dir, bases) = bases();
        use_data(&bases.working);
        use_data(&bases.file);
        let (_, findings) = resolved(&bases);
        assert_eq!((findings.wrong.len(), findings.unwise.len()), (1, 0));
        let same = Bases { working: bases.file.clone(), ..bases };
        assert_eq!(resolved(&same).1, Findings::default());
    }
}
