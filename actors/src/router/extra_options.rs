//! Extra options: the options of a node for which the released structs have no field.

/// Options of a node that can gain fields. Begin with the default, and set those that differ.
///
/// The router carries them, because each component of a node has the router.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct ExtraOptions {
    /// Whether leaders notify browsers before `push_after` if no device of their user is attended.
    pub pushes_promptly: bool,
}
