//! Tests of media: the stored format, attachments, and transfers with nodes that fail.

mod attachments;
mod format;
mod mock_nodes;
mod transfers;
