//! Domain: the public name of a server, as people type or paste it.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use rookery::admin::record_type;

/// Default port of https.
pub(crate) const HTTPS: u16 = 443;

/// DNS name in lower case, and the port that browsers use.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Domain {
    pub(crate) name: String,
    pub(crate) port: u16,
}

impl Domain {
    /// Returns the lines of a zone file that lead this name, and that of a node, to its machine.
    pub(crate) fn records(&self, node: &str, address: IpAddr) -> [String; 2] {
        let (name, record) = (&self.name, format!("{}  {address}", record_type(address)));
        let indent = " ".repeat(node.len() + 1);
        [format!("  {indent}{name}.  {record}"), format!("  {node}.{name}.  {record}")]
    }

    pub(crate) fn url(&self) -> String {
        format!("https://{self}")
    }
}

impl fmt::Display for Domain {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            HTTPS => f.write_str(&self.name),
            port => write!(f, "{}:{port}", self.name),
        }
    }
}

impl FromStr for Domain {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const NO_NAME: &str = "must be a DNS name such as chat.example.org, without a path; \
                               certificate and passkeys do not work with an IP address";
        if !text.is_ascii() {
            return Err("write an international name in its ASCII form, which begins with xn--");
        }
        let text = text.trim().to_ascii_lowercase();
        let text =
            text.trim_start_matches("https://").trim_start_matches("http://").trim_end_matches('/');
        let (name, port) = match text.split_once(':') {
            Some((name, port)) => {
                (name, port.parse().ok().filter(|port| *port > 0).ok_or(NO_NAME)?)
            }
            None => (text, HTTPS),
        };
        let name = name.trim_end_matches('.');
        let is_label = |label: &str| {
            (1..=63).contains(&label.len())
                && label.trim_matches('-') == label
                && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        let has_letter = name.bytes().any(|byte| byte.is_ascii_alphabetic());
        let is_name = name.len() <= 253 && has_letter && name.split('.').all(is_label);
        is_name.then(|| Self { name: name.to_owned(), port }).ok_or(NO_NAME)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pasted_names_are_accepted_and_others_refused() {
        for text in ["chat.test", " HTTPS://Chat.Test/ ", "http://chat.test.", "chat.test:443"] {
            assert_eq!(text.parse::<Domain>().unwrap().url(), "https://chat.test");
        }
        for text in [
            "",
            "..",
            "127.0.0.1",
            "[::1]",
            "a.test/chat",
            "*.test",
            "a\".test",
            "ü.test",
            "a.test:0",
        ] {
            assert!(text.parse::<Domain>().is_err(), "{text}");
        }
    }
}
