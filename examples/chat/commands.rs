//! Chat commands: parses lines that begin with a slash, and executes them.

use std::ops::RangeInclusive;

use rookery_client::{
    Client, Device, Group, GroupRefused, Listed, Posters, Profile, Progress, Role, Update,
};
use rookery_client_encryption::Encryption;
use tokio::sync::mpsc;

use super::conversation::{conversation_of, exceptions};
use super::deleted_messages::erase;
use super::encryption;
use super::files::TransferEnd;
use super::help::HELP;
use super::history::Page;
use super::{Chat, Moment, large_groups, one_line, recovery};

/// Progress of a member, with the ranges of `seq` that the member never got.
type MemberProgress = (Progress, Vec<RangeInclusive<u64>>);

/// Parsed input line.
pub(super) enum InputLine {
    Message(String),
    Command(Command),
    /// Invalid command, with an explanation.
    Wrong(String),
}

pub(super) enum Command {
    Help,
    To(String),
    Groups,
    Create { title: String, members: Vec<String> },
    Who,
    Add { users: Vec<String>, is_confirmed: bool },
    Encrypt { is_confirmed: bool },
    Remove(Vec<String>),
    Role(String, Role),
    Title(String),
    Post(Posters),
    Link { on: bool },
    Join(String),
    Leave,
    Block(String),
    Unblock(String),
    Blocked,
    Devices,
    Logout(String),
    LogoutOthers,
    Trust(String, String),
    Verify(String, bool),
    Name(String),
    Delete,
    Vanish(u32, String),
    File(String),
    Save(String),
    Cancel,
    Recovery(recovery::Command),
}

/// Result of a command that a node has answered.
pub(super) enum Outcome {
    Made {
        conv: String,
        title: String,
    },
    Groups {
        list: Vec<Listed>,
        shown: bool,
    },
    /// Members, their progress, and the users with keys.
    Who(Group, Vec<MemberProgress>, Vec<String>),
    /// Text to show.
    Output(String),
    Transferred(TransferEnd),
    Backup(Result<Page, String>),
    Done,
    Refused(GroupRefused),
}

impl From<GroupRefused> for Outcome {
    fn from(refused: GroupRefused) -> Self {
        Self::Refused(refused)
    }
}

/// Parses a line. A path such as `/etc/hosts` is a message, not a command.
pub(super) fn read(line: &str) -> InputLine {
    if let Some(rest) = line.strip_prefix("//") {
        return InputLine::Message(format!("/{rest}"));
    }
    let word = line.split_whitespace().next().unwrap_or_default();
    let letters = |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase());
    let Some(name) = word.strip_prefix('/').filter(|name| name.split('-').all(letters)) else {
        if recovery::ends_with_code(line) {
            return InputLine::Wrong(
                "not sent: keep this code secret, or type /recover CODE".into(),
            );
        }
        return InputLine::Message(line.to_owned());
    };
    let rest = line[word.len()..].trim();
    match command(name, rest) {
        Some(command) => InputLine::Command(command),
        None => {
            let known = HELP.iter().find(|help| help.split_whitespace().any(|part| part == word));
            let help = known.copied().unwrap_or("/help lists all commands; // sends a slash");
            InputLine::Wrong(format!("invalid command {word}: {help}"))
        }
    }
}

fn command(name: &str, rest: &str) -> Option<Command> {
    let names = || -> Vec<String> { rest.split_whitespace().map(str::to_owned).collect() };
    let some = || Some(names()).filter(|names| !names.is_empty());
    let one = || match &names()[..] {
        [name] => Some(name.clone()),
        _ => None,
    };
    Some(match name {
        "help" => Command::Help,
        "groups" => Command::Groups,
        "who" => Command::Who,
        "leave" => Command::Leave,
        "blocked" => Command::Blocked,
        "devices" => Command::Devices,
        "logout" => Command::Logout(one()?),
        "logout-others" => Command::LogoutOthers,
        "trust" => {
            let (device, digits) = rest.split_once(' ')?;
            Command::Trust(device.to_owned(), digits.to_owned())
        }
        "verify" => match &names()[..] {
            [name] => Command::Verify(name.clone(), false),
            [name, same] if same == "same" => Command::Verify(name.clone(), true),
            _ => return None,
        },
        "delete" => Command::Delete,
        "vanish" => {
            let (seconds, text) = rest.split_once(' ')?;
            Command::Vanish(seconds.parse().ok()?, text.trim().to_owned())
        }
        "file" if !rest.is_empty() => Command::File(rest.to_owned()),
        "save" => Command::Save(rest.to_owned()),
        "cancel" => Command::Cancel,
        "block" => Command::Block(one()?),
        "unblock" => Command::Unblock(one()?),
        "name" if !rest.is_empty() => Command::Name(rest.to_owned()),
        "to" => Command::To(one()?),
        "add" | "add-anyway" => Command::Add { users: some()?, is_confirmed: name != "add" },
        "encrypt" if ["", "yes"].contains(&rest) => {
            Command::Encrypt { is_confirmed: rest == "yes" }
        }
        "remove" => Command::Remove(some()?),
        "admin" => Command::Role(one()?, Role::Admin),
        "member" => Command::Role(one()?, Role::Member),
        "post" if rest == "all" => Command::Post(Posters::All),
        "post" if rest == "admins" => Command::Post(Posters::Admins),
        "link" if rest.is_empty() => Command::Link { on: true },
        "link" if rest == "off" => Command::Link { on: false },
        // A secret has only letters and digits, so it also stands at the end of an address.
        "join" => {
            let secret = rest.rsplit(|c: char| !c.is_ascii_alphanumeric()).next();
            Command::Join(secret.filter(|secret| !secret.is_empty())?.to_owned())
        }
        "title" if !rest.is_empty() => Command::Title(rest.to_owned()),
        "create" if !rest.is_empty() => {
            let (title, members) = rest.rsplit_once(" with ").unwrap_or((rest, ""));
            let members = members.split_whitespace().map(str::to_owned).collect();
            Command::Create { title: title.trim().to_owned(), members }
        }
        _ => Command::Recovery(recovery::command(name, rest)?),
    })
}

/// Requests the titles of the user's groups, without showing anything.
pub(super) fn learn_titles(client: &Client, moments: &mpsc::Sender<Moment>) {
    let (client, moments) = (client.clone(), moments.clone());
    tokio::spawn(async move {
        if let Ok(list) = client.groups().await {
            let _ = moments.send(Moment::Done(Outcome::Groups { list, shown: false })).await;
        }
    });
}

fn ask<F>(client: &Client, moments: &mpsc::Sender<Moment>, what: impl FnOnce(Client) -> F)
where
    F: Future<Output = Result<Outcome, GroupRefused>> + Send + 'static,
{
    let (moments, asked) = (moments.clone(), what(client.clone()));
    tokio::spawn(async move {
        let outcome = asked.await.unwrap_or_else(Outcome::from);
        let _ = moments.send(Moment::Done(outcome)).await;
    });
}

impl Chat {
    /// Executes a command, or sends a request to a node. Returns the lines to show at once. The
    /// answer of the node follows as `Moment::Done`.
    pub(super) fn execute(
        &mut self,
        command: Command,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> Result<Vec<String>, String> {
        match command {
            Command::Help => Ok(self.notes(HELP.iter().map(|line| (*line).to_owned()))),
            Command::To(name) => {
                let conv = self.conv_of(&name)?;
                Ok(self.go_to(&conv, client, moments))
            }
            Command::Groups => self.ask(client, moments, async |client: Client| {
                let list = client.groups().await?;
                Ok(Outcome::Groups { list, shown: true })
            }),
            Command::Create { title, members } => {
                self.ask(client, moments, async move |client: Client| {
                    let members: Vec<&str> = members.iter().map(String::as_str).collect();
                    let group = client.create_group(&title, &members).await?;
                    Ok(Outcome::Made { conv: format!("g:{group}"), title })
                })
            }
            Command::Join(secret) => self.ask(client, moments, async move |client: Client| {
                let group = client.join_group(&secret).await?;
                let title = client.group(&group).await?.title;
                Ok(Outcome::Made { conv: format!("g:{group}"), title })
            }),
            Command::Delete => {
                let mid = self.conversation.newest_mine();
                let mid = mid.ok_or("you have no message here that could be deleted")?;
                let conv = self.conversation.conv.clone();
                self.ask(client, moments, |client| erase(client, conv, mid))
            }
            Command::Vanish(seconds, text) => {
                self.send(&text, Some(seconds), client, moments);
                Ok(Vec::new())
            }
            Command::File(path) => Ok(self.send_file(&path, client, moments)),
            Command::Save(file) => self.save_file(&file, client, moments),
            Command::Recovery(command) => self.execute_recovery(command, client, moments),
            Command::Cancel => {
                let count = self.transfers.cancel();
                Ok(self.notes([format!("stopped transfers: {count}")]))
            }
            Command::Block(_)
            | Command::Unblock(_)
            | Command::Blocked
            | Command::Devices
            | Command::Logout(_)
            | Command::LogoutOthers
            | Command::Trust(..)
            | Command::Verify(..)
            | Command::Name(_) => {
                let encryption = self.encryption.clone();
                self.ask(client, moments, async move |client: Client| {
                    of_account(&client, encryption, command).await
                })
            }
            command => {
                let group = self
                    .conversation
                    .group()
                    .ok_or("the open conversation is not a group: open one with /to")?;
                let (group, encryption) = (group.to_owned(), self.encryption.clone());
                self.ask(client, moments, async move |client: Client| {
                    in_group(&client, encryption, &group, command).await
                })
            }
        }
    }

    pub(super) fn ask<F>(
        &mut self,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
        what: impl FnOnce(Client) -> F,
    ) -> Result<Vec<String>, String>
    where
        F: Future<Output = Result<Outcome, GroupRefused>> + Send + 'static,
    {
        self.asking += 1;
        ask(client, moments, what);
        Ok(Vec::new())
    }

    fn conv_of(&self, name: &str) -> Result<String, String> {
        let Some(number) = name.strip_prefix('#') else {
            return Ok(conversation_of(name));
        };
        let at = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
        let listed = at.and_then(|at| self.listed.get(at));
        listed.cloned().ok_or_else(|| format!("{name} is not in the list: run /groups first"))
    }

    /// Opens a conversation. Returns the lines that were missed there.
    fn go_to(
        &mut self,
        conv: &str,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> Vec<String> {
        self.open(conv);
        self.watch.renew(client, self.conversation.peer(), moments);
        self.check_protection(moments);
        let mut lines = vec![format!("* conversation: {}", self.conversation.name())];
        lines.append(&mut self.conversation.missed);
        lines
    }

    /// Handles the answer to a command. Returns the lines to show, or the reason of a refusal.
    pub(super) fn done(
        &mut self,
        outcome: Outcome,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> Result<Vec<String>, String> {
        let unasked = matches!(outcome, Outcome::Groups { shown: false, .. });
        self.asking = self.asking.saturating_sub(usize::from(!unasked));
        match outcome {
            Outcome::Made { conv, title } => {
                if self.of(&conv).title.replace(one_line(&title)).is_none() {
                    self.coming.insert(conv.clone());
                }
                Ok(self.go_to(&conv, client, moments))
            }
            Outcome::Groups { list, shown } => Ok(self.list(list, shown)),
            Outcome::Who(group, progress, readers) => {
                self.of(&format!("g:{}", group.group)).title = Some(one_line(&group.title));
                Ok(self.notes(who(&group, &progress, &readers)))
            }
            Outcome::Output(line) => Ok(self.notes([line])),
            Outcome::Transferred(ended) => self.transferred(ended),
            Outcome::Backup(page) => Ok(self.show_page(page?)),
            Outcome::Done => Ok(Vec::new()),
            Outcome::Refused(refused) => Err(refused.to_string()),
        }
    }

    fn list(&mut self, list: Vec<Listed>, shown: bool) -> Vec<String> {
        let mut lines = Vec::new();
        self.listed.clear();
        for Listed { group, title, role } in list {
            let (conv, title) = (format!("g:{group}"), one_line(&title));
            let admin = if role == Role::Admin { ", you are an admin" } else { "" };
            lines.push(format!("#{} “{title}” ({conv}{admin})", self.listed.len() + 1));
            self.of(&conv).title = Some(title);
            self.listed.push(conv);
        }
        if !shown {
            return Vec::new();
        }
        if lines.is_empty() {
            lines.push("you are not a member of any group".to_owned());
        }
        self.notes(lines)
    }

    pub(super) fn notes(&mut self, lines: impl IntoIterator<Item = String>) -> Vec<String> {
        lines.into_iter().map(|line| self.conversation.note(line)).collect()
    }
}

async fn in_group(
    client: &Client,
    encryption: Option<Encryption>,
    group: &str,
    command: Command,
) -> Result<Outcome, GroupRefused> {
    match command {
        Command::Who => {
            let conv = format!("g:{group}");
            let (info, progress) =
                tokio::try_join!(client.group(group), client.receipts_with_expired(&conv))?;
            let readers = encryption.map(|it| it.readers(&conv)).unwrap_or_default();
            return Ok(Outcome::Who(info, progress, readers));
        }
        Command::Add { users, is_confirmed } => {
            if let Some(encryption) = encryption {
                large_groups::prepare_addition(client, &encryption, group, &users, is_confirmed)
                    .await?;
            }
            client.add_to_group(group, &borrow(&users)).await?;
        }
        Command::Encrypt { is_confirmed } => {
            return large_groups::encrypt(encryption, group, is_confirmed).await;
        }
        Command::Remove(users) => {
            client.remove_from_group(group, &borrow(&users)).await?;
            if let Some(Err(fault)) = encryption.map(|it| it.removed_members(group, &users)) {
                return Ok(Outcome::Output(fault.message));
            }
        }
        Command::Role(user, role) => client.set_role(group, &user, role).await?,
        Command::Title(title) => {
            let update = Update { title: Some(title), ..Update::default() };
            client.update_group(group, &update).await?;
        }
        Command::Post(post) => {
            let update = Update { post: Some(post), ..Update::default() };
            client.update_group(group, &update).await?;
        }
        Command::Link { on: true } => {
            let link = client.create_group_link(group).await?;
            let text = link.url.unwrap_or_else(|| format!("/join {}", link.secret));
            return Ok(Outcome::Output(format!("everyone with this link can join: {text}")));
        }
        Command::Link { on: false } => client.end_group_link(group).await?,
        Command::Leave => client.leave_group(group).await?,
        // All other commands work without an open group.
        Command::Help | Command::To(_) | Command::Groups | Command::Create { .. } => {}
        Command::Join(_) | Command::Recovery(_) => {}
        Command::Block(_) | Command::Unblock(_) | Command::Blocked | Command::Name(_) => {}
        Command::Devices | Command::Logout(_) | Command::Trust(..) | Command::Verify(..) => {}
        Command::LogoutOthers | Command::Delete | Command::Vanish(..) => {}
        Command::File(_) | Command::Save(_) | Command::Cancel => {}
    }
    Ok(Outcome::Done)
}

async fn of_account(
    client: &Client,
    encryption: Option<Encryption>,
    command: Command,
) -> Result<Outcome, GroupRefused> {
    Ok(Outcome::Output(match command {
        Command::Block(name) => {
            client.block(&name).await?;
            format!("{name} is blocked")
        }
        Command::Unblock(name) => {
            client.unblock(&name).await?;
            format!("{name} is not blocked")
        }
        Command::Blocked => match client.blocked().await?.as_slice() {
            [] => "no blocked users".to_owned(),
            names => format!("blocked users: {}", names.join(", ")),
        },
        Command::Devices => {
            let devices = client.devices().await?;
            let mut lines: Vec<String> = devices.iter().map(described).collect();
            lines.extend(encryption.map(|encryption| encryption::devices(&encryption)));
            format!("devices: {}", lines.join("; "))
        }
        Command::Trust(device, digits) => {
            let encryption = encryption.ok_or_else(encryption::off)?;
            encryption::trust(&encryption, &device, &digits).await?
        }
        Command::Verify(user, is_same) => {
            let encryption = encryption.ok_or_else(encryption::off)?;
            encryption::verify(&encryption, &user, is_same).await?
        }
        Command::Logout(device) => {
            encryption::log_out(client, encryption, &device).await?;
            format!("{device} is logged out")
        }
        Command::LogoutOthers => {
            client.logout_others().await?;
            "all other devices are logged out".to_owned()
        }
        Command::Name(name) => {
            let profile = Profile { name: Some(name), ..Profile::default() };
            let name = client.describe(&profile).await?.name.unwrap_or_default();
            format!("other users see your name as {}", one_line(&name))
        }
        _ => return Ok(Outcome::Done),
    }))
}

fn described(device: &Device) -> String {
    let label = device.label.as_deref().map(|label| format!(" ({})", one_line(label)));
    let state = match device {
        Device { current: true, .. } => ", this one",
        Device { connected: true, .. } => ", connected",
        _ => "",
    };
    format!("{}{}{state}", device.device, label.unwrap_or_default())
}

fn borrow(names: &[String]) -> Vec<&str> {
    names.iter().map(String::as_str).collect()
}

fn who(group: &Group, progress: &[MemberProgress], readers: &[String]) -> Vec<String> {
    let mut lines = vec![format!("“{}”, {} members:", one_line(&group.title), group.members.len())];
    for member in &group.members {
        let admin = if member.role == Role::Admin { ", admin" } else { "" };
        let far = progress.iter().find(|(far, _)| far.user == member.user);
        let far = far.map(|(Progress { delivered, read, .. }, expired)| {
            format!(": received up to {delivered}, read up to {read}{}", exceptions(expired))
        });
        let name = member.name.as_deref().map(|name| format!(" ({})", one_line(name)));
        let (user, name) = (&member.user, name.unwrap_or_default());
        lines.push(format!("{user}{name}{admin}{}", far.unwrap_or_default()));
    }
    let hidden = readers.iter().filter(|user| !group.members.iter().any(|it| it.user == **user));
    lines.extend(
        hidden.map(|user| format!("{}: can read, but is not listed by the server", one_line(user))),
    );
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_can_have_a_hyphen() {
        assert!(matches!(read("/logout-others"), InputLine::Command(Command::LogoutOthers)));
    }

    #[test]
    fn digits_can_contain_spaces() {
        let InputLine::Command(Command::Trust(device, digits)) = read("/trust phone 4821 0937 1")
        else {
            panic!("not understood");
        };
        assert_eq!((device.as_str(), digits.as_str()), ("phone", "4821 0937 1"));
        assert!(matches!(read("/trust phone"), InputLine::Wrong(why) if why.contains("DIGITS")));
    }

    #[test]
    fn a_contact_is_verified_only_with_a_second_word() {
        let verify = |line| match read(line) {
            InputLine::Command(Command::Verify(user, is_same)) => Some((user, is_same)),
            _ => None,
        };
        assert_eq!(verify("/verify bob"), Some(("bob".to_owned(), false)));
        assert_eq!(verify("/verify bob same"), Some(("bob".to_owned(), true)));
        assert_eq!(verify("/verify bob no"), None);
    }
}
