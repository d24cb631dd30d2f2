//! Link: the address that *Add a bot* gives, `SERVER/chat/#bot/USER.RANDOM/ACCESS[/PROOF]`.

use rookery_client::http;

/// Right of a bot in groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Write,
    Read,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Link {
    /// Address of the server, without a path.
    pub(crate) server: String,
    pub(crate) user: String,
    pub(crate) secret: String,
    pub(crate) access: Access,
    /// Hash of the owner's keys, with a key for the answer. No node knows it.
    pub(crate) proof: Option<String>,
}

/// Number of characters in a proof.
const PROOF_LENGTH: usize = 43;

impl Link {
    /// Reads a link, also with the quotes or brackets of a copied text. The error is for the user.
    pub(crate) fn parse(typed: &str) -> Result<Self, &'static str> {
        const CUT: &str = "the link is incomplete: copy all of it, and put it in quotes";
        let typed = typed.trim_matches(|c: char| c.is_whitespace() || "'\"<>‘’“”".contains(c));
        let Some((page, fragment)) = typed.split_once("#bot/") else {
            return Err("this is no link for a bot: create one with Add a bot in the web chat, \
                        or with `rookery bot add`, and put it in quotes");
        };
        let (scheme, _) = page.split_once("://").ok_or(CUT)?;
        let server = format!("{scheme}://{}", http::host_of(page).ok_or(CUT)?);
        let mut parts = fragment.split('/');
        let secret = parts.next().unwrap_or_default();
        let (user, _) = secret.rsplit_once('.').ok_or(CUT)?;
        let access = match parts.next() {
            Some("write") => Access::Write,
            Some("read") => Access::Read,
            _ => return Err(CUT),
        };
        let proof = parts.next().map(str::to_owned);
        if proof.as_ref().is_some_and(|proof| proof.len() != PROOF_LENGTH) {
            return Err(CUT);
        }
        Ok(Self { server, user: user.to_owned(), secret: secret.to_owned(), access, proof })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copied_link_is_read_and_a_cut_one_is_refused() {
        let whole =
            format!("https://chat.example:8443/chat/#bot/my.bot.X1/read/{}", "A".repeat(43));
        let link = Link::parse(&format!(" '{whole}'\n")).unwrap();
        assert_eq!((&*link.server, &*link.user), ("https://chat.example:8443", "my.bot"));
        assert_eq!((&*link.secret, link.access), ("my.bot.X1", Access::Read));
        let valid: Vec<_> =
            (0..whole.len()).filter(|end| Link::parse(&whole[..*end]).is_ok()).collect();
        assert_eq!(valid, [whole.len() - 44], "only the link without a proof is complete");
    }
}
