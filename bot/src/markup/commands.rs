//! Commands: `/name` and `/name@bot`.
//!
//! At Telegram, the name of a bot has only letters, digits and `_`. Here it can have `-` and `.`, too.

/// Returns a text whose commands have Telegram's form, for the bot with the name `me`.
///
/// A command loses the name of this bot if Telegram does not permit that name. In the name of another
/// bot, `_` replaces the foreign characters.
pub(crate) fn with_telegram_commands(text: &str, me: &str) -> String {
    text.split_inclusive(char::is_whitespace).map(|word| converted(word, me)).collect()
}

/// Returns the length of `/name` or `/name@bot` at the beginning of a word. A path is no command.
pub(super) fn command_length(word: &str) -> Option<usize> {
    let name = word.strip_prefix('/')?;
    let rest = name.trim_start_matches(is_plain);
    if rest.len() == name.len() || rest.starts_with('/') {
        return None;
    }
    let after = rest.strip_prefix('@').unwrap_or_default();
    let end = after.find(|c| !is_plain(c) && !is_foreign(c)).unwrap_or(after.len());
    let bot = after[..end].trim_end_matches(is_foreign);
    Some(word.len() - rest.len() + if bot.is_empty() { 0 } else { 1 + bot.len() })
}

fn converted(word: &str, me: &str) -> String {
    let (command, rest) = word.split_at(command_length(word).unwrap_or(0));
    let Some((name, bot)) = command.split_once('@') else { return word.to_owned() };
    let (stem, ending) = me.split_at(me.trim_end_matches(is_foreign).len());
    match rest.strip_prefix(ending).filter(|_| bot.eq_ignore_ascii_case(stem)) {
        Some(rest) if me.contains(is_foreign) => format!("{name}{rest}"),
        _ if bot.contains(is_foreign) => {
            let other = bot.replace(is_foreign, "_");
            // The program must not take the command for its own.
            let mark = if other.eq_ignore_ascii_case(me) { "_" } else { "" };
            format!("{name}@{other}{mark}{rest}")
        }
        _ => word.to_owned(),
    }
}

const fn is_plain(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

const fn is_foreign(character: char) -> bool {
    matches!(character, '-' | '.')
}
