//! Hook fuzz target: bodies that tools post to the bot.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| rookery_bot::fuzzing::hook(bytes));
