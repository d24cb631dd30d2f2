//! Backend of the HTTP API: its requests go to the router.

use std::collections::BTreeMap;
use std::time::Duration;

use actors::directory::{Matches, Search};
use actors::message::moderation::OwnerKind;
use actors::message::people::ProfileSummary;
use actors::message::{self, Accepted, Refusal};
use actors::packet::{Answer, Question};
use actors::router::{Addition, NotAdded, ProfilePurpose, Router, UserPage};

use crate::accounts::Pending;
use crate::rest::{self};

impl rest::Backend for Router {
    fn ask<'a>(
        &'a self,
        user: &'a actors::ids::UserId,
        question: Question,
        within: Duration,
    ) -> Pending<'a, Result<Answer, Refusal>> {
        #[cfg(debug_assertions)]
        if super::test_faults::ends_after(&question) {
            return Box::pin(async move {
                let _applied = self.ask(user, question, within).await;
                std::process::abort()
            });
        }
        Box::pin(self.ask(user, question, within))
    }

    fn now(&self) -> actors::ids::Timestamp {
        self.agreed()
    }

    fn admit(
        &self,
        addition: Addition,
        within: Duration,
    ) -> Pending<'_, Result<Addition, NotAdded>> {
        Box::pin(self.admit(addition, within))
    }

    fn unknown_of(
        &self,
        users: Vec<actors::ids::UserId>,
        within: Duration,
    ) -> Pending<'_, Result<Option<actors::ids::UserId>, Refusal>> {
        Box::pin(self.unknown_of(users, within))
    }

    fn users_after(
        &self,
        after: Option<actors::ids::UserId>,
        limit: usize,
        within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>> {
        Box::pin(self.users_after(after, limit, within))
    }

    fn owners_after(
        &self,
        kind: OwnerKind,
        after: Option<actors::ids::UserId>,
        limit: usize,
        within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>> {
        Box::pin(self.owners_after(kind, after, limit, within))
    }

    fn search_directory(
        &self,
        search: Search,
        within: Duration,
    ) -> Pending<'_, Result<Matches, Refusal>> {
        Box::pin(self.search_directory(search, within))
    }

    fn profiles<'a>(
        &'a self,
        users: Vec<actors::ids::UserId>,
        by: &'a actors::ids::UserId,
        what: ProfilePurpose,
    ) -> Pending<'a, BTreeMap<actors::ids::UserId, ProfileSummary>> {
        Box::pin(self.profiles(users, by, what))
    }

    fn erase<'a>(
        &'a self,
        by: &'a actors::ids::UserId,
        conv: &'a actors::ids::Conversation,
        mid: actors::ids::MessageId,
        within: Duration,
    ) -> Pending<'a, Result<(), Refusal>> {
        Box::pin(self.erase(by, conv, mid, within))
    }

    fn send_once(
        &self,
        send: message::Send,
        within: Duration,
    ) -> Pending<'_, Result<Accepted, Refusal>> {
        Box::pin(self.send_once(send, within))
    }
}
