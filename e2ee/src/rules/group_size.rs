//! Group size: the numbers of devices at which the encryption of a group changes.

/// Size of a group, by the devices of its members.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupSize {
    /// Up to 500 devices. All clients encrypt.
    Usual,
    /// Up to 2,048 devices. Older clients cannot write in such a group if it is encrypted, so only
    /// an admin begins its encryption.
    Large,
    /// More devices. No client encrypts.
    TooLarge,
}

/// Largest number of devices of each size.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SizeLimits {
    pub(crate) usual: usize,
    pub(crate) large: usize,
}

impl SizeLimits {
    pub(super) const DEFAULT: Self = Self { usual: 500, large: 2_048 };

    /// Returns the size of a group. Older web clients count each user as at least one device.
    pub(super) fn size_of(self, users: usize, devices: usize) -> GroupSize {
        if devices > self.large {
            GroupSize::TooLarge
        } else if devices.max(users) > self.usual {
            GroupSize::Large
        } else {
            GroupSize::Usual
        }
    }
}

impl Default for SizeLimits {
    fn default() -> Self {
        Self::DEFAULT
    }
}
