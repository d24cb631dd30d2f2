//! Request fuzz target: parameters of Telegram's API, and the link of a bot.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| rookery_bot::fuzzing::request(bytes));
