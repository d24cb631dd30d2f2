//! Proxy: prints the settings that lead a web server or a tunnel to the node. They are those in `ops/`.

use std::net::{Ipv4Addr, SocketAddr};

use clap::ValueEnum;

use super::Options;
use crate::cli::installation::domain::Domain;

/// Name of the server in the examples.
const NAME: &str = "chat.example.org";
/// Address of the node in the examples.
const NODE: &str = "127.0.0.1:8080";

/// Reverse proxy in front of the node.
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Proxy {
    Caddy,
    Nginx,
    Traefik,
    Cloudflared,
}

impl Proxy {
    /// Returns the name of the program, and its example.
    const fn example(self) -> (&'static str, &'static str) {
        match self {
            Self::Caddy => ("caddy", include_str!("../../../ops/Caddyfile")),
            Self::Nginx => ("nginx", include_str!("../../../ops/nginx.conf")),
            Self::Traefik => ("traefik", include_str!("../../../ops/traefik.yaml")),
            Self::Cloudflared => ("cloudflared", include_str!("../../../ops/cloudflared.yaml")),
        }
    }

    fn is_installed(self) -> bool {
        let path = std::env::var_os("PATH").unwrap_or_default();
        std::env::split_paths(&path).any(|folder| folder.join(self.example().0).is_file())
    }

    /// Returns the example for a server. Its first paragraph is for those who edit it by hand.
    fn settings(self, domain: &Domain, node: SocketAddr) -> String {
        let (_, example) = self.example();
        let text = example.split_once("\n\n").map_or(example, |(_, rest)| rest);
        let Domain { name, port } = domain;
        text.replace("443 ssl", &format!("{port} ssl"))
            .replace(NODE, &node.to_string())
            .replace(NAME, name)
            .replace(&format!("\n{name} {{"), &format!("\n{domain} {{"))
    }
}

/// Prints the settings of the named proxy, or else of the installed ones, or else of all.
pub(super) fn explain(options: &Options, listen: SocketAddr) {
    let all = Proxy::value_variants();
    let installed: Vec<Proxy> = all.iter().copied().filter(|it| it.is_installed()).collect();
    let chosen = match &options.proxy {
        Some(proxy) => std::slice::from_ref(proxy),
        None if installed.is_empty() => all,
        None => &installed,
    };
    let node = if listen.ip().is_unspecified() {
        (Ipv4Addr::LOCALHOST, listen.port()).into()
    } else {
        listen
    };
    for proxy in chosen {
        let (name, settings) = (proxy.example().0, proxy.settings(&options.domain, node));
        options.tell(format!("\n# ---- settings for {name} ----\n{settings}# ---- end ----\n"));
    }
    if options.proxy.is_none() && chosen.len() < all.len() {
        options.tell(
            "for the settings of another proxy, add --proxy caddy, nginx, traefik or cloudflared",
        );
    }
    if listen.ip().is_unspecified() {
        options.tell(format!("for a proxy in a container or on another machine, replace {} by an address of this one", node.ip()));
    }
    if listen.ip().is_loopback() {
        options.tell(format!(
            "a proxy in a container or on another machine cannot reach {listen}: for such a proxy, \
             repeat this command with --listen and an address that it reaches"
        ));
    } else {
        options.tell(format!(
            "warning: {listen} has no encryption\n  to do: let only the proxy reach that port"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_example_gets_the_name_and_the_address_of_the_node() {
        let (domain, node) = ("talk.test:8443".parse().unwrap(), "10.0.0.7:9000".parse().unwrap());
        for proxy in Proxy::value_variants() {
            let text = proxy.settings(&domain, node);
            assert!(text.contains("talk.test") && text.contains("10.0.0.7:9000"), "{text}");
            assert!(
                !text.contains(NAME) && !text.contains(NODE) && !text.contains(":443"),
                "{text}"
            );
        }
        assert!(Proxy::Caddy.settings(&domain, node).contains("\ntalk.test:8443 {"));
    }
}
