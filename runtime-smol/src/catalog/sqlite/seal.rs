//! The seal of a page: a checksum in its last 16 bytes, which SQLite leaves alone. `vfs.rs` writes and checks it.
//!
//! A seal is four words `a b c d` of 32 bits, in the byte order of the machine. `a` is the CRC-32C of the rest of the page, and
//! `b` is the number of the page.
//!
//! SQLite computes its own checksum of a frame of the journal before we see the page. That sum is linear in the words of the
//! page, and `c` and `d` are chosen so that every seal adds zero to it. So one seal can replace another, and any program can
//! recover the journal and copy it into the file.
//!
//! A catalog is *sealed* if its first page has a seal. Then all pages in use have one. One transaction writes them all
//! (`open/sealing.rs`), and `VACUUM` by another program removes them all.

use super::open::APPLICATION;
use crate::base::crc;

/// The size of SQLite's pages, in bytes.
pub(super) const PAGE_BYTES: usize = 4096;

/// How many bytes at the end of each page SQLite must reserve.
pub(super) const SEAL_BYTES: u8 = 16;

const CONTENT_BYTES: usize = PAGE_BYTES - SEAL_BYTES as usize;

/// The header of the file is the start of the first page: <https://sqlite.org/fileformat.html>.
const HEADER_BYTES: usize = 100;
const RESERVED_AT: usize = 20;
const APPLICATION_AT: usize = 68;

pub(super) type Page = [u8; PAGE_BYTES];

/// The number of the page at this offset of the file. The first is 1.
pub(super) fn number_at(offset: u64) -> u32 {
    u32::try_from(offset / PAGE_BYTES as u64 + 1).unwrap_or(u32::MAX)
}

/// Whether this is the first page. Any other begins with its type, or with a page number that is far too high for this.
pub(super) fn is_first(page: &Page) -> bool {
    page.starts_with(b"SQLite format 3\0")
}

/// Whether the catalog with this first page is sealed. There are two signs, so that no flipped bit turns the checks off.
pub(super) fn is_sealed(first: &Page) -> bool {
    let found @ [sum, ..] = words(first);
    let has_room = first[RESERVED_AT] == SEAL_BYTES && first[APPLICATION_AT..].starts_with(&APPLICATION.to_be_bytes());
    found == balanced(sum, 1) || (has_room && found != [0; 4])
}

/// Whether the page has the right seal. Without `number`, the number that the seal names is believed.
pub(super) fn is_whole(page: &Page, number: Option<u32>) -> bool {
    let found @ [_, named, ..] = words(page);
    let number = number.unwrap_or(named);
    found == balanced(checksum(page, number), number)
}

/// The page with its seal. `None` if its end is neither empty nor an earlier seal: we would destroy data, or the journal's sum.
pub(super) fn sealed(page: &Page, number: u32) -> Option<Page> {
    let found @ [a, b, ..] = words(page);
    if found != balanced(a, b) || (number == 1 && page[RESERVED_AT] < SEAL_BYTES) {
        return None;
    }
    let mut sealed = *page;
    let seal = balanced(checksum(page, number), number).map(u32::to_ne_bytes);
    sealed[CONTENT_BYTES..].copy_from_slice(seal.as_flattened());
    Some(sealed)
}

fn words(page: &Page) -> [u32; 4] {
    let (words, _) = page[CONTENT_BYTES..].as_chunks();
    std::array::from_fn(|at| u32::from_ne_bytes(words[at]))
}

/// Four words that begin with `a` and `b`, and add zero to the checksum of a frame.
const fn balanced(a: u32, b: u32) -> [u32; 4] {
    let sum = a.wrapping_add(b);
    [a, b, sum.wrapping_add(a).wrapping_neg(), sum.wrapping_neg()]
}

fn checksum(page: &Page, number: u32) -> u32 {
    if number != 1 {
        return crc::crc32c(&page[..CONTENT_BYTES]);
    }
    // `.backup` and `.restore` of the program `sqlite3` change these fields, and none of them decides what is read: three
    // counters of changes, the version of SQLite, and the kind of journal, whose values 1 and 2 differ in two bits.
    let mut header: [u8; HEADER_BYTES] = std::array::from_fn(|at| page[at]);
    [24..28, 40..44, 92..100].into_iter().for_each(|field| header[field].fill(0));
    header[18..20].iter_mut().filter(|kind| **kind == 1).for_each(|kind| *kind = 2);
    crc::crc32c_append(crc::crc32c(&header), &page[HEADER_BYTES..CONTENT_BYTES])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn page(seed: u64) -> Page {
        let mut page = [0; PAGE_BYTES];
        fastrand::Rng::with_seed(seed).fill(&mut page[..CONTENT_BYTES]);
        page[RESERVED_AT] = SEAL_BYTES;
        page[APPLICATION_AT..][..4].copy_from_slice(&APPLICATION.to_be_bytes());
        page
    }

    /// "Checksum Algorithm" in <https://sqlite.org/fileformat.html>.
    fn sum_of_frame(page: &Page) -> (u32, u32) {
        let words: Vec<_> = page.as_chunks().0.iter().copied().map(u32::from_ne_bytes).collect();
        words.chunks(2).fold((7, 9), |(first, second), pair| {
            let first = pair[0].wrapping_add(first).wrapping_add(second);
            (first, pair[1].wrapping_add(first).wrapping_add(second))
        })
    }

    proptest! {
        #[test]
        fn a_seal_fits_only_its_page_at_its_place(seed: u64, number in 2..u32::MAX, bit in 0..8 * PAGE_BYTES) {
            let mut page = sealed(&page(seed), number).unwrap();
            prop_assert!(is_whole(&page, Some(number)) && is_whole(&page, None) && !is_whole(&page, Some(number + 1)));
            page[bit / 8] ^= 1 << (bit % 8);
            prop_assert!(!is_whole(&page, Some(number)) && !is_whole(&page, None));
        }

        #[test]
        fn a_seal_leaves_the_sum_of_a_frame_as_it_is(seed: u64, number: u32, next: u32) {
            let once = sealed(&page(seed), number).unwrap();
            let sums = [once, sealed(&once, next).unwrap()].map(|page| sum_of_frame(&page));
            prop_assert_eq!(sums, [sum_of_frame(&page(seed)); 2]);
        }

        #[test]
        fn data_at_the_end_of_a_page_is_no_seal_and_is_never_overwritten(seed: u64, end: [u8; 16]) {
            let mut page = page(seed);
            page[RESERVED_AT] = 0;
            prop_assert!(sealed(&page, 1).is_none());
            page[CONTENT_BYTES..].copy_from_slice(&end);
            prop_assert!(!is_sealed(&page) && sealed(&page, 2).is_none());
        }
    }

    #[test]
    fn no_flipped_bit_turns_the_checks_off() {
        assert!(!is_sealed(&page(1)) && !is_whole(&[0; PAGE_BYTES], None));
        let first = sealed(&page(1), 1).unwrap();
        for bit in (0..8 * HEADER_BYTES).chain(8 * CONTENT_BYTES..8 * PAGE_BYTES) {
            let mut page = first;
            page[bit / 8] ^= 1 << (bit % 8);
            assert!(is_sealed(&page), "{bit}");
            assert_eq!(is_whole(&page, Some(1)), matches!(bit / 8, 24..28 | 40..44 | 92..100), "{bit}");
        }
    }
}
