//! Wire form of typed requests: conversions between them and `Question`, and their replies and `Answer`.

use super::{Answer, Question, Reserved};
use crate::features::keys::TakenPackages;
use crate::features::request::Request;
use crate::ids::{Timestamp, UserId};
use crate::message::history::{ConversationPage, HistoryPage};
use crate::message::invitation::Invitation;
use crate::message::people::Settings;
use crate::message::privacy::Options;
use crate::message::{Refusal, group, moderation, recovery};

/// Request with a row in the table of questions.
pub trait Wire: Request + Into<Question> {
    /// Encodes a reply.
    fn answer(reply: Self::Reply) -> Answer;

    /// Decodes a reply. Returns an answer of another type as the error.
    fn reply(answer: Answer) -> Result<Self::Reply, Answer>;

    /// Decodes the result of the request. An answer of another type counts as `Unavailable`.
    fn result(answer: Result<Answer, Refusal>) -> Result<Self::Reply, Refusal> {
        Self::reply(answer?).map_err(|_| wrong_type(std::any::type_name::<Self>()))
    }
}

fn wrong_type(request: &str) -> Refusal {
    // The answer can contain messages, so it does not go to the log.
    tracing::error!(request, "shard leader sent a wrong type of answer");
    Refusal::Unavailable
}

/// Receiver of requests of one type.
pub(crate) trait Handler<R> {
    fn handle(self, request: R);
}

/// Reply whose encoding is not simply one variant of `Answer`.
pub(super) trait Reply: Sized {
    fn encode(self) -> Answer;
    fn decode(answer: Answer) -> Result<Self, Answer>;
}

/// Defines `Question` with its dispatch, exports the requests, and implements [`Wire`] for them.
macro_rules! questions {
    ($(
        $name:ident $(($($item:ty),*))? $({ $($key:ident: $type:ty),* })?:
        $($form:tt => $home:ident::$request:ident { $($field:ident),* } $(-> $answer:ident)?),+;
    )*) => {
        /// Encoded request to the leader of a shard, with exactly one answer.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "the typed requests explain the fields")]
        pub enum Question {$(
            $(#[doc = concat!("[`", stringify!($request), "`]")])+
            $name $(($($item),*))? $({ $($key: $type),* })?,
        )*}

        impl Question {
            /// Returns the level that the shard must have.
            #[must_use]
            #[allow(unused_variables, reason = "the patterns name the fields")]
            pub fn level(&self) -> u8 {
                match self {$($(Self::$name $form => <$request as $crate::packet::Request>::LEVEL,)+)*}
            }

            /// Passes the typed request to its handler.
            pub(crate) fn dispatch(self, handler: impl Sized $($(+ Handler<$request>)+)*) {
                match self {$($(Self::$name $form => handler.handle($request { $($field),* }),)+)*}
            }
        }

        $($(
            pub use $crate::packet::wire::homes::$home::$request;

            impl From<$request> for Question {
                fn from($request { $($field),* }: $request) -> Self {
                    Self::$name $form
                }
            }

            impl Wire for $request {
                questions!(@reply $($answer)?);
            }
        )+)*
    };
    (@reply) => {
        fn answer(reply: Self::Reply) -> Answer {
            reply.encode()
        }

        fn reply(answer: Answer) -> Result<Self::Reply, Answer> {
            Reply::decode(answer)
        }
    };
    (@reply $answer:ident) => {
        fn answer(reply: Self::Reply) -> Answer {
            Answer::$answer(reply)
        }

        fn reply(answer: Answer) -> Result<Self::Reply, Answer> {
            if let Answer::$answer(reply) = answer { Ok(reply) } else { Err(answer) }
        }
    };
}
pub(super) use questions;

/// Exports requests that share the question of another one, with the conversions of the reply from and
/// to that of the other request.
macro_rules! views {
    ($(
        $home:ident::$request:ident { $($field:ident),* } => $whole:ident,
        |$full:pat_param| $narrow:expr, |$part:pat_param| $widen:expr;
    )*) => {$(
        pub use $crate::packet::wire::homes::$home::$request;

        impl From<$request> for Question {
            fn from($request { $($field),* }: $request) -> Self {
                $whole { $($field),* }.into()
            }
        }

        impl Wire for $request {
            fn answer($part: Self::Reply) -> Answer {
                $whole::answer($widen)
            }

            fn reply(answer: Answer) -> Result<Self::Reply, Answer> {
                $whole::reply(answer).map(|$full| $narrow)
            }
        }
    )*};
}
pub(super) use views;

/// Modules that declare requests.
pub(super) mod homes {
    pub(crate) use crate::features::keys::{provisional, recovery};
    pub(crate) use crate::features::*;
    pub(crate) use crate::packet::requests as queue;
}

/// Implements [`Reply`]. Each form is a pattern for the reply and one for its answer. With a variant in
/// front, the answers are boxed in that variant.
macro_rules! replies {
    ($($type:ty { $($reply:tt <=> $answer:tt),+ })*) => {$(
        #[allow(unused_parens, reason = "each form is a pattern and an expression")]
        impl Reply for $type {
            fn encode(self) -> Answer {
                match self {$($reply => $answer,)+}
            }

            fn decode(answer: Answer) -> Result<Self, Answer> {
                match answer {
                    $($answer => Ok($reply),)+
                    other => Err(other),
                }
            }
        }
    )*};
    ($variant:ident: $($type:ty { $reply:tt <=> $inner:tt })*) => {$(
        #[allow(unused_parens, reason = "each form is a pattern and an expression")]
        impl Reply for $type {
            fn encode(self) -> Answer {
                let $reply = self;
                Answer::$variant(Box::new($inner))
            }

            fn decode(answer: Answer) -> Result<Self, Answer> {
                let Answer::$variant(boxed) = answer else { return Err(answer) };
                if let $inner = *boxed { Ok($reply) } else { Err(Answer::$variant(boxed)) }
            }
        }
    )*};
}

replies! {
    () { () <=> (Answer::Done) }
    (Vec<UserId>, bool) { (users, more) <=> (Answer::Users(users, more)) }
    (Vec<bool>, Option<Vec<u32>>) { (taken, all) <=> (Answer::Cids { taken, all }) }
    (Option<usize>, bool) { (left, has_long) <=> (Answer::KeysLeftWithLong(left, has_long)) }
    TakenPackages { all <=> (Answer::KeysWithLong(all)) }
    Vec<group::Receipts> { all <=> (Answer::Receipts(all)) }
    ConversationPage {
        (Self { conversations, epoch, head, more })
            <=> (Answer::Conversations { conversations, epoch, head, more })
    }
}

replies! { Moderation:
    Vec<moderation::Summary> { open <=> (moderation::Reply::Reports(open)) }
    (moderation::Summary, moderation::Report) {
        (summary, report) <=> (moderation::Reply::Report(summary, report))
    }
    (group::Info, group::Access, Timestamp) {
        (info, access, at) <=> (moderation::Reply::Group(info, access, at))
    }
}

replies! { Recovery:
    recovery::Present { present <=> (recovery::Reply::Present(present)) }
    recovery::Replaced { replaced <=> (recovery::Reply::Replaced(replaced)) }
    Vec<recovery::Head> { heads <=> (recovery::Reply::DueHeads(heads)) }
}

impl Reply for HistoryPage {
    fn encode(self) -> Answer {
        let Self { entries, head, more, searched } = self;
        match searched {
            Some(upto) => Answer::Searched { entries, head, upto },
            None => Answer::History { entries, head, more },
        }
    }

    fn decode(answer: Answer) -> Result<Self, Answer> {
        match answer {
            Answer::History { entries, head, more } => {
                Ok(Self { entries, head, more, searched: None })
            }
            Answer::Searched { entries, head, upto } => {
                Ok(Self { entries, head, more: true, searched: Some(upto) })
            }
            other => Err(other),
        }
    }
}

impl Reply for (Settings, Options) {
    fn encode(self) -> Answer {
        match self {
            (settings, options) if options == Options::default() => Answer::Settings(settings),
            (settings, options) => Answer::Privacy(settings, options),
        }
    }

    fn decode(answer: Answer) -> Result<Self, Answer> {
        match answer {
            Answer::Settings(settings) => Ok((settings, Options::default())),
            Answer::Privacy(settings, options) => Ok((settings, options)),
            other => Err(other),
        }
    }
}

impl Reply for group::Details {
    fn encode(self) -> Answer {
        let is_encrypted = self.access.is_encrypted;
        match self {
            Self { id, info, access, control: group::Posters::All, link_ends_at: None } => {
                let answer =
                    if is_encrypted { Answer::EncryptedGroup } else { Answer::GroupAccess };
                answer(id, info, access)
            }
            details => Answer::GroupDetails((details, is_encrypted).into()),
        }
    }

    fn decode(answer: Answer) -> Result<Self, Answer> {
        let (mut details, is_encrypted) = match answer {
            Answer::GroupAccess(id, info, access) => (Self::new(id, info, access), false),
            Answer::EncryptedGroup(id, info, access) => (Self::new(id, info, access), true),
            Answer::GroupDetails(both) => *both,
            other => return Err(other),
        };
        details.access.is_encrypted = is_encrypted;
        Ok(details)
    }
}

impl Reply for Invitation {
    fn encode(self) -> Answer {
        Answer::Invitations(vec![self])
    }

    fn decode(answer: Answer) -> Result<Self, Answer> {
        match answer {
            Answer::Invitations(mut found) if found.len() == 1 => Ok(found.remove(0)),
            other => Err(other),
        }
    }
}

impl Reply for Reserved {
    fn encode(self) -> Answer {
        Answer::Reserved(Box::new(self))
    }

    fn decode(answer: Answer) -> Result<Self, Answer> {
        if let Answer::Reserved(reserved) = answer { Ok(*reserved) } else { Err(answer) }
    }
}
