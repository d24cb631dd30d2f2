//! Admin: validates the section `[admin]`, and warns about open admin listeners.

use super::super::Config;
use super::super::problem::Findings;

/// Validates the token and the audit log.
pub(super) fn check(findings: &mut Findings, config: &Config) {
    if let Some(token) = &config.admin.token {
        let token = token.reveal();
        if !(16..=1_024).contains(&token.len()) {
            findings.wrong("admin.token", format!("must be 16 to 1024 bytes, not {}", token.len()));
        } else if !token.bytes().all(|b| b.is_ascii_graphic()) {
            let what = "must have only visible ASCII characters and no spaces: it is sent in an HTTP \
                        header";
            findings.wrong("admin.token", what);
        }
    }
    if config.admin.audit_log.as_ref().is_some_and(|path| path.as_os_str().is_empty()) {
        findings
            .wrong("admin.audit_log", "must be a file, not \"\"; remove the line for no audit log");
    }
    for (i, node) in (1..).zip(&config.nodes) {
        if config.admin.token.is_none() && !node.admin_listen.ip().is_loopback() {
            let what = "lets other machines read metrics and cluster status without a token; set \
                        admin.token or use 127.0.0.1";
            findings.unwise(format!("node[{i}].admin_listen"), what);
        }
    }
}
