//! `rookery user`: manages accounts through the admin API of a running node.

mod departure;
mod export;
mod password;
mod theft;

use actors::ids::DeviceId;
use clap::{Args, Subcommand};
use hyper::Method;
use rookery::admin::AlertsView;
use rookery::rest::{Account, AccountBot, AccountDevice, AccountList, AccountState, LoginBy};
use serde_json::json;

use self::password::{NewPassword, PasswordOptions};
use super::admin::user_name::{path_of, typed_user, valid};
use super::admin::{AdminClient, AdminOptions, parse};
use super::output::{ago, align, size, time_left};
use super::{Failure, Outcome, say};

/// Arguments of `rookery user`.
#[derive(Args)]
pub(crate) struct Options {
    #[command(flatten)]
    admin: AdminOptions,
    #[command(subcommand)]
    command: UserCommand,
    /// Print the result as JSON. Lists have one object per line.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum UserCommand {
    /// Create an account, even while registration is closed.
    #[command(after_help = "Examples:\n  \
        rookery user add alice\n  \
        rookery user add alice --generate\n  \
        pass show chat/alice | rookery user add alice --password-stdin")]
    Add {
        /// Name of the new user. The name cannot be changed later.
        user: String,
        #[command(flatten)]
        password: PasswordOptions,
    },
    /// List users in alphabetical order, or search them.
    #[command(after_help = "Examples:\n  \
        rookery user list ann@example.org\n  \
        rookery user list --json | jq -r 'select(.state == \"locked\").user'")]
    List {
        /// Parts of the name, user name or mail address. Case and accents do not matter.
        words: Vec<String>,
    },
    /// Show one user.
    #[command(after_help = "Example: rookery user show alice")]
    Show {
        /// Name of the user.
        user: String,
    },
    /// Set a new password, remove the passkeys, and log the user out on all devices.
    ///
    /// For a stolen account, use `rookery user stolen`.
    #[command(after_help = "Example: rookery user password alice --generate")]
    Password {
        /// Name of the user.
        user: String,
        #[command(flatten)]
        password: PasswordOptions,
        /// Leave the passkeys valid.
        #[arg(long)]
        keep_passkeys: bool,
    },
    /// Lock a thief out of an account, and print a link with which its owner gets back in.
    ///
    /// Revokes the user's logins, devices, passkeys, invitations and password, and the links of the
    /// groups that the user administers. Recovery codes no longer sign in, but still open the
    /// backup. A closed account is reopened. After an interruption, run the command again.
    #[command(after_help = "Example: rookery user stolen alice")]
    Stolen {
        /// Name of the user.
        #[arg(value_parser = typed_user)]
        user: String,
    },
    /// Revoke or restore a user's permission to invite.
    #[command(after_help = "Example: rookery user invitations alice off")]
    Invitations {
        /// Name of the user.
        #[arg(value_parser = typed_user)]
        user: String,
        /// `off` also revokes all invitations of the user.
        #[arg(value_parser = ["on", "off"])]
        right: String,
    },
    /// Lock an account: log the user out everywhere and refuse new logins.
    ///
    /// Messages for the user are still stored. The bots of the user are locked, too.
    #[command(after_help = "Example: rookery user lock alice")]
    Lock {
        /// Name of the user.
        user: String,
    },
    /// Unlock an account.
    #[command(after_help = "Example: rookery user unlock alice")]
    Unlock {
        /// Name of the user.
        user: String,
    },
    /// Log a user out on all devices.
    #[command(after_help = "Example: rookery user logout alice")]
    Logout {
        /// Name of the user.
        user: String,
    },
    /// Save the data of an account as JSON Lines, even if it is locked.
    ///
    /// Encrypted messages stay encrypted. Only the user's devices can export their text.
    #[command(after_help = "Example: rookery user export alice --to alice.jsonl")]
    Export(export::Export),
    /// Lock an account, remove its devices, and hand its groups to other members.
    ///
    /// The user leaves all groups, and the links of the groups that the user administers are
    /// revoked. The mailbox is kept. After an interruption, run the command again.
    #[command(after_help = "Example: rookery user offboard alice --groups-to bob")]
    Offboard(departure::Offboard),
    /// Delete an account with its messages and its profile picture. This cannot be undone.
    ///
    /// Also deletes the bots of the user. Messages that the user has sent stay with their
    /// recipients. The name stays reserved. After an interruption, run the command again.
    #[command(after_help = "Example: rookery user delete alice --files")]
    Delete(departure::Delete),
    /// Send a user the problems of `rookery status` as chat messages, or list who gets them.
    #[command(after_help = "Example: rookery user alerts alice")]
    Alerts {
        /// Name of the user.
        #[arg(value_parser = typed_user)]
        user: Option<String>,
        /// Stop the alerts for this user.
        #[arg(long, requires = "user")]
        off: bool,
    },
    /// List the devices of a user, or remove one.
    #[command(after_help = "Example: rookery user devices alice --remove old-phone")]
    Devices {
        /// Name of the user.
        user: String,
        /// Remove this device and log it out. It keeps its messages.
        #[arg(long, value_name = "DEVICE")]
        remove: Option<String>,
    },
}

/// Runs a command about accounts.
pub(crate) async fn run(options: Options) -> Outcome {
    let client = AdminClient::connect(&options.admin).await?;
    execute(&client, options.command, options.json).await
}

async fn execute(client: &AdminClient, command: UserCommand, json: bool) -> Outcome {
    let done = |user: &str, what: &str| report(json, user, what, None);
    match command {
        UserCommand::Add { user, password } => {
            valid(&user)?;
            let NewPassword { password, is_generated } = password.read(&user)?;
            let body = json!({"user": user, "password": password});
            client.call(Method::POST, "/admin/users", Some(body)).await?;
            report(json, &user, "added", is_generated.then_some(&password));
        }
        UserCommand::List { words } => list(client, &words.join(" "), json).await?,
        UserCommand::Show { user } => {
            let shown = client.call(Method::GET, &path_of(&user)?, None).await?;
            if json { say(shown) } else { describe(&parse(shown)?) }
        }
        UserCommand::Password { user, password, keep_passkeys } => {
            let path = format!("{}/password", path_of(&user)?);
            let NewPassword { password, is_generated } = password.read(&user)?;
            let body = json!({"password": password, "keep_passkeys": keep_passkeys});
            client.call(Method::PUT, &path, Some(body)).await?;
            let passkeys = if keep_passkeys { "stay valid" } else { "are removed" };
            eprintln!("any passkeys of {user} {passkeys}");
            report(json, &user, "has a new password", is_generated.then_some(&password));
        }
        UserCommand::Lock { user } => change(client, &user, "lock", "locked", json).await?,
        UserCommand::Unlock { user } => change(client, &user, "unlock", "unlocked", json).await?,
        UserCommand::Logout { user } => {
            change(client, &user, "logout", "logged out on all devices", json).await?;
        }
        UserCommand::Stolen { user } => theft::end(client, &user, json).await?,
        UserCommand::Invitations { user, right } => {
            let (method, what) = match right.as_str() {
                "on" => (Method::PUT, "may invite"),
                _ => (Method::DELETE, "may not invite, and all invitations are revoked"),
            };
            client.call(method, &format!("{}/invitations", path_of(&user)?), None).await?;
            done(&user, what);
        }
        UserCommand::Alerts { user, off } => alerts(client, user, off, json).await?,
        UserCommand::Export(export) => export.run(client, json).await?,
        UserCommand::Offboard(offboard) => offboard.run(client, json).await?,
        UserCommand::Delete(delete) => delete.run(client, json).await?,
        UserCommand::Devices { user, remove: None } => {
            let account: Account = parse(client.call(Method::GET, &path_of(&user)?, None).await?)?;
            match json {
                true => account.devices.iter().for_each(|device| say(json!(device))),
                false => devices(&account.devices).into_iter().for_each(say),
            }
        }
        UserCommand::Devices { user, remove: Some(device) } => {
            let device = DeviceId::parse(&device)
                .map_err(|error| Failure::configuration(error.to_string()))?;
            let path = format!("{}/devices/{device}", path_of(&user)?);
            client.call(Method::DELETE, &path, None).await?;
            done(&user, &format!("no longer has device {device}"));
        }
    }
    Ok(())
}

async fn change(client: &AdminClient, user: &str, action: &str, done: &str, json: bool) -> Outcome {
    client.call(Method::POST, &format!("{}/{action}", path_of(user)?), None).await?;
    report(json, user, done, None);
    Ok(())
}

async fn alerts(client: &AdminClient, user: Option<String>, off: bool, json: bool) -> Outcome {
    let Some(user) = user else {
        let AlertsView { users } = parse(client.call(Method::GET, "/admin/alerts", None).await?)?;
        users
            .into_iter()
            .for_each(|user| if json { say(json!({"user": user})) } else { say(user) });
        return Ok(());
    };
    let (method, done) =
        if off { (Method::DELETE, "gets no alerts") } else { (Method::PUT, "gets alerts") };
    client.call(method, &format!("/admin/alerts/{user}"), None).await?;
    report(json, &user, done, None);
    Ok(())
}

/// Reports a change of an account, with the password if it was generated.
fn report(json: bool, user: &str, done: &str, password: Option<&String>) {
    if json {
        return say(json!({"user": user, "done": done, "password": password}));
    }
    eprintln!("user {user} {done}");
    if let Some(password) = password {
        eprintln!("password, shown only once:");
        say(password);
    }
}

async fn list(client: &AdminClient, words: &str, json: bool) -> Outcome {
    let mut rows = vec![
        ["user", "state", "login", "devices", "last seen", "files", "mail", "name"]
            .map(str::to_owned),
    ];
    let words: String = form_urlencoded::byte_serialize(words.as_bytes()).collect();
    let mut path = format!("/admin/users?q={words}");
    loop {
        let page = client.call(Method::GET, &path, None).await?;
        if json {
            page["users"].as_array().into_iter().flatten().for_each(say);
        }
        let AccountList { users, next } = parse(page)?;
        rows.extend(users.iter().filter(|_| !json).map(row));
        let Some(next) = next else { break };
        path = format!("/admin/users?q={words}&after={next}");
    }
    if !json {
        align(&rows).into_iter().for_each(say);
    }
    Ok(())
}

fn row(account: &Account) -> [String; 8] {
    let last = account.devices.iter().map(|device| device.last_seen_ms).max();
    let is_connected = account.devices.iter().any(|device| device.connected);
    [
        account.user.clone(),
        state(account).to_owned(),
        login(account),
        account.devices.len().to_string(),
        if is_connected { "connected".to_owned() } else { last.map_or("-".to_owned(), ago) },
        account.file_bytes.map_or_else(|| "-".to_owned(), size),
        account.mail.as_deref().unwrap_or("-").to_owned(),
        account.name.as_deref().unwrap_or("-").to_owned(),
    ]
}

const fn state(account: &Account) -> &'static str {
    match account.state {
        _ if account.also_locked => "closed, locked",
        _ if account.erased_at.is_some() => "closed",
        AccountState::Active => "active",
        AccountState::Locked => "locked",
        AccountState::Deleted => "deleted",
    }
}

fn login(account: &Account) -> String {
    if let Some(bot) = &account.bot {
        return format!("bot of {}", bot.owner);
    }
    let way = match account.login {
        LoginBy::Password => "password",
        LoginBy::Passkey => "passkey",
        LoginBy::Issuer => "issuer",
        LoginBy::Token => "token",
    };
    way.to_owned()
}

fn bot_state(bot: &AccountBot) -> String {
    let access = if bot.access == "read" { "reads everything" } else { "only writes" };
    let joined = if bot.joined { "" } else { ", has not joined" };
    let locked = if bot.owner_locked { ", locked with its owner" } else { "" };
    format!("{access}{joined}{locked}")
}

fn describe(account: &Account) {
    say(format_args!("user     {}", account.user));
    if let Some(name) = &account.name {
        say(format_args!("name     {name}"));
    }
    if let Some(mail) = &account.mail {
        say(format_args!("mail     {mail}"));
    }
    let left = account.erased_at.map(time_left);
    let unlock = if account.also_locked { "you unlock it and " } else { "" };
    let end = left.map(|left| format!("; deleted in {left}, unless {unlock}the user signs in"));
    say(format_args!("state    {}{}", state(account), end.unwrap_or_default()));
    say(format_args!("login    {}", login(account)));
    if let Some(bot) = &account.bot {
        say(format_args!("bot      {}", bot_state(bot)));
    }
    if let Some(by) = &account.invited_by {
        say(format_args!("invited  by {}", if by.is_empty() { "an operator" } else { by }));
    }
    if account.may_not_invite {
        say("invites  off");
    }
    if let Some(bytes) = account.file_bytes {
        say(format_args!("files    {}", size(bytes)));
    }
    say(format_args!("devices  {}", account.devices.len()));
    for line in devices(&account.devices) {
        say(format_args!("  {line}"));
    }
}

fn devices(devices: &[AccountDevice]) -> Vec<String> {
    let rows = devices
        .iter()
        .map(|device| [device.device.clone(), format!("last seen {}", ago(device.last_seen_ms))]);
    align(&rows.collect::<Vec<_>>())
}
