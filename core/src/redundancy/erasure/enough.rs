//! Whether what is left of a blob gives it back.

use alloc::collections::BTreeSet;

use super::Shard;

/// Whether there is a whole copy (`None`), or `k` different shards of one code.
pub fn is_readable(left: impl IntoIterator<Item = Option<Shard>>) -> bool {
    let Some(shards) = left.into_iter().collect::<Option<BTreeSet<_>>>() else { return true };
    let count = |code| shards.iter().filter(|shard| shard.code() == code).count();
    shards.iter().any(|shard| count(shard.code()) >= shard.code().data())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_shards_and_those_of_other_codes_do_not_add_up() {
        let is_enough = |left: &str| is_readable(left.split_whitespace().map(|shard| shard.parse().ok()));
        assert_eq!(["copy", "2+1.0 copy", "2+1.0 2+1.2", "2+2.3 2+1.0 2+2.2"].map(is_enough), [true; 4]);
        assert_eq!(["", "2+1.0", "2+1.1 2+1.1", "2+1.0 2+2.1"].map(is_enough), [false; 4]);
    }
}
