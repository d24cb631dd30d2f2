//! Sweep switch: all values of a limit or setting instead of a few telling ones.

/// Environment variable that makes the tests use all values.
const ALL: &str = "ROOKERY_SWEEP";

/// Returns all values if the environment asks for them, otherwise only the telling ones.
pub(crate) fn values<T>(
    telling: impl IntoIterator<Item = T>,
    all: impl IntoIterator<Item = T>,
) -> Vec<T> {
    if is_complete() { all.into_iter().collect() } else { telling.into_iter().collect() }
}

/// Returns whether the environment asks for all values.
pub(crate) fn is_complete() -> bool {
    std::env::var_os(ALL).is_some()
}
