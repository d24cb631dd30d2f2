//! Output: the words, tables and questions that several commands print.

mod level;
pub(crate) mod progress;
mod terminal;
mod text;
mod time;

pub(crate) use self::time::{Date, ago, time_left};
pub(crate) use level::{is_up, level_line};
pub(crate) use terminal::{confirm, show_qr_code};
pub(crate) use text::{align, escaped, plural, size};
