//! Socket tokens: verifies the tokens of WebSocket clients.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::packet::{Answer, Question};
use actors::router::Router;
use futures_util::future::BoxFuture;

use crate::audit;
use crate::auth::{Mailboxes, Tokens};
use crate::gateway::{self, TokenRefused, VerifiedToken};

/// Time for the questions about one mailbox.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct SocketTokens {
    tokens: Arc<Tokens>,
    router: Router,
}

impl SocketTokens {
    pub(super) const fn new(tokens: Arc<Tokens>, router: Router) -> Self {
        Self { tokens, router }
    }
}

impl gateway::Tokens for SocketTokens {
    fn prepare<'a>(&'a self, token: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(self.tokens.look_up(token, &self.router))
    }

    fn verify(&self, token: &str) -> Result<VerifiedToken, TokenRefused> {
        let verified = self.tokens.verify(token)?;
        audit::about(&verified.user);
        Ok(verified)
    }
}

impl Mailboxes for Router {
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
    ) -> BoxFuture<'a, Result<Answer, Refusal>> {
        Box::pin(self.ask(user, question, PATIENCE))
    }
}
