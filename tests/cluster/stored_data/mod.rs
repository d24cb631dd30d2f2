//! Stored data: the recorded data directories and archives of earlier releases open whole.
mod formats;
mod killed_clusters;
mod recording;
mod releases;

// Recorded data has the default number of shards.
testkit::program_under_test!(ProductDefaults);
