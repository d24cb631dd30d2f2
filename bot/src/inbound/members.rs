//! Members: turns the changes of a group into records for the program.

use rookery_client::protocol::{Change, News, Role};

use crate::store::chats::Chat;
use crate::store::content::Content;
use crate::store::records::{Action, Record, Standing, State};
use crate::store::settings::Stage;
use crate::store::{Stored, Tables};

/// Stores the updates for a change. `group` is the state before it.
pub(super) fn keep(tables: &Tables, change: &Change, group: &Chat, me: &str) -> Stored<()> {
    let Change { conv, seq, at, by, .. } = change;
    let key = Record::own_key(conv, &format!("{seq} {at}"));
    if tables.record_of_key(&key)?.is_some() || tables.progress()?.stage != Stage::Ready {
        return Ok(());
    }
    let mut key = Some(key);
    for action in actions_of(change, group, me) {
        let record = Record::new(conv, by, State::Received, action, Content::default());
        tables.add(Record { at: *at, key: key.take(), ..record })?;
    }
    Ok(())
}

fn actions_of(change: &Change, group: &Chat, me: &str) -> Vec<Action> {
    let moves = |user: &str, before, after| Action::Move { user: user.to_owned(), before, after };
    let enters = |user: &str| moves(user, Standing::Outside, Standing::Member);
    let leaves = |user: &String| {
        let was_admin = group.standing_of(user) == Standing::Admin;
        let before = if was_admin { Standing::Admin } else { Standing::Member };
        [moves(user, before, Standing::Outside), Action::Left(user.clone())]
    };
    match &change.news {
        News::Created { .. } => vec![enters(me), Action::Joined(vec![me.to_owned()])],
        News::Added { users, .. } => {
            users.iter().map(|user| enters(user)).chain([Action::Joined(users.clone())]).collect()
        }
        News::Removed { users } => users.iter().flat_map(leaves).collect(),
        News::Left => leaves(&change.by).into(),
        News::Role { user, role: Role::Admin } => {
            vec![moves(user, Standing::Member, Standing::Admin)]
        }
        News::Role { user, .. } => vec![moves(user, Standing::Admin, Standing::Member)],
        _ => Vec::new(),
    }
}
