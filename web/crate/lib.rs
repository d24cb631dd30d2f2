//! Pages: the web chat, the JavaScript client library and the operator's page, as embedded files.
//!
//! The build script bundles the chat with Node.js 20 and npm. Without them, the crate has only the
//! library and the operator's page. Two environment variables change the build:
//!
//! | variable | effect |
//! |---|---|
//! | `ROOKERY_WEB_BUNDLE` | absolute path of a result of `npm run bundle`; Node.js is not run |
//! | `ROOKERY_REQUIRE_CHAT` | `1`: the build fails if it cannot include the chat |

#[cfg(test)]
mod bundle;
pub mod file_list;
#[cfg(test)]
mod tests;

/// Paths and contents of the served files, such as `chat/index.html`.
pub static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

/// Reason why [`FILES`] has no web chat, such as `Node.js was not found`.
pub static CHAT_MISSING: Option<&str> = include!(concat!(env!("OUT_DIR"), "/missing.rs"));
