//! Settings: everything that `cluster.toml` sets, in a type that can gain keys.

use std::ops::Deref;
use std::path::Path;

use toml::de::DeTable;

use super::added::{self, Added};
use super::paths::Bases;
use super::problem::Page;
use super::push::AFTER_KEY;
use super::{Config, ConfigError, Node, Push, Secret, check, published_secrets};

/// All settings of `cluster.toml`. Dereferences to [`Config`], whose fields are fixed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    released: Config,
    added: Added,
    /// Whether the file sets `push.push_after`, even to its default.
    has_push_after: bool,
}

impl Settings {
    /// Reads and validates a file, and makes its paths absolute. The error lists every wrong line.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let file = path.display().to_string();
        let read = std::fs::read_to_string(path).and_then(|text| Ok((text, Bases::of(path)?)));
        match read {
            Ok((text, bases)) => {
                let mut settings = Self::read(&file, &text, Some(&bases))?;
                settings.released.file = Some(bases.working.join(path));
                Ok(settings)
            }
            Err(source) => Err(ConfigError::Unreadable { file, source }),
        }
    }

    /// Validates a text. `file` is the file name for error messages.
    pub fn parse(file: &str, text: &str) -> Result<Self, ConfigError> {
        Self::read(file, text, None)
    }

    /// Returns whether a node that runs with these settings must restart to apply `new`. A reload
    /// applies only `process.log`.
    #[must_use]
    pub fn needs_restart_for(&self, new: &Self) -> bool {
        let mut new = new.clone();
        new.released.process.log.clone_from(&self.process.log);
        new.released.warnings.clone_from(&self.warnings);
        new != *self
    }

    /// Returns `admin.name`, the name of the operator for users.
    pub(crate) fn operator_name(&self) -> Option<&str> {
        self.added.operator_name.as_ref().map(AsRef::as_ref)
    }

    /// Returns whether browsers can be notified before `push_after`. A time that the operator has
    /// set holds for them, too.
    pub(crate) fn pushes_promptly(&self) -> bool {
        self.notifies_browsers() && !self.has_push_after
    }

    fn read(file: &str, text: &str, bases: Option<&Bases>) -> Result<Self, ConfigError> {
        let page = Page::new(file, text);
        let mut reading = page.read()?;
        if let Some(finding) = reading.config.as_ref().and_then(check::size) {
            return Err(page.refused(&reading.misfits, vec![finding]));
        }
        if let Some(config) = &mut reading.config {
            if config.acme.is_some() {
                config.nodes.iter_mut().for_each(Node::use_one_public_port);
            }
            check::drop_colliding_defaults(&mut config.nodes);
            if config.tls.is_some() {
                config.nodes.iter_mut().for_each(Node::encrypt);
            }
        }
        let checked = reading.config.as_ref().map(|config| check::check(config, &page));
        let mut findings = checked.unwrap_or_default();
        // The placeholder of an unreadable address would count as reachable from other machines.
        if let Some(config) = reading.config.as_ref().filter(|_| reading.misfits.is_empty()) {
            published_secrets::check(&mut findings, config);
        }
        if let (Some(config), Some(bases)) = (&mut reading.config, bases) {
            bases.resolve(config, &mut findings);
        }
        reading.without_stand_ins(&mut findings);
        match reading.config {
            Some(mut config) if reading.misfits.is_empty() && findings.wrong.is_empty() => {
                if config.cluster.cookie == Secret::missing() {
                    config.cluster.cookie = config.auth.token_secret.derive("cluster.cookie");
                }
                config.warnings = page.warnings(findings.unwise);
                let has_push_after = page.value(AFTER_KEY).is_some();
                Ok(Self { released: config, added: reading.added, has_push_after })
            }
            _ => Err(page.refused(&reading.misfits, findings.wrong)),
        }
    }
}

impl Deref for Settings {
    type Target = Config;

    fn deref(&self) -> &Config {
        &self.released
    }
}

impl From<Settings> for Config {
    fn from(settings: Settings) -> Self {
        settings.released
    }
}

/// Serves the released functions that take a [`Config`]. It lacks two facts, so this reads the added
/// keys from its file again, and infers from its warnings that `push_after` is set to its default.
impl From<Config> for Settings {
    fn from(config: Config) -> Self {
        let text = config.file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
        let added = text.and_then(|text| added::take(&mut DeTable::parse(&text).ok()?).ok());
        let has_push_after = config.push.after != Push::default().after
            || config.warnings.iter().any(|warning| warning.key == AFTER_KEY);
        Self { released: config, added: added.unwrap_or_default(), has_push_after }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = include_str!("../../cluster.toml");
    const NAME: &str = "[admin]\nname = ' Ann Lee '\n";
    const PUSH_AFTER: &str = "[push]\npush_after = '20s'\n";

    fn with(more: &str) -> Settings {
        let text = format!("{}\n{more}", EXAMPLE.replace("\n[admin]\n", "\n"));
        Settings::parse("my.toml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn each_setting_but_the_log_filter_needs_a_restart() {
        for changed in [NAME, PUSH_AFTER] {
            assert!(with("").needs_restart_for(&with(changed)), "{changed}");
            assert!(with(changed).needs_restart_for(&with("")), "{changed}");
        }
        // The first line moves the warnings.
        let text = format!("\n{}", EXAMPLE.replace("log = \"info\"", "log = \"debug\""));
        let louder = Settings::parse("my.toml", &text).unwrap();
        assert_eq!(louder.process.log, "debug");
        assert!(!with("").needs_restart_for(&louder));
    }

    #[test]
    fn a_wrong_admin_section_is_refused_with_its_key() {
        for (section, error) in [
            ("[admin]\nname = ''", "admin.name: must be 1 to 64 characters"),
            ("[admin]\nnme = 'Ann'", "expected one of `name`, `token`, `audit_log`"),
            ("[[admin]]\ntoken = 'a-token-for-tests-only'", "admin"),
        ] {
            let text = format!("{}\n{section}", EXAMPLE.replace("\n[admin]\n", "\n"));
            let refusal = Settings::parse("my.toml", &text).unwrap_err().to_string();
            assert!(refusal.contains(error), "{refusal}");
        }
    }

    #[test]
    fn a_chosen_time_for_pushes_holds_for_browsers() {
        assert!(with("").pushes_promptly());
        assert!(!with(PUSH_AFTER).pushes_promptly());
    }

    #[test]
    fn a_released_caller_with_a_config_gets_all_settings() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cluster.toml");
        let text = format!("{}\n{NAME}{PUSH_AFTER}", EXAMPLE.replace("\n[admin]\n", "\n"));
        std::fs::write(&file, &text).unwrap();
        let settings = Settings::from(Config::load(&file).unwrap());
        assert_eq!(settings.operator_name(), Some("Ann Lee"));
        assert_eq!(settings, Settings::load(&file).unwrap());
        toml::from_str::<Config>(&text).expect("`Config` accepts each released key by itself");
    }
}
