//! Authority: one order of a certificate, from the account to the download.

use std::io;
use std::time::Duration;

use actors::message::Refusal;
use hyper::StatusCode;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeType, Error, Identifier, NewAccount, NewOrder, Order,
    OrderStatus, Problem, RetryPolicy,
};
use rcgen::KeyPair;
use tokio::time::timeout;

use super::certificate::{self, Certificate, Unusable};
use super::rules::{self, Cause, ORDER_WITHIN, Record, ValidatedOrder};
use super::store::Store;
use super::transport::{Client, Transport};
use crate::config;
use crate::http::client::{self, KeepAlive};

/// Pauses between the questions about a validation or an issuance.
const POLL: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(120));

/// Certificate authority.
pub(super) struct Authority {
    settings: config::Acme,
    client: Client,
}

/// Order without a certificate.
pub(super) struct Failed {
    pub(super) error: OrderError,
    pub(super) cause: Cause,
    /// Pause that the authority has asked for.
    pub(super) retry_after: Duration,
}

/// Reason why an order has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum OrderError {
    #[error(transparent)]
    Protocol(#[from] Error),
    #[error("the authority could not validate the name: {0}")]
    Validation(String),
    #[error("the authority offers no challenge `tls-alpn-01`")]
    NoChallenge,
    #[error("the authority has sent an unusable certificate: {0}")]
    Unusable(#[from] Unusable),
    #[error("the order could not be shared with the other nodes ({0:?})")]
    Cluster(#[from] Refusal),
    #[error("the order was not complete after {} s", ORDER_WITHIN.as_secs())]
    TimedOut,
}

impl Authority {
    /// Reads the CA certificates. Sends no request.
    pub(super) fn new(settings: &config::Acme) -> io::Result<Self> {
        let client = match &settings.root_certificate {
            Some(file) => client::https_trusting(file, KeepAlive::Off)?,
            None => client::https(KeepAlive::Off)?,
        };
        Ok(Self { settings: settings.clone(), client })
    }

    pub(super) fn directory(&self) -> &str {
        &self.settings.directory
    }

    /// Orders a certificate with a new key. This node must have the claim of the name.
    pub(super) async fn order(&self, store: &Store, name: &str) -> Result<Certificate, Failed> {
        let transport = Transport::new(self.client.clone());
        let steps = async {
            if let Some(certificate) = self.resume(&transport, store, name).await? {
                return Ok(certificate);
            }
            let mut order = self.begin(&transport, store, name).await?;
            accept_challenges(&mut order, &transport, store, name).await?;
            await_validation(&mut order).await?;
            let key = KeyPair::generate().map_err(Unusable::from)?.serialize_pem();
            let validated = ValidatedOrder { url: order.url().to_owned(), key: key.clone() };
            store.change_claimed(name, |record| record.validated = Some(validated)).await?;
            complete(&mut order, name, key).await
        };
        let result = timeout(ORDER_WITHIN, steps).await.unwrap_or(Err(OrderError::TimedOut));
        result.map_err(|error| Failed {
            cause: cause_of(&error, transport.status()),
            error,
            retry_after: transport.retry_after(),
        })
    }

    /// Completes the recorded order. Returns `None` without one, or if it can never give a certificate.
    async fn resume(
        &self,
        transport: &Transport,
        store: &Store,
        name: &str,
    ) -> Result<Option<Certificate>, OrderError> {
        let (_, record) = store.read(name).await?;
        let Some((validated, known)) = record.validated.zip(record.account) else {
            return Ok(None);
        };
        let account = self.open_account(transport, known).await?;
        let steps = async {
            let mut order = account.order(validated.url).await?;
            if matches!(order.state().status, OrderStatus::Invalid | OrderStatus::Pending) {
                return Ok(None);
            }
            complete(&mut order, name, validated.key).await.map(Some)
        };
        match steps.await {
            Ok(Some(issued)) if issued.end > store.router.agreed() => return Ok(Some(issued)),
            Err(error) if !ends_order(&error, transport.status()) => return Err(error),
            Ok(_) | Err(_) => store.change_claimed(name, |record| record.validated = None).await?,
        }
        Ok(None)
    }

    async fn open_account(
        &self,
        transport: &Transport,
        known: rules::Account,
    ) -> Result<Account, Error> {
        let builder = Account::builder_with_http(Box::new(transport.clone()));
        builder.from_parts(known.url, known.key.into(), self.directory().to_owned()).await
    }

    /// Creates the order. Creates an account first, unless the authority accepts the recorded one.
    async fn begin(
        &self,
        transport: &Transport,
        store: &Store,
        name: &str,
    ) -> Result<Order, OrderError> {
        let (directory, contact) = (self.directory().to_owned(), self.settings.contact_url());
        let names = [Identifier::Dns(name.to_owned())];
        let (_, record) = store.read(name).await?;
        if let Some(known) = record.account.filter(|known| known.contact == contact) {
            let account = self.open_account(transport, known).await?;
            match account.new_order(&NewOrder::new(&names)).await {
                Err(Error::Api(problem)) if refuses_account(&problem) => {}
                order => return Ok(order?),
            }
        }
        let address = contact.as_deref();
        let new = NewAccount {
            contact: address.as_slice(),
            terms_of_service_agreed: true,
            only_return_existing: false,
        };
        let builder = Account::builder_with_http(Box::new(transport.clone()));
        let (account, credentials) = builder.create(&new, directory, None).await?;
        let key = credentials.private_key().secret_pkcs8_der().to_vec();
        let created = rules::Account { url: account.id().to_owned(), key, contact };
        store.change_claimed(name, |record| record.account = Some(created)).await?;
        Ok(account.new_order(&NewOrder::new(&names)).await?)
    }
}

/// Requests the certificate of a validated order, unless that is done, and downloads it.
async fn complete(order: &mut Order, name: &str, key: String) -> Result<Certificate, OrderError> {
    if order.state().status == OrderStatus::Ready {
        order.finalize_csr(&certificate::signing_request(name, &key)?).await?;
    }
    let chain = order.poll_certificate(&POLL).await?;
    Ok(Certificate::parse(name, key + &chain)?)
}

/// Returns the type of a problem without its prefix (RFC 8555, section 6.7).
fn kind_of(problem: &Problem) -> Option<&str> {
    problem.r#type.as_deref()?.rsplit(':').next()
}

/// Returns whether the authority has deleted or deactivated the account (RFC 8555, section 7.3.6).
fn refuses_account(problem: &Problem) -> bool {
    matches!(kind_of(problem), Some("accountDoesNotExist" | "unauthorized"))
}

/// Returns whether a later attempt with the same order would fail, too.
fn ends_order(error: &OrderError, status: Option<StatusCode>) -> bool {
    match error {
        OrderError::Unusable(_) => true,
        OrderError::Protocol(Error::Api(problem)) if kind_of(problem) == Some("badNonce") => false,
        _ => {
            let is_refusal = status.is_some_and(|status| status.is_client_error());
            is_refusal && cause_of(error, status) == Cause::Authority
        }
    }
}

fn cause_of(error: &OrderError, status: Option<StatusCode>) -> Cause {
    match error {
        OrderError::Validation(_) => Cause::Validation,
        // Let's Encrypt reports its own overload as `rateLimited`, with a status of 503.
        OrderError::Protocol(Error::Api(problem)) if kind_of(problem) == Some("rateLimited") => {
            Cause::RateLimit
        }
        OrderError::Protocol(_) if status == Some(StatusCode::TOO_MANY_REQUESTS) => {
            Cause::RateLimit
        }
        OrderError::Protocol(_) | OrderError::NoChallenge | OrderError::Unusable(_) => {
            Cause::Authority
        }
        OrderError::Cluster(_) | OrderError::TimedOut => Cause::Other,
    }
}

/// Shares the challenge with all nodes, and then asks the authority to validate it.
async fn accept_challenges(
    order: &mut Order,
    transport: &Transport,
    store: &Store,
    name: &str,
) -> Result<(), OrderError> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        // An authority can reuse a recent validation.
        if authorization.status == AuthorizationStatus::Valid {
            continue;
        }
        let mut challenge =
            authorization.challenge(ChallengeType::TlsAlpn01).ok_or(OrderError::NoChallenge)?;
        let digest = <[u8; 32]>::try_from(challenge.key_authorization().digest().as_ref()).ok();
        let share = |record: &mut Record| {
            if let Some(claim) = &mut record.claim {
                claim.challenge = digest;
            }
        };
        store.change_claimed(name, share).await?;
        match challenge.set_ready().await {
            // The request was accepted, and the validation has already failed. The order reports it.
            Err(Error::Api(_)) if transport.status().is_some_and(|status| status.is_success()) => {}
            ready => ready?,
        }
    }
    Ok(())
}

/// Waits until the name is validated. After a failure, the challenge has the most exact reason.
async fn await_validation(order: &mut Order) -> Result<(), OrderError> {
    let mut problem = match order.poll_ready(&POLL).await {
        Ok(OrderStatus::Ready) => return Ok(()),
        Ok(_) => None,
        Err(Error::Api(problem)) if order.state().error.is_some() => Some(problem),
        Err(error) => return Err(error.into()),
    };
    let mut authorizations = order.authorizations();
    if let Some(Ok(authorization)) = authorizations.next().await {
        problem = authorization.challenges.iter().find_map(|one| one.error.clone()).or(problem);
    }
    let detail = problem.and_then(|problem| problem.detail);
    Err(OrderError::Validation(detail.unwrap_or_else(|| "it gives no reason".to_owned())))
}
