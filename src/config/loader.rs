//! Loader: reads the text of `cluster.toml`, completes its values and validates them.

use std::path::Path;

use super::paths::Bases;
use super::problem::Page;
use super::{Config, ConfigError, Node, Secret, check, published_secrets};

impl Config {
    /// Reads and validates a file, and makes its paths absolute. The error lists every wrong line.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        let file = path.display().to_string();
        let read = std::fs::read_to_string(path).and_then(|text| Ok((text, Bases::of(path)?)));
        match read {
            Ok((text, bases)) => {
                let config = Self::read(&file, &text, Some(&bases))?;
                Ok(Self { file: Some(bases.working.join(path)), ..config })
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
        new.process.log.clone_from(&self.process.log);
        new.warnings.clone_from(&self.warnings);
        new != *self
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
                Ok(config)
            }
            _ => Err(page.refused(&reading.misfits, findings.wrong)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = include_str!("../../cluster.toml");
    const NAME: &str = "[admin]\nname = ' Ann Lee '\n";
    const PUSH_AFTER: &str = "[push]\npush_after = '20s'\n";

    fn with(more: &str) -> Config {
        let text = format!("{}\n{more}", EXAMPLE.replace("\n[admin]\n", "\n"));
        Config::parse("my.toml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn each_setting_but_the_log_filter_needs_a_restart() {
        for changed in [NAME, PUSH_AFTER] {
            assert!(with("").needs_restart_for(&with(changed)), "{changed}");
            assert!(with(changed).needs_restart_for(&with("")), "{changed}");
        }
        // The first line moves the warnings.
        let text = format!("\n{}", EXAMPLE.replace("log = \"info\"", "log = \"debug\""));
        let louder = Config::parse("my.toml", &text).unwrap();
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
            let refusal = Config::parse("my.toml", &text).unwrap_err().to_string();
            assert!(refusal.contains(error), "{refusal}");
        }
    }

    #[test]
    fn a_chosen_time_for_pushes_holds_for_browsers() {
        assert!(with("").pushes_promptly());
        assert!(!with(PUSH_AFTER).pushes_promptly());
    }

    #[test]
    fn the_name_of_the_operator_is_trimmed() {
        assert_eq!(with(NAME).operator_name(), Some("Ann Lee"));
    }
}
