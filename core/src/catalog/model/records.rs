//! The [records](crate::catalog::records) of the in-memory catalog.
//!
//! Records are the small facts that are not about objects, such as access keys and leases. A `Procedure` has the logic of a
//! request about them, which all catalogs share.

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::records::owner_of;
use crate::catalog::records::procedure::{Procedure, Write};

impl Catalog {
    /// Reads the records that the procedure asks for, lets it decide, and stores what it writes.
    pub(super) fn run_procedure<T>(&mut self, now: WallTime, procedure: Procedure<'_, T>) -> T {
        let kind = procedure.kind;
        let records = self.records.entry(kind).or_default();
        let read = |key: &str| records.get(key).map(|value| (key.into(), value.clone()));
        let found = match (procedure.key, procedure.owner) {
            (Some(key), _) => read(key).into_iter().collect(),
            (None, Some(owner)) => {
                self.records_by_owner.get(owner).into_iter().flatten().filter_map(|key| read(key)).collect()
            }
            (None, None) => records.clone(),
        };
        // A procedure fails only on a record that it cannot read.
        let Ok((writes, answer)) = procedure.decide(now, found) else { unreachable!("only procedures write records") };
        // Only the records of service accounts have an owner. The index by owner follows each write.
        for Write { key, new, .. } in writes {
            if let Some(owner) = records.remove(&key).and_then(|old| owner_of(kind, &old)) {
                self.records_by_owner.entry(owner).or_default().remove(&key);
            }
            if let Some(owner) = new.as_deref().and_then(|new| owner_of(kind, new)) {
                self.records_by_owner.entry(owner).or_default().insert(key.clone());
            }
            if let Some(new) = new {
                records.insert(key, new);
            }
        }
        answer
    }
}
