//! Heartbeat: `rookery setup --heartbeat`, which names the outside service that the nodes call.

use std::str::FromStr;

use hyper::Method;
use serde_json::json;
use url::Url;

use super::Options;
use crate::cli::admin::AdminClient;
use crate::cli::{Failure, Outcome};

const PATH: &str = "/admin/heartbeat";

/// Value of the option.
#[derive(Clone)]
pub(super) enum Heartbeat {
    Off,
    To(Url),
}

impl FromStr for Heartbeat {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match Url::parse(text) {
            _ if text.trim().eq_ignore_ascii_case("off") => Ok(Self::Off),
            Ok(url) if !url.username().is_empty() => Err("a URL with a user name is not supported"),
            Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(Self::To(url)),
            _ => Err("must be `off`, or a URL such as https://hc-ping.com/YOUR-CHECK"),
        }
    }
}

/// Tells the nodes the value of the option, if it is given.
pub(super) async fn set(options: &Options, admin: &AdminClient) -> Outcome {
    match &options.heartbeat {
        None => {}
        Some(Heartbeat::Off) => {
            admin.call(Method::DELETE, PATH, None).await?;
            options.tell("ok  the heartbeat has ended");
        }
        Some(Heartbeat::To(url)) => {
            let stored = admin.call(Method::PUT, PATH, Some(json!({"url": url.as_str()}))).await;
            stored.map_err(|failure| {
                let message =
                    format!("{}\n  to do: check the URL, and repeat the command", failure.message);
                Failure { message, ..failure }
            })?;
            options.tell(format!(
                "ok  {} has got a heartbeat. It gets one every 30 s while `rookery status` has no error \
                 and no warning",
                url.host_str().unwrap_or_default()
            ));
        }
    }
    Ok(())
}
