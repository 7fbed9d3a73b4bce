//! Keeps buckets from replicating in a circle, in which each copy would come back as a new change.
//!
//! A [`Site`] identifies a bucket across stores.

use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::join_all;

use super::rules_in;
use crate::catalog::query::outbox;
use crate::catalog::replica::Replica;
use crate::object::origin::Site;
use crate::s3::client::{Error, Remote};
use crate::s3::error::S3Error;
use crate::s3_service::Service;

pub(in crate::s3_service) const SAME_BUCKET: &str = "the target is the same bucket as the source, so name another one";

const CIRCLE: &str = "the target's objects come back to this bucket through other targets, and only one direction \
    works: break the circle with `lode replicate remove`";

/// The longest chain of targets that is followed.
const MAX_HOPS: usize = 8;

/// `objects` and the buckets of early releases have no time of creation, so their sites are the same in all stores.
/// This returns the target's site only if it is not such an ambiguous one.
pub(in crate::s3_service) fn unique_site(target: &Remote) -> Option<Site> {
    target.site.filter(|site| *site != Site::own(&target.name, None))
}

/// Refuses a target from which objects would come back.
pub(super) fn refuse_loop(own: Site, target: &Remote) -> Result<(), &'static str> {
    if unique_site(target) == Some(own) {
        Err(SAME_BUCKET)
    } else if target.replicates_to.contains(&own) {
        Err("the target replicates to this bucket, and only one direction works: run `lode replicate remove` there")
    } else {
        Ok(())
    }
}

/// Like [`refuse_loop`], but it also asks for the targets of the target. Returns why the rule must not run.
pub(in crate::s3_service) async fn find_circle(own: Site, target: &Remote) -> Result<Option<&'static str>, Error> {
    if let Err(reason) = refuse_loop(own, target) {
        return Ok(Some(reason));
    }
    Ok(target.downstream_sites(&[own]).await?.contains(&own).then_some(CIRCLE))
}

impl Service {
    /// The sites that the targets of a bucket pass its objects on to, as far as they answer. `via` lists, with commas, the
    /// sites through which the question has reached this bucket.
    pub(in crate::s3_service) async fn sites_behind_targets(&self, own: Site, via: &str) -> Result<Vec<Site>, S3Error> {
        let mut via: Vec<_> = via.split(',').filter_map(Site::read).collect();
        if via.contains(&own) || via.len() >= MAX_HOPS {
            return Ok(Vec::new());
        }
        // Each store gives up before the one that has asked it.
        let timeout = Duration::from_secs((MAX_HOPS - via.len()) as u64);
        via.push(own);
        let records = self.query_directly(outbox::targets()).await?;
        let mut questions = Vec::new();
        // Only a Lode target has a `far_site`, and only a Lode can be asked.
        for (_, rule) in rules_in(&records).filter(|(_, rule)| rule.site == own && rule.far_site.is_some()) {
            questions.push(self.host.within(timeout, self.sites_behind(rule, &via)));
        }
        Ok(join_all(questions).await.into_iter().filter_map(Option::flatten).flatten().collect())
    }

    async fn sites_behind(&self, rule: &Replica, via: &[Site]) -> Option<Vec<Site>> {
        let (store, name) = self.target_store(rule).ok()?;
        store.open(&name).await.ok()?.downstream_sites(via).await.ok()
    }
}
