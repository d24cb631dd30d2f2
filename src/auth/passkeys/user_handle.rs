//! User handle: the user name in a passkey.
//!
//! An authenticator overwrites a passkey with the same handle, and that one may open the backup. So
//! each passkey of a user has fewer zero bytes than the one before. When none is left, the highest
//! bits of the name's bytes count on.

use actors::ids::UserId;

/// Maximum length in bytes: that of WebAuthn, and of a user name.
const BYTES_MAX: usize = 64;
/// Bit that no byte of a user name has.
const MARK: u8 = 0x80;

/// Returns the handle of a user's passkey. `serial` is 0 at the registration.
pub(crate) fn handle_of(user: &UserId, serial: u32) -> Vec<u8> {
    let mut handle = user.as_str().as_bytes().to_vec();
    let lengths = BYTES_MAX + 1 - handle.len();
    let (round, shorter) = (serial as usize / lengths, serial as usize % lengths);
    for (at, byte) in handle.iter_mut().enumerate().take(u32::BITS as usize) {
        *byte |= if round >> at & 1 == 1 { MARK } else { 0 };
    }
    handle.resize(BYTES_MAX - shorter, 0);
    handle
}

/// Returns the user of a handle.
pub(crate) fn user_of(handle: &[u8]) -> Option<UserId> {
    let name: String = handle.iter().map(|byte| char::from(byte & !MARK)).collect();
    UserId::parse(name.trim_end_matches('\0')).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_passkey_of_a_short_or_long_name_has_its_own_handle() {
        for length in [1, 3, 63, 64] {
            let user = UserId::parse(&"a".repeat(length)).unwrap();
            let handles: BTreeSet<_> = (0..128).map(|serial| handle_of(&user, serial)).collect();
            assert_eq!(handles.len(), 128);
            assert!(handles.iter().all(|handle| user_of(handle).as_ref() == Some(&user)));
            assert_eq!(handle_of(&user, 0), format!("{:\0<64}", user.as_str()).as_bytes());
        }
    }
}
