//! Step times: measures the duration of each step of a message.
//!
//! ```text
//! cargo bench -p rookery-microbenches --bench hot
//! ```

#![allow(missing_docs, clippy::expect_used, reason = "a benchmark")]

mod pieces;

use std::time::Duration;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};

/// Same allocator as in a node.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn hot(criterion: &mut Criterion) {
    for mut piece in pieces::all() {
        let mut group = criterion.benchmark_group("hot");
        group.throughput(Throughput::Elements(piece.messages));
        group.bench_function(piece.name, |bencher| bencher.iter(|| (piece.run)()));
        group.finish();
    }
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(300))
        .measurement_time(Duration::from_secs(1));
    targets = hot
}
criterion_main!(benches);
