//! Group on NATS: one stream, and a durable consumer for each member.
//!
//! The stream stores each message once. Members acknowledge as rarely as the client of this
//! project, and store no receipts.

use std::cell::RefCell;
use std::net::SocketAddr;

use futures_util::future::try_join_all;

use super::Positions;
use super::user::User;
use crate::group_progress::{GroupProgress, run_members};
use crate::load::Load;

const SUBJECT: &str = "mailbox.group";

/// Returns the messages per second, and p50 and p99 of the time to the last member in ms.
pub(super) async fn measure(
    servers: &[SocketAddr],
    positions: Positions,
    load: Load,
    members: usize,
    seconds: f64,
) -> anyhow::Result<[f64; 3]> {
    let users = (0..members).map(|member| User::new(servers, positions, member, SUBJECT));
    let users = try_join_all(users).await?;
    let progress = RefCell::new(GroupProgress::new(load, members, seconds)?);
    let members = (0..).zip(users).map(|(member, user)| take_part(member, user, &progress));
    run_members(members, seconds).await?;
    Ok(progress.borrow().results())
}

async fn take_part(
    member: usize,
    mut user: User,
    progress: &RefCell<GroupProgress>,
) -> anyhow::Result<()> {
    loop {
        while let Some((number, body)) = progress.borrow_mut().next_message(member) {
            user.client.publish(SUBJECT, number, &body);
        }
        if progress.borrow().is_complete() {
            return Ok(());
        }
        for number in user.exchange(None).await? {
            progress.borrow_mut().record(member, number)?;
        }
        user.acknowledge();
    }
}
