//! The [records](crate::catalog::records) of the in-memory catalog.

use super::Catalog;
use crate::base::time::WallTime;
use crate::catalog::records::{Procedure, Write};

impl Catalog {
    pub(super) fn run<T>(&mut self, now: WallTime, procedure: Procedure<'_, T>) -> T {
        let records = self.records.entry(procedure.kind).or_default();
        let found = match procedure.key {
            Some(key) => records.get(key).map(|value| (key.into(), value.clone())).into_iter().collect(),
            None => records.clone(),
        };
        let Ok((writes, answer)) = procedure.decide(now, found) else { unreachable!("only procedures write records") };
        for Write { key, new, .. } in writes {
            records.remove(&key);
            records.extend(new.map(|new| (key, new)));
        }
        answer
    }
}
