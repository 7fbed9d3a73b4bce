//! CRC-32C, the checksum of blocks, records and pages.

pub(crate) use crc_fast::crc32_iscsi as crc32c;
use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of some bytes that have the checksum `crc`, followed by `bytes`.
#[allow(clippy::cast_possible_truncation, reason = "this checksum has 32 bits")]
pub(crate) fn crc32c_append(crc: u32, bytes: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!crc));
    digest.update(bytes);
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_agrees_with_another_implementation(crc: u32, bytes in vec(any::<u8>(), 0..2000)) {
            prop_assert_eq!(super::crc32c(&bytes), crc32c::crc32c(&bytes));
            prop_assert_eq!(super::crc32c_append(crc, &bytes), crc32c::crc32c_append(crc, &bytes));
        }
    }
}
