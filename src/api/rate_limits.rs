//! Rate limiters of the HTTP API: limits for each user and each client address.

use std::net::IpAddr;
use std::time::Duration;

use actors::clock;
use actors::ids::{Timestamp, UserId};
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::problem::{Code, Problem, Reason};
use super::{SharedApi, peer_of};
use crate::auth::{KnownAddresses, RateLimiter};
use crate::config::Limits;
use crate::http::{is_exempt, limited_address};

/// Calls of one single sign-on.
const SIGN_ON_CALLS: u32 = 3;

/// Seconds for which a user can save up the rate of message bytes, the same as on a WebSocket.
const BYTES_BURST_SECONDS: u32 = 128;
/// Groups that a user can create at once, the same as on a WebSocket.
const GROUPS_AT_ONCE: u32 = 100;
/// Groups that a user can create per second after the first `GROUPS_AT_ONCE`.
const GROUPS_PER_SECOND: u32 = 5;
/// Changes of settings that a user can make at once, the same as on a WebSocket.
const SETTINGS_AT_ONCE: u32 = 10;
/// Time between two changes of settings after the first `SETTINGS_AT_ONCE`.
const SETTINGS_EVERY: Duration = Duration::from_secs(1);
/// Searches in the directory that a user can make at once. Each one asks all shards.
const SEARCHES_AT_ONCE: u32 = 60;
/// Time between two searches after the first `SEARCHES_AT_ONCE`: enough to search while typing.
const SEARCHES_EVERY: Duration = Duration::from_millis(200);

/// Users whose key packages a user can take at once: four key generations of the largest group.
const KEYS_AT_ONCE: u32 = 4_096;
/// Time for each further user after the first `KEYS_AT_ONCE`.
const KEYS_EVERY: Duration = Duration::from_millis(100);
/// Time for each member of a group whose formats a user reads, after the first `KEYS_AT_ONCE`.
const FORMATS_EVERY: Duration = Duration::from_millis(10);
/// Uploads of key packages that a user can make at once. Each can have 136 KiB.
const KEY_UPLOADS_AT_ONCE: u32 = 60;
/// Chain entries that a user can append at once: a whole chain, after a restore.
const CHAIN_ENTRIES_AT_ONCE: u32 = 300;
/// Burst of backup writes of a user.
const BACKUPS_AT_ONCE: u32 = 120;
/// Time between two further uploads of key packages, and between two further chain entries.
const KEY_CHANGES_EVERY: Duration = Duration::from_secs(1);

/// Link previews of a user in a minute.
const PREVIEWS_PER_MINUTE: u32 = 20;
/// Test notifications of a user in a minute.
const PUSH_TESTS_PER_MINUTE: u32 = 6;
/// Requests of a user with mutes in a minute.
const MUTES_PER_MINUTE: u32 = 120;

/// Refused links and passkeys of an address in a minute. A party of 30 can open an expired link twice.
const REFUSALS_PER_MINUTE: u32 = 60;
/// Registrations with invitations of users that an address can make at once. Each new user can
/// invite, so the uses of the invitations are no limit.
const INVITED_AT_ONCE: u32 = 250;
/// Time between two such registrations after the first `INVITED_AT_ONCE`.
const INVITED_EVERY: Duration = Duration::from_secs(60);
/// Requests for new bots that a user can make at once. The name of a deleted bot stays reserved.
const BOTS_AT_ONCE: u32 = 40;
/// Time between two such requests after the first `BOTS_AT_ONCE`.
const BOTS_EVERY: Duration = Duration::from_mins(10);
/// Paths that serve only links, passkeys and the keys of bots.
const GUESSED_PATHS: [&str; 11] = [
    "/nodes/join",
    "/v1/bot/join",
    "/v1/bot/login",
    "/v1/invitations/preview",
    "/v1/invitations/accept",
    "/v1/groups/preview",
    "/v1/reset",
    "/v1/reset/preview",
    "/v1/passkeys",
    "/v1/passkeys/challenge",
    "/v1/passkeys/login",
];

/// Detail of the refusal for the requests of an address.
const ADDRESS_REQUESTS: &str = "too many requests from this address; try again later";

/// All rate limiters of the HTTP API. WebSockets have their own.
pub(crate) struct RateLimits {
    /// Wrong passwords for each pair of user and address.
    guesses: RateLimiter,
    /// Wrong passwords for each user from all addresses together, except known login addresses.
    guesses_of_user: RateLimiter,
    /// Further wrong passwords for each user after one of these limits is used up. So strangers
    /// who have used it up do not lock out the owner.
    reserve: RateLimiter,
    /// Wrong passwords of callers with a valid token of the user, after the limits are used up.
    guesses_with_token: RateLimiter,
    /// Addresses from which users have logged in before.
    known_addresses: KnownAddresses,
    /// Calls of single sign-on for each address.
    sign_ons: RateLimiter,
    /// Logins and registrations for each address.
    logins: RateLimiter,
    /// Additional logins of users at their known login addresses, after `logins` is used up.
    logins_from_known: RateLimiter,
    /// Refused links and passkeys for each address.
    refusals: RateLimiter,
    /// Registrations with invitations of users, for each address.
    invited: RateLimiter,
    /// Challenges for registrations without an invitation, for each address.
    name_checks: RateLimiter,
    messages: RateLimiter,
    message_kib: RateLimiter,
    groups: RateLimiter,
    searches: RateLimiter,
    settings: RateLimiter,
    /// Device chains that a user reads, at the rate of `requests`. A batch must not use up those.
    chains: RateLimiter,
    keys: RateLimiter,
    formats: RateLimiter,
    bots: RateLimiter,
    key_uploads: RateLimiter,
    chain_entries: RateLimiter,
    /// Writes of a backup and reads of its replaced heads, by user.
    backups: RateLimiter,
    previews: RateLimiter,
    push_tests: RateLimiter,
    mutes: RateLimiter,
    requests: RateLimiter,
    requests_of_address: RateLimiter,
    /// Largest number of users of a batch that the configured rates of requests can admit.
    batch_max: u32,
}

/// Data of one user in the key directory.
#[derive(Clone, Copy)]
pub(crate) enum Lookup {
    Chain,
    /// Key packages. Each lookup uses some up.
    Keys,
}

/// Reservation for the users of a batch.
pub(crate) struct Batch<'a> {
    rate_limiter: &'a RateLimiter,
    caller: &'a UserId,
    users: usize,
}

impl Batch<'_> {
    /// Number of users that are reserved.
    pub(crate) const fn users(&self) -> usize {
        self.users
    }

    /// Keeps the reservation for this number of users, and cancels the rest.
    pub(crate) fn keep(self, users: usize) {
        (users..self.users).for_each(|_| self.rate_limiter.give_back(self.caller));
    }
}

/// Reservation for one wrong password, before the password is verified.
pub(crate) struct Guess<'a> {
    rate_limits: &'a RateLimits,
    user: &'a UserId,
    from: Option<IpAddr>,
    counted: ReservedLimit<'a>,
}

/// Limit that has the reservation.
enum ReservedLimit<'a> {
    /// The limit for the user at this address.
    AtAddress,
    /// Also the limit for the user at all addresses together.
    AtAllAddresses,
    /// The reserve: the usual limits are used up, as the problem says.
    InReserve(Problem),
    /// The limit for this token: the others are used up, as the problem says.
    WithToken(&'a str, Problem),
}

impl Guess<'_> {
    /// Cancels the reservation: the password could not be verified.
    pub(crate) fn give_back(self) {
        let Self { rate_limits: limits, user, from, counted } = self;
        match counted {
            ReservedLimit::AtAddress => limits.guesses.give_back(&(user, from)),
            ReservedLimit::AtAllAddresses => {
                limits.guesses.give_back(&(user, from));
                limits.guesses_of_user.give_back(user);
            }
            ReservedLimit::InReserve(_) => limits.reserve.give_back(user),
            ReservedLimit::WithToken(token, _) => limits.guesses_with_token.give_back(&token),
        }
    }

    /// Cancels the reservation and remembers the address: the password is right.
    pub(crate) fn right(self) {
        self.rate_limits.known_addresses.remember(&(self.user, self.from));
        self.give_back();
    }

    /// Keeps the reservation: the password is wrong. Fails if the usual limits are used up.
    pub(crate) fn wrong(self) -> Result<(), Problem> {
        match self.counted {
            ReservedLimit::AtAddress | ReservedLimit::AtAllAddresses => Ok(()),
            ReservedLimit::InReserve(slowed) | ReservedLimit::WithToken(_, slowed) => Err(slowed),
        }
    }
}

impl RateLimits {
    /// Creates the rate limiters from the configured limits.
    pub(crate) fn new(limits: &Limits) -> Self {
        let per_minute = |n: u32| RateLimiter::new(Duration::from_secs(60) / n.max(1), n);
        let per_second = |n: u32| {
            let n = n.max(1);
            RateLimiter::new(Duration::from_secs(1) / n, n.saturating_mul(2))
        };
        Self {
            guesses: per_minute(limits.login_failures_per_minute),
            guesses_of_user: per_minute(limits.login_failures_per_user_per_minute),
            reserve: per_minute(limits.login_failures_per_user_per_minute),
            guesses_with_token: per_minute(limits.login_failures_per_minute),
            known_addresses: KnownAddresses::default(),
            sign_ons: per_minute(limits.logins_per_address_per_minute * SIGN_ON_CALLS),
            logins: per_minute(limits.logins_per_address_per_minute),
            logins_from_known: per_minute(limits.login_failures_per_minute),
            refusals: per_minute(REFUSALS_PER_MINUTE),
            invited: RateLimiter::new(INVITED_EVERY, INVITED_AT_ONCE),
            name_checks: per_minute(limits.logins_per_address_per_minute),
            messages: per_second(limits.http_messages_per_second),
            message_kib: RateLimiter::new(
                Duration::from_secs(1) / limits.user_kib_per_second,
                limits.user_kib_per_second * BYTES_BURST_SECONDS,
            ),
            groups: RateLimiter::new(Duration::from_secs(1) / GROUPS_PER_SECOND, GROUPS_AT_ONCE),
            searches: RateLimiter::new(SEARCHES_EVERY, SEARCHES_AT_ONCE),
            settings: RateLimiter::new(SETTINGS_EVERY, SETTINGS_AT_ONCE),
            chains: per_second(limits.http_requests_per_second),
            keys: RateLimiter::new(KEYS_EVERY, KEYS_AT_ONCE),
            formats: RateLimiter::new(FORMATS_EVERY, KEYS_AT_ONCE),
            bots: RateLimiter::new(BOTS_EVERY, BOTS_AT_ONCE),
            key_uploads: RateLimiter::new(KEY_CHANGES_EVERY, KEY_UPLOADS_AT_ONCE),
            chain_entries: RateLimiter::new(KEY_CHANGES_EVERY, CHAIN_ENTRIES_AT_ONCE),
            backups: RateLimiter::new(KEY_CHANGES_EVERY, BACKUPS_AT_ONCE),
            previews: per_minute(PREVIEWS_PER_MINUTE),
            push_tests: per_minute(PUSH_TESTS_PER_MINUTE),
            mutes: per_minute(MUTES_PER_MINUTE),
            requests: per_second(limits.http_requests_per_second),
            requests_of_address: per_second(limits.http_requests_per_address_per_second),
            batch_max: limits
                .http_requests_per_second
                .min(limits.http_requests_per_address_per_second)
                .max(1),
        }
    }

    /// Counts a login, and reserves one wrong password before the password of `user` is verified.
    /// `token` is a valid token of the same user, if the caller has one.
    pub(crate) fn guess<'a>(
        &'a self,
        user: &'a UserId,
        from: Option<IpAddr>,
        token: Option<&'a str>,
    ) -> Result<Guess<'a>, Problem> {
        let now = clock::wall();
        let (slowed, may_reserve) = match self.login(user, from) {
            Ok(()) => match self.usual_guess(user, from, now) {
                Ok(counted) => return Ok(Guess { rate_limits: self, user, from, counted }),
                Err(slowed) => (slowed, true),
            },
            Err(slowed) => (slowed, false),
        };
        let token = token.filter(|token| self.guesses_with_token.take(token, now).is_ok());
        let counted = match token {
            Some(token) => ReservedLimit::WithToken(token, slowed),
            None if may_reserve && self.reserve.take(user, now).is_ok() => {
                ReservedLimit::InReserve(slowed)
            }
            None => return Err(slowed),
        };
        Ok(Guess { rate_limits: self, user, from, counted })
    }

    fn usual_guess(
        &self,
        user: &UserId,
        from: Option<IpAddr>,
        now: Timestamp,
    ) -> Result<ReservedLimit<'static>, Problem> {
        let slowed = |wait| limited("too many wrong passwords; try again later", wait);
        self.guesses.take(&(user, from), now).map_err(slowed)?;
        // Attackers with many addresses cannot lock users out at their known login addresses.
        if self.known_addresses.knows(&(user, from)) {
            return Ok(ReservedLimit::AtAddress);
        }
        match self.guesses_of_user.take(user, now) {
            Ok(()) => Ok(ReservedLimit::AtAllAddresses),
            Err(wait) => {
                self.guesses.give_back(&(user, from));
                Err(slowed(wait))
            }
        }
    }

    /// Counts a registration.
    pub(crate) fn registration(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        let detail = "too many logins and registrations from this address; try again later";
        take_of_address(&self.logins, from, detail)
    }

    /// Counts a login. Users at a known login address are not locked out by others behind the same
    /// address.
    fn login(&self, user: &UserId, from: Option<IpAddr>) -> Result<(), Problem> {
        let taken = self.registration(from);
        let key = (user, from);
        let may = || self.logins_from_known.take(&key, clock::wall()).is_ok();
        if taken.is_err() && self.known_addresses.knows(&key) && may() {
            return Ok(());
        }
        taken
    }

    /// Counts a call of single sign-on.
    pub(crate) fn sign_on(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        take_of_address(&self.sign_ons, from, "too many logins from this address; try again later")
    }

    /// Counts a registration with the invitation of a user.
    pub(crate) fn invited(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        take_of_address(
            &self.invited,
            from,
            "too many registrations from this address; try again later",
        )
    }

    /// Counts a request that tells a stranger whether a name is free.
    pub(crate) fn name_check(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        take_of_address(
            &self.name_checks,
            from,
            "too many registrations from this address; try again later",
        )
    }

    /// Fails if an address has had too many links and passkeys refused. Reserves nothing, so that
    /// any number of valid ones can arrive together.
    pub(crate) fn may_guess(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        self.refusal(from)?;
        from.iter().for_each(|from| self.refusals.give_back(from));
        Ok(())
    }

    /// Counts a refused link or passkey.
    fn refusal(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        let detail = "too many refused links and passkeys from this address; try again later";
        take_of_address(&self.refusals, from, detail)
    }

    /// Counts a request of an address.
    pub(crate) fn address(&self, from: Option<IpAddr>) -> Result<(), Problem> {
        take_of_address(&self.requests_of_address, from, ADDRESS_REQUESTS)
    }

    /// Counts a request of a user.
    pub(crate) fn request(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many requests of this user; try again later";
        take_of_user(&self.requests, user, "request_rate", detail)
    }

    /// Counts a group that a user creates.
    pub(crate) fn group(&self, user: &UserId) -> Result<(), Problem> {
        let slowed = |wait| limited("too many new groups; try again later", wait);
        self.groups.take(user, clock::wall()).map_err(slowed)
    }

    /// Counts a search in the directory.
    pub(crate) fn search(&self, user: &UserId) -> Result<(), Problem> {
        let slowed = |wait| limited("too many searches; try again later", wait);
        self.searches.take(user, clock::wall()).map_err(slowed)
    }

    /// Counts a change of privacy settings. Each change can cause events for many other users.
    pub(crate) fn setting(&self, user: &UserId) -> Result<(), Problem> {
        let slowed = |wait| limited("settings are changed too often; try again later", wait);
        self.settings.take(user, clock::wall()).map_err(slowed)
    }

    /// Counts the lookups of `count` users, or none of them.
    pub(crate) fn lookups(&self, lookup: Lookup, user: &UserId, count: u32) -> Result<(), Problem> {
        let (limit, detail) = match lookup {
            Lookup::Chain => {
                ("request_rate", "too many requests for device chains; try again later")
            }
            Lookup::Keys => ("key_requests", "too many requests for keys; try again later"),
        };
        let taken = self.of_lookup(lookup).take_many(user, count, clock::wall());
        taken.map_err(|wait| limited(detail, wait).limit(limit))
    }

    /// Reserves up to `wanted` users of a batch. Each counts like a request of its own.
    pub(crate) fn batch<'a>(
        &'a self,
        lookup: Lookup,
        caller: &'a UserId,
        from: Option<IpAddr>,
        wanted: usize,
    ) -> Result<Batch<'a>, Problem> {
        let count = u32::try_from(wanted).unwrap_or(u32::MAX).min(self.batch_max);
        self.lookups(lookup, caller, count)?;
        let batch = Batch { rate_limiter: self.of_lookup(lookup), caller, users: count as usize };
        // The middleware has counted the request itself.
        let further = count.saturating_sub(1);
        if let Some(from) = from.filter(is_remote)
            && let Err(wait) = self.requests_of_address.take_many(&from, further, clock::wall())
        {
            batch.keep(0);
            return Err(limited(ADDRESS_REQUESTS, wait));
        }
        Ok(batch)
    }

    const fn of_lookup(&self, lookup: Lookup) -> &RateLimiter {
        match lookup {
            Lookup::Chain => &self.chains,
            Lookup::Keys => &self.keys,
        }
    }

    /// Counts the members of a group whose formats a user reads.
    pub(crate) fn formats(&self, user: &UserId, members: usize) -> Result<(), Problem> {
        let slowed = |wait| limited("too many requests for formats; try again later", wait);
        let members = u32::try_from(members).unwrap_or(u32::MAX);
        self.formats.take_many(user, members, clock::wall()).map_err(slowed)
    }

    /// Counts a request for a new bot.
    pub(crate) fn bot(&self, user: &UserId) -> Result<(), Problem> {
        take_of_user(&self.bots, user, "bot_rate", "too many new bots; try again later")
    }

    /// Counts an upload of key packages.
    pub(crate) fn key_upload(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many uploads of keys; try again later";
        take_of_user(&self.key_uploads, user, "key_uploads", detail)
    }

    /// Counts an entry for the device chain.
    pub(crate) fn chain_entry(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many changes of devices; try again later";
        take_of_user(&self.chain_entries, user, "chain_entries", detail)
    }

    /// Counts a write of a backup, or a read of its replaced heads.
    pub(crate) fn backup(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many requests about the backup; try again later";
        take_of_user(&self.backups, user, "backup_rate", detail)
    }

    /// Counts a link preview.
    pub(crate) fn preview(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many link previews; try again later";
        take_of_user(&self.previews, user, "previews", detail)
    }

    /// Counts a test notification.
    pub(crate) fn push_test(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many test notifications; try again later";
        take_of_user(&self.push_tests, user, "push_tests", detail)
    }

    /// Counts a request with mutes.
    pub(crate) fn mute(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many changes of muted conversations; try again later";
        take_of_user(&self.mutes, user, "mute_rate", detail)
    }

    /// Counts a message that a user sends.
    pub(crate) fn message(&self, user: &UserId) -> Result<(), Problem> {
        let detail = "too many messages; try again later";
        take_of_user(&self.messages, user, "message_rate", detail)
    }

    /// Counts the size of such a message.
    pub(crate) fn message_bytes(&self, user: &UserId, bytes: usize) -> Result<(), Problem> {
        let slowed =
            |wait| limited("too many large messages; try again later", wait).limit("message_bytes");
        let kib = u32::try_from(bytes >> 10).unwrap_or(u32::MAX);
        self.message_kib.take_many(user, kib, clock::wall()).map_err(slowed)
    }
}

/// Counts one use. A refusal has `limit` as the name of the limit.
fn take_of_user(
    rate_limiter: &RateLimiter,
    user: &UserId,
    limit: &'static str,
    detail: &'static str,
) -> Result<(), Problem> {
    rate_limiter.take(user, clock::wall()).map_err(|wait| limited(detail, wait).limit(limit))
}

fn take_of_address(
    rate_limiter: &RateLimiter,
    from: Option<IpAddr>,
    detail: &'static str,
) -> Result<(), Problem> {
    let Some(from) = from.filter(is_remote) else { return Ok(()) };
    rate_limiter.take(&from, clock::wall()).map_err(|wait| limited(detail, wait))
}

/// Behind a proxy on the same machine, all clients have a loopback address.
fn is_remote(address: &IpAddr) -> bool {
    !is_exempt(*address)
}

fn limited(detail: &'static str, wait: Duration) -> Problem {
    Problem::new(Code::RateLimited, detail).after(wait)
}

/// Middleware: applies the rate limit for client addresses.
pub(crate) async fn slow(
    State(api): State<SharedApi>,
    request: Request<Body>,
    next: Next,
) -> Response {
    match api.rate_limits.address(peer_of(&request).map(limited_address)) {
        Ok(()) => next.run(request).await,
        Err(problem) => problem.into_response(),
    }
}

/// Middleware: checks no link and no passkey of an address that has had too many refused. Valid ones
/// do not count.
pub(crate) async fn slow_guesses(
    State(api): State<SharedApi>,
    request: Request<Body>,
    next: Next,
) -> Response {
    let (limits, from) = (&api.rate_limits, peer_of(&request).map(limited_address));
    if GUESSED_PATHS.contains(&request.uri().path())
        && let Err(problem) = limits.may_guess(from)
    {
        return problem.into_response();
    }
    let response = next.run(request).await;
    if response.extensions().get::<Reason>().is_some_and(Reason::is_guess)
        && let Err(problem) = limits.refusal(from)
    {
        return problem.into_response();
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_reads_no_more_chains_than_single_requests() {
        let limits = RateLimits::new(&Limits { http_requests_per_second: 1, ..Limits::default() });
        let ann = UserId::parse("ann").unwrap();
        // The burst has two users, and takes a second to grow by one.
        let batch = || limits.batch(Lookup::Chain, &ann, None, 256);
        batch().unwrap().keep(0);
        assert_eq!([batch().unwrap().users(), batch().unwrap().users()], [1, 1]);
        assert!(batch().is_err() && limits.lookups(Lookup::Chain, &ann, 1).is_err());
    }

    #[test]
    fn each_user_of_a_batch_counts_for_the_address() {
        let limits = RateLimits::new(&Limits {
            http_requests_per_address_per_second: 2,
            ..Limits::default()
        });
        let (ann, from) = (UserId::parse("ann").unwrap(), Some(IpAddr::from([192, 0, 2, 1])));
        let admitted = (0..10).filter(|_| limits.batch(Lookup::Keys, &ann, from, 256).is_ok());
        assert!(admitted.count() < 10);
    }
}
