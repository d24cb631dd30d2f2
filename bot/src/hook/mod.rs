//! Hook: an address for each chat, to which tools post their alerts.

pub(crate) mod payload;

use hyper::{Method, StatusCode, header};

use crate::bot::{Bot, Order};
use crate::exchange::{self, Request, Response};
use crate::refusal::Refusal;

/// Answers a request to `/hooks/SECRET`.
pub(crate) async fn answer(bot: &Bot, secret: &str, request: Request) -> Response {
    let chat = bot.account.chat_of_hook(secret).map(|id| bot.store.with(|tables| tables.chat(id)));
    let posted = match chat.transpose().map(|chat| chat.flatten().filter(|it| it.is_trusted)) {
        Ok(None) => {
            return exchange::text(
                StatusCode::NOT_FOUND,
                "unknown hook, or the bot has left its group: `rookery-bot chats` prints all\n",
            );
        }
        Ok(Some(_)) if ![Method::POST, Method::PUT].contains(request.method()) => {
            let mut response =
                exchange::text(StatusCode::METHOD_NOT_ALLOWED, "send the text by POST\n");
            response
                .headers_mut()
                .insert(header::ALLOW, header::HeaderValue::from_static("POST, PUT"));
            return response;
        }
        Ok(Some(chat)) => post(bot, &chat.conv, request).await,
        Err(refusal) => Err(refusal),
    };
    match posted {
        // Grafana takes any other body for an error.
        Ok(_) => exchange::text(StatusCode::OK, "ok"),
        Err(refusal) => exchange::text(refusal.status(), format!("{refusal}\n")),
    }
}

async fn post(bot: &Bot, conv: &str, request: Request) -> Result<u64, Refusal> {
    let (head, body) = request.into_parts();
    let text = payload::parse(exchange::content_type(&head.headers), &exchange::read(body).await?)?;
    let key = exchange::idempotency_key(&head.headers);
    bot.accept_and_wait(Order { key, ..Order::alert(conv, text)? }).await
}
