//! Finds out whether a changed replication rule reaches further than before, and describes the effect for the operator.
//!
//! A rule is *widened* if it copies more objects, replicates more deletions, or writes outside its folder at the target. The
//! options that allow unencrypted or unlocked copies do not count, because each is itself the consent to its only effect.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::{Admin, Failure, PROBE_TIMEOUT};
use crate::catalog::listing::{ListQuery, MAX_PAGE};
use crate::catalog::replica::Replica;
use crate::catalog::target::TargetId;
use crate::replication::{Difference, Mode, Pass, Tally};

/// The operator waits for these counts, so they end early in a large bucket.
const MAX_LISTED_PAGES: usize = 100;
const MAX_COMPARED_KEYS: u64 = 10_000;

/// How many of something were found.
#[derive(Default)]
struct Count {
    found: u64,
    /// Whether the search has reached its end.
    is_complete: bool,
}

impl Count {
    fn describe(&self, one: &str, many: &str) -> String {
        let bound = if self.is_complete { "" } else { "at least " };
        let noun = if self.found == 1 { one } else { many };
        format!("{bound}{} {noun}", self.found)
    }
}

impl Admin<'_> {
    /// Fails with a description of the effect if `new` is wider than `old`. It changes nothing, here or at the target.
    ///
    /// `old` is `None` if a recovery could not decrypt the rule. It may then have been as narrow as a rule can be.
    pub(super) async fn refuse_widening(
        &self,
        id: &TargetId,
        old: Option<&Replica>,
        new: &Replica,
    ) -> Result<(), Failure> {
        let mut effects = Vec::new();
        if old.is_none() {
            effects.push("The rule's earlier options are lost, so only the given ones apply.".into());
        }
        if old.is_none_or(|old| !new.prefix.starts_with(&old.prefix)) {
            effects.push(self.describe_further_objects(old, new).await?);
        }
        if let Some(old) = old.filter(|old| !new.target.prefix.starts_with(&old.target.prefix)) {
            effects.push(format!(
                "All objects would be copied again, outside the target's folder \"{}\", and replace any with the same keys.",
                old.target.prefix
            ));
        }
        if new.deletes && old.is_none_or(|old| !old.deletes) {
            effects.push("Deletions would be replicated, including earlier ones.".into());
        }
        if new.removes_versions && old.is_none_or(|old| !old.removes_versions) {
            effects.push("Versions that are deleted here would be permanently deleted at the target.".into());
        }
        if effects.is_empty() {
            return Ok(());
        }
        if new.deletes || new.removes_versions {
            effects.extend(self.describe_removals(id, new).await);
        }
        Err(Failure::named("RuleWidened", 409, effects.join(" ")))
    }

    /// Counts the objects that `new` covers and `old` does not.
    async fn describe_further_objects(&self, old: Option<&Replica>, new: &Replica) -> Result<String, Failure> {
        let covered_by = |key: &str| old.filter(|old| key.starts_with(&old.prefix));
        let mut count = Count::default();
        let mut example = None;
        let mut after = None;
        for _ in 0..MAX_LISTED_PAGES {
            let query = ListQuery {
                bucket: new.bucket.clone(),
                prefix: new.prefix.clone(),
                delimiter: None,
                after: after.take(),
                limit: MAX_PAGE,
            };
            let page = self.service.list(query).await?.unwrap_or_default().page;
            for object in page.objects.iter().filter(|object| covered_by(object.key.as_str()).is_none()) {
                count.found += 1;
                example.get_or_insert_with(|| format!(", such as \"{}\"", object.key.as_str()));
            }
            let Some(next) = page.next else {
                count.is_complete = true;
                break;
            };
            // Skipping the rest of the old prefix leaves the pages for the objects that count.
            after = Some(match covered_by(&next) {
                Some(old) => format!("{}{}", old.prefix, char::MAX).max(next),
                None => next,
            });
        }
        let objects = count.describe("object", "objects");
        let outside = old.map(|old| format!(" outside \"{}\"", old.prefix)).unwrap_or_default();
        let example = example.unwrap_or_default();
        Ok(format!("The target would get {objects}{outside}{example}, and all that are written later."))
    }

    /// Says how many copies the rule may delete at the target. `None` if there are certainly none.
    async fn describe_removals(&self, id: &TargetId, rule: &Replica) -> Option<String> {
        let counting = Box::pin(self.count_removals(id, rule));
        let count = self.service.host.within(PROBE_TIMEOUT, counting).await.flatten().unwrap_or_default();
        match count {
            Count { found: 0, is_complete: true } => None,
            Count { found: 0, .. } => Some(
                "The target could not be compared in full, and may lose the only copies of deleted objects.".into(),
            ),
            Count { .. } => {
                let copies = count.describe("copy whose original is", "copies whose originals are");
                Some(format!("The target may lose {copies} gone."))
            }
        }
    }

    async fn count_removals(&self, id: &TargetId, rule: &Replica) -> Option<Count> {
        let (store, name) = self.service.target_store(rule).ok()?;
        let target = store.open(&name).await.ok()?;
        let (mirror, _) = self.service.mirror(id, rule, target).await.ok()?;
        let pass = Pass { max_keys: Some(MAX_COMPARED_KEYS), ..Pass::new(Mode::Plan) };
        let mut ignore = |_: &Tally, _: &[Difference]| ();
        let (tally, next) = mirror.pass(&pass, &mut ignore).await.ok()?;
        Some(Count { found: tally.removals, is_complete: next.is_none() })
    }
}
