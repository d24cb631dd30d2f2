//! Link proofs: the part of an invitation by which inviter and newcomer compare their keys.
//!
//! `docs/clients/encryption-format.md` has the format.

use data_encoding::{BASE64, BASE64URL_NOPAD};

use super::Rules;
use crate::keys::{hmac_sha256, sha256};

/// Length of the hash at the beginning of a proof, and of the key after it.
const PART_BYTES: usize = 16;

impl Rules {
    /// Compares the loaded chain of an inviter with the proof in the link. If they agree, marks the
    /// chain as compared, and returns the body of the message `.invited` to the inviter.
    pub fn answer_proof(&mut self, inviter: &str, proof: &str) -> Option<String> {
        let proof = BASE64URL_NOPAD.decode(proof.as_bytes()).ok()?;
        let (hash, key) = proof.split_at_checked(PART_BYTES)?;
        let own = self.active_chain().ok()?.first()?;
        let theirs = self.chain(inviter)?.chain.as_ref().ok()?.first()?;
        if key.len() != PART_BYTES || !sha256(theirs.as_bytes()).starts_with(hash) {
            return None;
        }
        let answer = hmac_sha256(key, format!("rookery invitation 1\n{theirs}{own}").as_bytes());
        self.accept_keys(inviter, true).then(|| BASE64.encode(&answer))
    }
}
