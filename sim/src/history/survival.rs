//! What the copies and shards of a blob survive. The checkers try out all losses, so they share no arithmetic with the servers.

use std::collections::{BTreeMap, BTreeSet};

use lode_core::redundancy::erasure::Shard;

use crate::history::NameId;

/// Whether these files give their blob: one is a copy, or enough are different shards of one code.
pub(crate) fn is_readable(files: impl IntoIterator<Item = NameId>) -> bool {
    let Some(shards) = files.into_iter().map(NameId::shard).collect::<Option<BTreeSet<Shard>>>() else { return true };
    let has_enough =
        |one: &Shard| shards.iter().filter(|other| other.code() == one.code()).count() >= one.code().data();
    shards.iter().any(has_enough)
}

/// The fewest places, such as disks or machines, whose loss makes the blob unreadable. It is 3 for three copies and for all
/// shards of 4+2, and 0 for a blob that cannot be read.
pub(crate) fn fatal_losses<P: PartialEq + Clone>(files: &[(P, NameId)]) -> usize {
    (0..files.len()).find(|losses| can_be_lost(files, 0, *losses)).unwrap_or(files.len())
}

/// The [`fatal_losses`] of the strongest single form. The remains of several forms may survive more together, but only by luck.
pub(crate) fn fatal_to_best_form<P: PartialEq + Clone>(files: &[(P, NameId)]) -> usize {
    let mut forms = BTreeMap::<_, Vec<_>>::new();
    for file in files {
        forms.entry(file.1.shard().map(Shard::code)).or_default().push(file.clone());
    }
    forms.values().map(|form| fatal_losses(form)).max().unwrap_or(0)
}

/// Whether the loss of this many places can make the blob unreadable. The first `spared` files were tried before.
fn can_be_lost<P: PartialEq + Clone>(files: &[(P, NameId)], spared: usize, losses: usize) -> bool {
    if losses == 0 {
        return !is_readable(files.iter().map(|(_, name)| *name));
    }
    files.iter().enumerate().skip(spared).any(|(index, (lost, _))| {
        let left: Vec<_> = files.iter().filter(|(place, _)| place != lost).cloned().collect();
        can_be_lost(&left, index, losses - 1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a place of one letter, followed by a shard or by nothing.
    fn losses(files: &str) -> usize {
        let files = files.split_whitespace().map(|word| (&word[..1], NameId::FIRST_BLOB.with(word[1..].parse().ok())));
        fatal_losses(&files.collect::<Vec<_>>())
    }

    #[test]
    fn a_form_survives_as_many_losses_as_it_has_to_spare() {
        assert_eq!(["", "a", "a b c"].map(losses), [0, 1, 3]);
        assert_eq!(["a2+2.3", "a2+2.0 b2+2.3", "a2+2.0 b2+2.1 c2+2.2 d2+2.3"].map(losses), [0, 1, 3]);
    }

    #[test]
    fn the_same_shard_another_code_and_the_same_place_do_not_help() {
        assert_eq!(["a2+1.0 b2+1.0", "a2+1.0 b2+2.1", "a2+1.0 b2+1.1 a2+1.2"].map(losses), [0, 0, 1]);
    }

    #[test]
    fn two_forms_are_lost_together_where_they_share_places() {
        assert_eq!(["a2+1.0 b2+1.1 c2+1.2 c b", "a2+1.0 b2+1.1 c2+1.2 d e"].map(losses), [2, 4]);
    }
}
