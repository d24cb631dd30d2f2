//! Theft of an account: `rookery user stolen`.

use hyper::Method;
use rookery::rest::{Account, AccountState, NewLink};
use serde_json::json;

use crate::cli::admin::user_name::path_of;
use crate::cli::admin::{AdminClient, parse};
use crate::cli::output::{show_qr_code, time_left};
use crate::cli::{Outcome, say};

/// Locks the thief out. Standard output gets only the address of the reset link.
pub(super) async fn end(client: &AdminClient, user: &str, json: bool) -> Outcome {
    let path = path_of(user)?;
    let link = client.call(Method::POST, &format!("{path}/stolen"), None).await?;
    if json {
        say(json!({"user": user, "done": "secured", "link": link}));
        return Ok(());
    }
    eprintln!("ended: all logins, devices, passkeys and links of {user}, and the password");
    if let Some(expires_at) = link["expires_at"].as_u64() {
        let link: NewLink = parse(link)?;
        show_qr_code(&link);
        eprintln!("this link opens the account of {user}, once, within {}:", time_left(expires_at));
        say(&link.url);
        eprintln!(
            "{user} should open it in a new browser: only there, chats that the thief has deleted come back"
        );
    } else {
        eprintln!("this server does not sign {user} in: also end the sessions at your provider");
    }
    eprintln!("{user} then goes on with step 2 of Settings, Devices, \"My phone was stolen\"");
    let account: Account = parse(client.call(Method::GET, &path, None).await?)?;
    if account.state == AccountState::Locked {
        eprintln!("the account is still locked: run `rookery user unlock {user}`");
    }
    Ok(())
}
