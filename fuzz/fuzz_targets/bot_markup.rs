//! Markup fuzz target: HTML and both kinds of Markdown, as programs send them to the bot.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| rookery_bot::fuzzing::markup(bytes));
