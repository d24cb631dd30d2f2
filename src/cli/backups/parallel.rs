//! Parallel steps: keeps several requests or files of a command under way.

use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::cli::{Failure, Outcome};

/// Number of steps that are under way. They mostly wait for a bucket or for a flush.
pub(crate) const AT_ONCE: usize = 16;

/// Runs a step for each item, and returns the results in any order. Ends at the first failure.
pub(crate) async fn map<T, R>(
    items: impl IntoIterator<Item = T>,
    step: impl AsyncFn(T) -> Result<R, Failure>,
) -> Result<Vec<R>, Failure> {
    stream::iter(items).map(|item| step(item)).buffer_unordered(AT_ONCE).try_collect().await
}

/// Runs a step for each item of each group. Reads a group only when its items are next.
pub(crate) async fn in_groups<T>(
    groups: impl Iterator<Item = Result<Vec<T>, Failure>>,
    step: impl AsyncFn(T) -> Outcome,
) -> Outcome {
    let items = stream::iter(groups).map_ok(|group| stream::iter(group).map(Ok)).try_flatten();
    items.try_for_each_concurrent(AT_ONCE, |item| step(item)).await
}
