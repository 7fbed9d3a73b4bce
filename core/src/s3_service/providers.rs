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
const FRESH: Duration = Duration::from_secs(5 * 60);

/// How long the keys count while the provider is down.
const LASTS: Duration = Duration::from_secs(12 * 60 * 60);

/// The least time between two fetches, so that tokens with unknown keys cannot flood the provider.
const PAUSE: Duration = Duration::from_secs(2);

/// The time limit of one request to a provider, including name lookups and redirects.
const TIMEOUT: Duration = Duration::from_secs(15);

const MAX_REDIRECTS: usize = 3;

/// What a server remembers of each provider, by its name.
#[derive(Default)]
pub(super) struct Providers(BTreeMap<String, Known>);

#[derive(Default, Clone)]
struct Known {
    documents: Option<(Instant, Arc<Documents>)>,
    /// When the fetch began that has not ended yet.
    begun: Option<Instant>,
    /// When the last fetch ended, and why it failed.
    ended: Option<(Instant, String)>,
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
        cached.is_some_and(|(_, documents)| documents.metadata.authorization_url.is_none())
    }

    /// The documents of a provider. They are fetched again unless they are fresh and `will_do`.
    pub(super) async fn documents(
        &self,
        provider: &Provider,
        will_do: impl Fn(&Documents) -> bool,
    ) -> Result<Arc<Documents>, Failure> {
        let look = || self.host.state(|state| state.providers.0.get(&provider.name).cloned().unwrap_or_default());
        let within = |known: &Known, age| {
            known.documents.clone().filter(|(at, _)| self.host.now() < *at + age).map(|(_, documents)| documents)
        };
        if let Some(documents) = within(&look(), FRESH).filter(|documents| will_do(documents)) {
            return Ok(documents);
        }
        loop {
            let now = self.host.now();
            let turn = self.host.state(|state| {
                let known = state.providers.0.entry(provider.name.clone()).or_default();
                // A request that was dropped never ends its fetch.
                if known.begun.is_some_and(|at| now < at + 2 * TIMEOUT) {
                    return None;
                }
                let is_due = known.ended.as_ref().is_none_or(|(at, _)| *at + PAUSE <= now);
                known.begun = is_due.then_some(now);
                Some(is_due)
            });
            match turn {
                Some(true) => self.fetch_documents(provider).await,
                Some(false) => {}
                None => {
                    self.host.sleep(Duration::from_millis(50)).await;
                    continue;
                }
            }
            let known = look();
            return within(&known, LASTS)
                .ok_or_else(|| unreachable_provider(provider, known.ended.as_ref().map_or("", |(_, why)| why)));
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
        let (fetched, now) = (fetched.await, self.host.now());
        let why = fetched.as_ref().err().cloned();
        why.iter().for_each(|reason| self.host.report(Event::SignOnFailed { provider: &provider.name, reason }));
        self.host.state(|state| {
            let known = state.providers.0.entry(provider.name.clone()).or_default();
            (known.begun, known.ended) = (None, Some((now, why.unwrap_or_default())));
            known.documents = fetched.ok().map(|documents| (now, Arc::new(documents))).or(known.documents.take());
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
            let Some(location) = response.location.as_ref().filter(|_| is_followed) else { return Ok(response) };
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

    pub(super) fn unusable(&self, provider: &Provider, reason: &str) -> Failure {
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
