//! Password hashing: Argon2id (RFC 9106) on a limited number of blocking threads.
//!
//! Passwords are normalised first: keyboards and systems encode the same letter differently.
//!
//! Uses the parameters recommended by OWASP: 19 MiB of memory and two passes, about 20 ms of a
//! core. So the number of running and of waiting jobs is limited; further requests are refused with
//! `Busy`.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use argon2::Argon2;
use argon2::password_hash::{self, PasswordHash, PasswordHasher, PasswordVerifier, SaltString};
use rand::RngCore;
use tokio::sync::Semaphore;
use unicode_normalization::UnicodeNormalization;

/// Maximum number of waiting jobs for each running one. At 20 ms a job, the last one waits about
/// two seconds.
const WAITING_EACH: usize = 100;

/// Result of a password check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The password is correct.
    Right,
    /// The password is wrong, the user does not exist, or the user has no password.
    Wrong,
}

/// Reason why a password was not checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum PasswordRefused {
    /// Too many jobs are waiting.
    #[error("too many logins at the same time; try again later")]
    Busy,
    /// Internal error: the stored hash is invalid, or hashing failed.
    #[error("internal error: cannot hash or verify the password")]
    Broken,
}

/// Hash with the parameters of all others. Passwords of unknown users are verified against it, so
/// that they take as long.
const NOBODY: &str = concat!(
    "$argon2id$v=19$m=19456,t=2,p=1$",
    "AAAAAAAAAAAAAAAAAAAAAA$",
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
);

/// Hashes and verifies passwords with limited parallelism.
#[derive(Debug, Clone)]
pub(crate) struct Passwords {
    turns: Arc<Semaphore>,
    inside: Arc<AtomicUsize>,
    inside_max: usize,
}

/// A running or waiting job; counted until dropped.
struct JobGuard(Arc<AtomicUsize>);

impl Drop for JobGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Passwords {
    /// Runs up to `parallel` jobs, 1 to 1024, at the same time.
    #[must_use]
    pub(crate) fn new(parallel: usize) -> Self {
        let parallel = parallel.clamp(1, 1_024);
        Self {
            turns: Arc::new(Semaphore::new(parallel)),
            inside: Arc::default(),
            inside_max: parallel * (WAITING_EACH + 1),
        }
    }

    /// Returns the maximum number of running and waiting jobs.
    pub(crate) const fn jobs_max(&self) -> usize {
        self.inside_max
    }

    /// Returns the hash to store, a PHC string with a random salt.
    pub(crate) async fn hash(&self, password: String) -> Result<Box<str>, PasswordRefused> {
        self.work(move || hash(normalised(&password).as_bytes())).await
    }

    /// Compares a password with a stored hash. Without a hash it takes as long and returns `Wrong`.
    pub(crate) async fn verify(
        &self,
        stored: Option<Box<str>>,
        password: String,
    ) -> Result<Verdict, PasswordRefused> {
        self.work(move || {
            let known = stored.is_some();
            let against = stored.as_deref().unwrap_or(NOBODY);
            let normalised = normalised(&password);
            let mut verdict = verify(against, normalised.as_bytes())?;
            // Hashes of older versions were made from the bytes as sent.
            if verdict == Verdict::Wrong && normalised != password {
                verdict = verify(against, password.as_bytes())?;
            }
            Ok(if known { verdict } else { Verdict::Wrong })
        })
        .await
    }

    /// Waits for a free slot and runs the job on a blocking thread.
    async fn work<T: Send + 'static>(
        &self,
        job: impl FnOnce() -> Result<T, PasswordRefused> + Send + 'static,
    ) -> Result<T, PasswordRefused> {
        let inside = JobGuard(self.inside.clone());
        if self.inside.fetch_add(1, Ordering::Relaxed) >= self.inside_max {
            return Err(PasswordRefused::Busy);
        }
        let turn = self.turns.clone().acquire_owned().await;
        let turn = turn.map_err(|_| PasswordRefused::Broken)?;
        let done = tokio::task::spawn_blocking(move || {
            // The slot is held until the job is done, even if its caller has stopped waiting.
            let _held = (turn, inside);
            job()
        });
        done.await.map_err(|_| PasswordRefused::Broken)?
    }
}

/// Normalises a password by the profile `OpaqueString` (RFC 8265, section 4.2): all spaces become
/// U+0020, and the result has the normalisation form C.
fn normalised(password: &str) -> String {
    let is_space = |c: char| {
        matches!(
            c,
            '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}'
        )
    };
    password.chars().map(|c| if is_space(c) { ' ' } else { c }).nfc().collect()
}

fn hash(password: &[u8]) -> Result<Box<str>, PasswordRefused> {
    let mut salt = [0; 16];
    rand::rng().fill_bytes(&mut salt);
    let salt = SaltString::encode_b64(&salt).map_err(|_| PasswordRefused::Broken)?;
    let hash = Argon2::default().hash_password(password, &salt);
    hash.map(|hash| hash.to_string().into()).map_err(|_| PasswordRefused::Broken)
}

fn verify(stored: &str, password: &[u8]) -> Result<Verdict, PasswordRefused> {
    let stored = PasswordHash::new(stored).map_err(|_| PasswordRefused::Broken)?;
    match Argon2::default().verify_password(password, &stored) {
        Ok(()) => Ok(Verdict::Right),
        Err(password_hash::Error::Password) => Ok(Verdict::Wrong),
        Err(_) => Err(PasswordRefused::Broken),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runtime() -> tokio::runtime::Runtime {
        tokio::runtime::Builder::new_current_thread().build().unwrap()
    }

    #[test]
    fn only_the_right_password_of_a_known_user_is_right() {
        runtime().block_on(async {
            let passwords = Passwords::new(2);
            let stored = passwords.hash("correct horse".into()).await.unwrap();
            assert!(stored.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{stored}");
            let verify = |stored, text: &str| passwords.verify(stored, text.to_owned());
            assert_eq!(verify(Some(stored.clone()), "correct horse").await, Ok(Verdict::Right));
            assert_eq!(verify(Some(stored.clone()), "wrong horse").await, Ok(Verdict::Wrong));
            assert_eq!(verify(Some(stored), "").await, Ok(Verdict::Wrong));
            assert_eq!(verify(None, "correct horse").await, Ok(Verdict::Wrong));
            let broken = verify(Some("nonsense".into()), "correct horse").await;
            assert_eq!(broken, Err(PasswordRefused::Broken));
        });
    }

    #[test]
    fn a_password_is_the_same_from_each_keyboard() {
        // "é" as one character and as two; "가" as a syllable and as letters; a no-break space.
        let pairs = [
            ("caf\u{e9} noir", "cafe\u{301}\u{a0}noir"),
            ("\u{ac00}-2026", "\u{1100}\u{1161}-2026"),
        ];
        runtime().block_on(async {
            let passwords = Passwords::new(2);
            let verify = async |stored: &str, text: &str| {
                passwords.verify(Some(stored.into()), text.to_owned()).await.unwrap()
            };
            for (one, other) in pairs {
                for (set, typed) in [(one, other), (other, one)] {
                    let stored = passwords.hash(set.to_owned()).await.unwrap();
                    assert_eq!(verify(&stored, typed).await, Verdict::Right, "{set:?} {typed:?}");
                }
                let older = hash(other.as_bytes()).unwrap();
                assert_eq!(
                    verify(&older, other).await,
                    Verdict::Right,
                    "a hash of the bytes as sent"
                );
            }
            let stored = passwords.hash("\u{212b}ngstrom".to_owned()).await.unwrap();
            assert_eq!(verify(&stored, "angstrom").await, Verdict::Wrong);
        });
    }

    #[test]
    fn the_same_password_never_gives_the_same_hash() {
        assert_ne!(hash(b"correct horse").unwrap(), hash(b"correct horse").unwrap());
    }

    #[test]
    fn an_unknown_user_costs_the_same_work() {
        let known = hash(b"correct horse").unwrap();
        let params = |phc: &str| phc.rsplitn(3, '$').nth(2).map(str::to_owned);
        assert_eq!(params(NOBODY), params(&known));
    }

    #[test]
    fn parallel_hashing_is_limited() {
        runtime().block_on(async {
            let passwords = Passwords::new(2);
            let (now, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
            let here = std::thread::current().id();
            let mut all = tokio::task::JoinSet::new();
            for _ in 0..6 {
                let (passwords, now, most) = (passwords.clone(), now.clone(), most.clone());
                let job = move || {
                    most.fetch_max(now.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    let _busy = hash(b"correct horse")?;
                    now.fetch_sub(1, Ordering::SeqCst);
                    Ok(std::thread::current().id())
                };
                all.spawn(async move { passwords.work(job).await });
            }
            for thread in all.join_all().await {
                assert_ne!(thread.unwrap(), here);
            }
            assert!(most.load(Ordering::SeqCst) <= 2, "{most:?}");
        });
    }

    #[test]
    fn a_full_queue_refuses_further_jobs() {
        runtime().block_on(async {
            let mut passwords = Passwords::new(1);
            passwords.inside_max = 1;
            let first = passwords.hash("correct horse".into());
            let second = passwords.hash("correct horse".into());
            let (first, second) = tokio::join!(first, second);
            assert!(first.is_ok());
            assert_eq!(second, Err(PasswordRefused::Busy));
            assert!(passwords.hash("correct horse".into()).await.is_ok());
        });
    }
}
