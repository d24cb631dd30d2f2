//! Large groups: warnings before an addition or an encryption that keeps members from writing.

use rookery_client::{Client, Fault, GroupRefused};
use rookery_client_encryption::{Encryption, GroupSize, Next};

use super::commands::Outcome;
use super::encryption::off;

const OLDER_APPS: &str =
    "older apps cannot write in an encrypted group with more than 500 devices, until their update";
const NO_APP: &str = "nobody can write in an encrypted group with more than 2048 devices";

/// Warns of an addition that changes the size of an encrypted group. After the user has confirmed
/// the warning, makes sure that the group stays encrypted.
pub(super) async fn prepare_addition(
    client: &Client,
    encryption: &Encryption,
    group: &str,
    added: &[String],
    is_confirmed: bool,
) -> Result<(), GroupRefused> {
    let conv = format!("g:{group}");
    let next = encryption.next(&conv).await?;
    if matches!(next, Next::Unencrypted(_)) {
        return Ok(());
    }
    let members = client.group(group).await?.members;
    let mut users: Vec<String> = members.into_iter().map(|member| member.user).collect();
    let before = encryption.group_size(&users).await?;
    users.extend_from_slice(added);
    let consequence = match encryption.group_size(&users).await? {
        GroupSize::TooLarge => NO_APP,
        GroupSize::Large if before == GroupSize::Usual => OLDER_APPS,
        _ => return Ok(()),
    };
    if !is_confirmed {
        return Err(warning(&format!("{consequence}. To go on, use /add-anyway")));
    }
    // A group without an encrypted message would be clear text at its new size.
    if matches!(next, Next::Encrypted | Next::EncryptedExcept(_)) {
        encryption.encrypt_group(&conv).await?;
    }
    Ok(())
}

/// Encrypts a group, after the user has confirmed the warning.
pub(super) async fn encrypt(
    encryption: Option<Encryption>,
    group: &str,
    is_confirmed: bool,
) -> Result<Outcome, GroupRefused> {
    let encryption = encryption.ok_or_else(off)?;
    if !is_confirmed {
        return Err(warning(&format!(
            "this cannot be undone, members without keys cannot read, and {OLDER_APPS}. To go on, \
             add yes to the command"
        )));
    }
    encryption.encrypt_group(&format!("g:{group}")).await?;
    Ok(Outcome::Output("the group is encrypted".to_owned()))
}

fn warning(text: &str) -> GroupRefused {
    Fault::here("encryption", text, false).into()
}
