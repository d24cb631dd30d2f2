//! Media policy: decides how much users may transfer, how fast, and which files are cached or
//! refused.

pub(super) mod cache;
pub(super) mod limits;
pub(super) mod popularity;
pub(super) mod quota;
pub(super) mod scanner;
pub(super) mod throttle;
