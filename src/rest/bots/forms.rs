//! Bot forms: bodies of the requests and answers.

use actors::message::bots::{Bot, BotAccess};
use actors::message::group::LinkHash;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::accounts::FoundBot;
use crate::api::{Problem, input};
use crate::protocol::group_links;
use crate::protocol::schemas::{Device, Group, User};
use crate::rest::accounts::TokenResponse;
use crate::rest::links::NewLink;

/// Maximum number of commands of a bot.
const COMMANDS_MAX: usize = 100;
/// Maximum length of a command, in characters.
const COMMAND_MAX: usize = 32;
/// Maximum length of a command's description, in characters.
const DESCRIPTION_MAX: usize = 256;

/// Commands, each with its description.
type Commands = Vec<(Box<str>, Box<str>)>;

/// Settings of a new bot.
#[derive(Deserialize, ToSchema)]
pub(super) struct CreateBotRequest<'a> {
    /// Name of the bot's account. The name cannot be changed later.
    #[serde(borrow)]
    #[schema(value_type = User)]
    pub(super) user: Option<&'a RawValue>,
    /// Display name, at most 128 bytes.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 128)]
    pub(super) name: Option<&'a RawValue>,
    /// Access to groups. The default is `write`. The access cannot be changed later.
    #[serde(borrow)]
    #[schema(value_type = Option<Access>)]
    pub(super) access: Option<&'a RawValue>,
    /// Groups that the bot enters when it joins, at most 8. The caller must be an admin of each.
    #[serde(borrow)]
    #[schema(value_type = Option<Vec<Group>>)]
    pub(super) groups: Option<&'a RawValue>,
    /// Lifetime of the link in days, 1 to 90. The default is 7.
    #[serde(borrow)]
    #[schema(value_type = Option<u16>, minimum = 1, maximum = 90)]
    pub(super) days: Option<&'a RawValue>,
}

/// Lifetime of a new link of a bot.
#[derive(Deserialize, ToSchema)]
pub(super) struct BotLinkRequest<'a> {
    /// Lifetime in days, 1 to 90. The default is 7.
    #[serde(borrow)]
    #[schema(value_type = Option<u16>, minimum = 1, maximum = 90)]
    pub(super) days: Option<&'a RawValue>,
}

/// Secret of a bot's link, and the bot's new key.
#[derive(Deserialize, ToSchema)]
pub(super) struct BotJoinRequest<'a> {
    /// Secret of the link.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) secret: Option<&'a RawValue>,
    /// Random key that the bot has chosen: 32 to 128 visible ASCII characters.
    #[serde(borrow)]
    #[schema(value_type = String, pattern = "^[!-~]{32,128}$")]
    pub(super) key: Option<&'a RawValue>,
    /// Device: `writer-` for the access `write`, else `bot-`, and 24 lower-case hexadecimal digits.
    #[serde(borrow)]
    #[schema(value_type = Device)]
    pub(super) device: Option<&'a RawValue>,
}

/// Name and key of a bot.
#[derive(Deserialize, ToSchema)]
pub(super) struct BotLoginRequest<'a> {
    /// Name of the bot's account.
    #[serde(borrow)]
    #[schema(value_type = User)]
    pub(super) user: Option<&'a RawValue>,
    /// Key with which the bot has joined.
    #[serde(borrow)]
    #[schema(value_type = String, pattern = "^[!-~]{32,128}$")]
    pub(super) key: Option<&'a RawValue>,
    /// Device: `writer-` for the access `write`, else `bot-`, and 24 lower-case hexadecimal digits.
    #[serde(borrow)]
    #[schema(value_type = Device)]
    pub(super) device: Option<&'a RawValue>,
}

/// New commands of a bot.
#[derive(Deserialize, ToSchema)]
pub(super) struct SetCommandsRequest<'a> {
    /// All commands, at most 100.
    #[serde(borrow)]
    #[schema(value_type = Vec<BotCommand>, max_items = 100)]
    commands: Option<&'a RawValue>,
}

/// Access of a bot in groups. `write`: the bot only writes. `read`: the bot reads everything.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = BotAccess)]
enum Access {
    Write,
    Read,
}

/// Command that a bot understands.
#[derive(Serialize, Deserialize, ToSchema)]
struct BotCommand {
    /// Name of the command, without the slash.
    #[schema(value_type = String, pattern = "^[a-z0-9_]{1,32}$")]
    command: Box<str>,
    /// Description for users.
    #[schema(value_type = String, min_length = 1, max_length = 256)]
    description: Box<str>,
}

/// Part of a profile that only bots have.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct BotProfile {
    /// Person who is responsible for the bot.
    #[schema(value_type = User)]
    owner: String,
    /// Access to groups, for display. For encryption, only the device chain decides.
    access: Access,
    /// Commands that the bot understands.
    commands: Vec<BotCommand>,
}

/// Bot, as its owner sees it.
#[derive(Serialize, ToSchema)]
#[schema(as = Bot)]
pub(in crate::rest) struct BotSummary {
    /// Name of the bot's account.
    #[schema(value_type = User)]
    user: String,
    /// Display name. Missing if the bot has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    name: Option<String>,
    /// Person who is responsible for the bot.
    #[schema(value_type = User)]
    owner: String,
    /// Access to groups.
    access: Access,
    /// Whether the bot has a key from a link.
    joined: bool,
}

/// Bots of the caller.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct BotList {
    /// The bots, oldest first.
    pub(super) bots: Vec<BotSummary>,
}

/// Bot with its new link.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct NewBotLink {
    /// The bot of the link.
    pub(super) bot: BotSummary,
    #[serde(flatten)]
    pub(super) link: NewLink,
    /// Expiry of the link, in milliseconds since the Unix epoch.
    pub(super) expires_at: u64,
}

/// Access token of a bot.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct BotTokenResponse {
    /// The bot of the token.
    pub(super) bot: BotSummary,
    #[serde(flatten)]
    pub(super) token: TokenResponse,
}

impl CreateBotRequest<'_> {
    pub(super) fn access(&self) -> Result<BotAccess, Problem> {
        match input::optional_text("access", self.access)?.as_deref() {
            None | Some("write") => Ok(BotAccess::Write),
            Some("read") => Ok(BotAccess::Read),
            Some(_) => Err(Problem::field("access", "must be `write` or `read`")),
        }
    }
}

impl SetCommandsRequest<'_> {
    /// Parses and checks the commands.
    pub(super) fn commands(&self) -> Result<Commands, Problem> {
        let all = self.commands.and_then(|raw| serde_json::from_str(raw.get()).ok());
        let all: Vec<BotCommand> = all.ok_or_else(|| {
            Problem::field(
                "commands",
                "must be an array of objects with `command` and `description`",
            )
        })?;
        if all.len() > COMMANDS_MAX || !all.iter().all(BotCommand::is_valid) {
            let must = format!(
                "must have at most {COMMANDS_MAX} entries, each with a `command` of 1 to \
                 {COMMAND_MAX} characters of a-z, 0-9 and `_`, and a `description` of 1 to \
                 {DESCRIPTION_MAX} characters"
            );
            return Err(Problem::field("commands", &must));
        }
        Ok(all.into_iter().map(|one| (one.command, one.description)).collect())
    }
}

impl BotCommand {
    fn is_valid(&self) -> bool {
        (1..=COMMAND_MAX).contains(&self.command.len())
            && self.command.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
            && (1..=DESCRIPTION_MAX).contains(&self.description.chars().count())
    }
}

impl From<BotAccess> for Access {
    fn from(access: BotAccess) -> Self {
        match access {
            BotAccess::Write => Self::Write,
            BotAccess::Read => Self::Read,
        }
    }
}

impl From<Bot> for BotProfile {
    fn from(bot: Bot) -> Self {
        let command = |(command, description)| BotCommand { command, description };
        let commands = bot.commands.into_iter().map(command).collect();
        Self { owner: bot.owner.to_string(), access: bot.access.into(), commands }
    }
}

impl From<FoundBot> for BotSummary {
    fn from(FoundBot { user, name, bot, .. }: FoundBot) -> Self {
        Self {
            user: user.to_string(),
            name: name.map(String::from),
            owner: bot.owner.to_string(),
            access: bot.access.into(),
            joined: bot.key.is_some(),
        }
    }
}

/// Parses the field `key`, and returns its hash. A random key needs no slow hash.
pub(super) fn key_hash(raw: Option<&RawValue>) -> Result<LinkHash, Problem> {
    let key = input::text("key", raw)?;
    if !(32..=128).contains(&key.len()) || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Problem::field("key", "must be 32 to 128 visible ASCII characters"));
    }
    Ok(group_links::hash(&key))
}
