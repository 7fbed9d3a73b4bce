//! Searches the stored policies for [typos](PolicyTypo), so that the health status can name them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::api_server::verdict::MistypedPolicy;
use crate::auth::identity::{Identity, Name};
use crate::catalog::query;
use crate::s3::access::PolicyTypo;
use crate::s3::call::BucketSetting;
use crate::s3::error::S3Error;
use crate::s3_service::{Service, State};

const MIN_PAUSE: Duration = Duration::from_secs(5);
const MAX_PAUSE: Duration = Duration::from_secs(10 * 60);

/// A search reads all users and buckets. Pausing this many times as long as it took keeps it cheap in a large store.
const PAUSE_FACTOR: u32 = 100;

impl State {
    /// The policies that had typos at the last search.
    #[must_use]
    pub fn mistyped_policies(&self) -> &[MistypedPolicy] {
        &self.mistyped_policies
    }
}

impl Service {
    /// Keeps [`State::mistyped_policies`] up to date, and never returns. The driver of a server with a catalog runs this once.
    pub async fn watch_policies(&self) {
        loop {
            let began = self.host.now();
            let mut pause = MIN_PAUSE;
            // The error is ignored, because the health status already reports a failing catalog.
            if let Ok(found) = self.find_mistyped_policies().await {
                self.host.state(|state| state.mistyped_policies = found);
                pause = (self.host.now().saturating_since(began) * PAUSE_FACTOR).clamp(MIN_PAUSE, MAX_PAUSE);
            }
            self.host.sleep(pause).await;
        }
    }

    async fn find_mistyped_policies(&self) -> Result<Vec<MistypedPolicy>, S3Error> {
        let mut found: Vec<MistypedPolicy> = Vec::new();
        let mut check = |policy: String, text: &str| {
            found.extend(PolicyTypo::find(text).map(|typo| MistypedPolicy { policy, typo }));
        };
        for (name, identity) in self.query_directly(query::identities(None)).await? {
            if let (Name::Policy(name), Identity::Policy(policy)) = (&name, &identity) {
                check(format!("The policy {name}"), &policy.text);
            } else if let (Name::Key(id), Identity::ServiceAccount(account)) = (&name, &identity)
                && let Some(text) = &account.policy
            {
                check(format!("The policy of the access key {id}"), text);
            }
        }
        for record in self.query_directly(query::bucket_records(None)).await? {
            let settings = self.query_directly(query::bucket_configuration(record.bucket.clone())).await?;
            if let Some(text) = settings.as_ref().and_then(|settings| settings.get(BucketSetting::Policy.name())) {
                check(format!("The policy of the bucket {}", record.bucket), text);
            }
        }
        // The status names only the first few.
        found.sort_by_key(|mistyped| !mistyped.typo.may_allow_more);
        Ok(found)
    }
}
