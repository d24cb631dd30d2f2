//! Groups.

pub use crate::features::groups::{
    AccessRules, Blocks, ENCRYPTION_LEVEL, FormerMembers, Group, Removals, Roster, SenderLookup,
    Watermarks,
};
