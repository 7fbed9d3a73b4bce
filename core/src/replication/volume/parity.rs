//! Computes a missing data shard of MinIO's Reed-Solomon code. Lode's own code is a different one.
//!
//! The arithmetic is that of GF(256) with the polynomial 0x11d. Shard `i` is the value at `x = i` of the polynomial through the data
//! shards, so any shard follows from enough others by Lagrange's interpolation.

use alloc::vec;
use alloc::vec::Vec;

/// A shard of one block. All shards of a block have the same length.
pub(super) struct Shard {
    pub(super) index: u8,
    pub(super) bytes: Vec<u8>,
}

/// `known` must have as many shards as the code has data shards, with different indexes.
pub(super) fn interpolate(known: &[Shard], wanted: u8) -> Vec<u8> {
    let mut result = vec![0; known.first().map_or(0, |shard| shard.bytes.len())];
    for shard in known {
        let mut factor = 1;
        // Subtraction is XOR.
        for other in known.iter().filter(|other| other.index != shard.index) {
            factor = multiply(factor, multiply(wanted ^ other.index, invert(shard.index ^ other.index)));
        }
        let mut products = [0; 256];
        for byte in 0..=u8::MAX {
            products[usize::from(byte)] = multiply(factor, byte);
        }
        for (sum, byte) in result.iter_mut().zip(&shard.bytes) {
            *sum ^= products[usize::from(*byte)];
        }
    }
    result
}

const fn multiply(mut one: u8, mut other: u8) -> u8 {
    let mut product = 0;
    while other != 0 {
        if other & 1 == 1 {
            product ^= one;
        }
        one = (one << 1) ^ if one & 0x80 == 0 { 0 } else { 0x1d };
        other >>= 1;
    }
    product
}

/// The inverse is the 254th power, and 254 is the sum of 2, 4, … 128.
fn invert(value: u8) -> u8 {
    let mut inverse = 1;
    let mut power = value;
    for _ in 0..7 {
        power = multiply(power, power);
        inverse = multiply(inverse, power);
    }
    inverse
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_shards_give_the_data_back(
            data in prop::collection::vec(any::<[u8; 5]>(), 1..=8),
            order in Just((0..16).collect::<Vec<u8>>()).prop_shuffle(),
        ) {
            let data: Vec<_> = (0..).zip(data).map(|(index, bytes)| Shard { index, bytes: bytes.into() }).collect();
            let left = order[..data.len()].iter().map(|&index| Shard { index, bytes: interpolate(&data, index) });
            let left: Vec<_> = left.collect();
            for shard in &data {
                prop_assert_eq!(&interpolate(&left, shard.index), &shard.bytes);
            }
        }
    }
}
