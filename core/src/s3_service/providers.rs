//! Calls the providers of single sign-on, and caches their discovery documents and signing keys.
//!
//! | the documents of a provider | a login |
//! |---|---|
//! | are fresh, and have the key of its token | uses them |
//! | are being fetched | waits for that |
//! | were fetched a moment ago, or that has failed | uses what there is, or fails at once |
//! | otherwise | fetches them |

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use super::admin::Failure;
use super::{Event, Fetch, Fetched, Service};
use crate::auth::openid::{Metadata, Provider, SigningKeys, WebUrl};
use crate::base::time::Instant;

/// How long a key that a provider has withdrawn may still count.
const REFRESH_AFTER: Duration = Duration::from_secs(5 * 60);

/// How long the keys count while the provider is down.
const MAX_AGE_IN_OUTAGE: Duration = Duration::from_secs(12 * 60 * 60);

/// The least time between two fetches, so that tokens with unknown keys cannot flood the provider.
const MIN_FETCH_INTERVAL: Duration = Duration::from_secs(2);

/// The time limit of one request to a provider, including name lookups and redirects.
const TIMEOUT: Duration = Duration::from_secs(15);

const MAX_REDIRECTS: usize = 3;

/// What a server remembers of each provider, by its name.
#[derive(Default)]
pub(super) struct Providers(BTreeMap<String, ProviderCache>);

#[derive(Default, Clone)]
struct ProviderCache {
    documents: Option<CachedDocuments>,
    /// When the running fetch began, if there is one.
    begun: Option<Instant>,
    last_fetch: Option<EndedFetch>,
}

#[derive(Clone)]
struct CachedDocuments {
    fetched: Instant,
    documents: Arc<Documents>,
}

#[derive(Clone)]
struct EndedFetch {
    ended: Instant,
    /// Why it failed. This is empty after a success.
    error: String,
}

/// What a login does if the cached documents are not good enough.
enum NextStep {
    Fetch,
    /// Another login is fetching them.
    Wait,
    /// The last fetch was only a moment ago.
    UseCache,
}

impl ProviderCache {
    /// Decides on the next step. If that is a fetch, it is recorded as begun.
    fn claim_fetch(&mut self, now: Instant) -> NextStep {
        // A request that was dropped never ends its fetch, so the others wait only for a limited time.
        if self.begun.is_some_and(|begun| now < begun + 2 * TIMEOUT) {
            return NextStep::Wait;
        }
        let is_due = self.last_fetch.as_ref().is_none_or(|last| last.ended + MIN_FETCH_INTERVAL <= now);
        self.begun = is_due.then_some(now);
        if is_due { NextStep::Fetch } else { NextStep::UseCache }
    }
}

pub(super) struct Documents {
    pub(super) metadata: Metadata,
    pub(super) keys: SigningKeys,
}

impl Fetch {
    /// A GET without credentials.
    pub(super) fn get(provider: &Provider, url: &WebUrl) -> Self {
        Self {
            url: url.clone(),
            form: None,
            authorization: None,
            bearer_token_file: None,
            ca_file: provider.ca_file.clone(),
        }
    }
}

impl Service {
    /// Whether this provider is known to issue tokens only to programs, as GitHub Actions and Kubernetes do. It is not asked,
    /// so that a provider that hangs cannot delay the console's login page.
    pub(super) fn lacks_login_page(&self, provider: &Provider) -> bool {
        let cached = self.host.state(|state| state.providers.0.get(&provider.name)?.documents.clone());
        cached.is_some_and(|cached| cached.documents.metadata.authorization_url.is_none())
    }

    /// The documents of a provider. They are fetched again unless they are fresh and `is_sufficient`.
    pub(super) async fn documents(
        &self,
        provider: &Provider,
        is_sufficient: impl Fn(&Documents) -> bool,
    ) -> Result<Arc<Documents>, Failure> {
        let read_cache = || self.host.state(|state| state.providers.0.get(&provider.name).cloned().unwrap_or_default());
        let younger_than = |known: &ProviderCache, age| {
            let cached = known.documents.as_ref()?;
            (self.host.now() < cached.fetched + age).then(|| Arc::clone(&cached.documents))
        };
        if let Some(documents) = younger_than(&read_cache(), REFRESH_AFTER).filter(|documents| is_sufficient(documents))
        {
            return Ok(documents);
        }
        loop {
            let now = self.host.now();
            let step =
                self.host.state(|state| state.providers.0.entry(provider.name.clone()).or_default().claim_fetch(now));
            match step {
                NextStep::Fetch => self.fetch_documents(provider).await,
                NextStep::UseCache => {}
                NextStep::Wait => {
                    self.host.sleep(Duration::from_millis(50)).await;
                    continue;
                }
            }
            let known = read_cache();
            let error = known.last_fetch.as_ref().map_or("", |last| &last.error);
            return younger_than(&known, MAX_AGE_IN_OUTAGE).ok_or_else(|| unreachable_provider(provider, error));
        }
    }

    async fn fetch_documents(&self, provider: &Provider) {
        let fetched = async {
            let metadata = Metadata::read(&self.download_document(provider, &provider.config_url).await?, provider)?;
            let keys = SigningKeys::read(&self.download_document(provider, &metadata.keys_url).await?);
            Ok::<_, String>(Documents {
                keys: keys.ok_or_else(|| format!("{} did not return a JSON Web Key Set", metadata.keys_url))?,
                metadata,
            })
        };
        let fetched = fetched.await;
        let now = self.host.now();
        let error = fetched.as_ref().err().cloned();
        if let Some(reason) = &error {
            self.host.report(Event::SignOnFailed { provider: &provider.name, reason });
        }
        self.host.state(|state| {
            let known = state.providers.0.entry(provider.name.clone()).or_default();
            known.begun = None;
            known.last_fetch = Some(EndedFetch { ended: now, error: error.unwrap_or_default() });
            // After a failure, the old documents stay in use.
            if let Ok(documents) = fetched {
                known.documents = Some(CachedDocuments { fetched: now, documents: Arc::new(documents) });
            }
        });
    }

    /// Downloads the discovery document or the signing keys.
    async fn download_document(&self, provider: &Provider, url: &WebUrl) -> Result<Vec<u8>, String> {
        let bearer_token_file = provider.bearer_token_file_for(url).map(String::from);
        self.download(Fetch { bearer_token_file, ..Fetch::get(provider, url) }).await
    }

    pub(super) async fn download(&self, request: Fetch) -> Result<Vec<u8>, String> {
        let url = request.url.clone();
        let has_access_token = request.authorization.is_some();
        let Fetched { status, body, .. } = self.call_provider(request).await?;
        match status {
            200 => Ok(body),
            401 | 403 if !has_access_token => Err(format!(
                "{url} has answered with the status {status}. If it requires a token, as Kubernetes does, check the \
                 provider's BEARER_TOKEN_FILE and JWKS_URI"
            )),
            _ => Err(format!("{url} has answered with the status {status}")),
        }
    }

    pub(super) async fn call_provider(&self, request: Fetch) -> Result<Fetched, String> {
        let late = format!("{} has not answered within {} s", request.url, TIMEOUT.as_secs());
        self.host.within(TIMEOUT, self.follow_redirects(request)).await.unwrap_or(Err(late))
    }

    async fn follow_redirects(&self, mut request: Fetch) -> Result<Fetched, String> {
        for _ in 0..=MAX_REDIRECTS {
            let response = self.host.fetch(request.clone()).await?;
            let is_followed = match response.status {
                // These would turn a POST into a GET, which no token endpoint accepts.
                301..=303 => request.form.is_none(),
                307 | 308 => true,
                _ => false,
            };
            let location = match &response.location {
                Some(location) if is_followed => location,
                Some(_) | None => return Ok(response),
            };
            request.url = request.url.redirected_to(location).ok_or_else(|| {
                format!(
                    "{} redirects to {location:.200}, but Lode follows only redirects to the same scheme, host and \
                     port: put the final address in the provider's CONFIG_URL or JWKS_URI",
                    request.url
                )
            })?;
        }
        Err(format!("{} redirects more than {MAX_REDIRECTS} times", request.url))
    }

    /// Logs why the provider cannot be used, and returns the error for the client.
    pub(super) fn report_unusable(&self, provider: &Provider, reason: &str) -> Failure {
        self.host.report(Event::SignOnFailed { provider: &provider.name, reason });
        unreachable_provider(provider, reason)
    }
}

fn unreachable_provider(provider: &Provider, why: &str) -> Failure {
    Failure::named(
        "IDPCommunicationError",
        503,
        format!("The provider for {} cannot be used: {why}.", provider.display_name),
    )
}
