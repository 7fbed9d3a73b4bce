//! Computes the parity of [coded](lode_core::redundancy::erasure) blobs, and restores missing data shards.

use bytes::Bytes;
use lode_core::redundancy::erasure::{Code, Shard};
use reed_solomon_simd::ReedSolomonEncoder;
use reed_solomon_simd::engine::{DefaultEngine, Engine as _, GF_MODULUS, GfElement, tables, utils};

use crate::base::chunks::Buffer;

/// 32 numbers of the field: first their low bytes, then their high bytes.
type Column = [u8; 64];

/// So much of each shard is worked on at a time, so that it stays in the processor's first cache.
const SLICE_BYTES: usize = 4096;

/// Computes parity.
pub(crate) struct Encoder {
    code: Code,
}

impl Encoder {
    pub(crate) const fn new(code: Code) -> Self {
        Self { code }
    }

    /// The parity cells for the data cells of a stripe. These have one length, which is a multiple of 64.
    pub(crate) fn encode(&mut self, cells: &[&[u8]]) -> Vec<Bytes> {
        let bytes = length_of(self.code, cells.iter().copied());
        let mut made: Vec<_> = (0..self.code.parity()).map(|_| Buffer::new(bytes)).collect();
        match (cells.len(), &mut made[..]) {
            (2..=4, [p, q]) => lode_parity::encode(cells, p, q),
            (_, made) => Self::encode_any(cells, made, bytes),
        }
        made.into_iter().map(|cell| cell.freeze(bytes)).collect()
    }

    fn encode_any(cells: &[&[u8]], made: &mut [Buffer], bytes: usize) {
        let (data, parity) = (cells.len(), made.len());
        let mut encoder = checked(ReedSolomonEncoder::new(data, parity, SLICE_BYTES));
        for first in (0..bytes).step_by(SLICE_BYTES) {
            let slice = first..bytes.min(first + SLICE_BYTES);
            if slice.len() < SLICE_BYTES {
                checked(encoder.reset(data, parity, slice.len()));
            }
            cells.iter().for_each(|cell| checked(encoder.add_original_shard(&cell[slice.clone()])));
            let result = checked(encoder.encode());
            for (cell, part) in made.iter_mut().zip(result.recovery_iter()) {
                cell[slice.clone()].copy_from_slice(part);
            }
        }
    }
}

/// Restores data shards.
///
/// The library's decoder is made for thousands of shards, and is slow for a few. But each missing shard is a weighted sum of the
/// others. So the library decodes one column that shows the weights, and the rest is multiplied and added.
pub(crate) struct Decoder {
    code: Code,
    /// The shards that `sums` is for.
    sources: Vec<Shard>,
    /// For each missing shard, the logarithms of the factors in `((source 0 · a + source 1) · b + source 2) · c`. This form
    /// needs no second buffer.
    sums: Vec<(Shard, Vec<GfElement>)>,
}

impl Decoder {
    pub(crate) const fn new(code: Code) -> Self {
        Self { code, sources: Vec::new(), sums: Vec::new() }
    }

    /// Takes the same whole columns of `k` different shards. Returns these columns of the missing data shards, in their order.
    pub(crate) fn decode(&mut self, have: &[(Shard, &[u8])]) -> Vec<(Shard, Bytes)> {
        let bytes = length_of(self.code, have.iter().map(|(_, bytes)| *bytes));
        if !have.iter().map(|(shard, _)| shard).eq(&self.sources) {
            self.sources = have.iter().map(|(shard, _)| *shard).collect();
            self.sums = sums_of(self.code, &self.sources);
        }
        let engine = DefaultEngine::new();
        let mut restored: Vec<_> = self.sums.iter().map(|(shard, _)| (*shard, Buffer::new(bytes))).collect();
        for first in (0..bytes).step_by(SLICE_BYTES) {
            let slice = first..bytes.min(first + SLICE_BYTES);
            for ((_, factors), (_, sum)) in self.sums.iter().zip(&mut restored) {
                let sum = &mut sum[slice.clone()];
                for (place, ((_, source), factor)) in have.iter().zip(factors).enumerate() {
                    if place == 0 {
                        sum.copy_from_slice(&source[slice.clone()]);
                    } else {
                        utils::xor(sum.as_chunks_mut().0, source[slice.clone()].as_chunks().0);
                    }
                    if *factor != 0 {
                        engine.mul(sum.as_chunks_mut().0, *factor);
                    }
                }
            }
        }
        restored.into_iter().map(|(shard, sum)| (shard, sum.freeze(bytes))).collect()
    }
}

/// Each source gets a column with a one in a place of its own. A restored column has the weight of that source there.
fn sums_of(code: Code, sources: &[Shard]) -> Vec<(Shard, Vec<GfElement>)> {
    let unit = |place: usize| -> Column { std::array::from_fn(|at| u8::from(at == place)) };
    let units = || sources.iter().enumerate().map(|(place, shard)| (shard.index(), unit(place)));
    let data = units().filter(|(index, _)| *index < code.data());
    let parity = units().filter_map(|(index, column)| Some((index.checked_sub(code.data())?, column)));
    let restored = match parity.clone().next() {
        Some(_) => checked(reed_solomon_simd::decode(code.data(), code.parity(), data, parity)),
        None => return Vec::new(),
    };
    let factors = |column: &[u8]| {
        // No weight is zero, because fewer than `k` shards tell nothing about another one.
        let weight = |place: usize| u16::from_le_bytes([column[place], column[place + 32]]);
        let logs = (0..sources.len()).map(|place| tables::get_exp_log().log[usize::from(weight(place))]);
        let quotient = |(own, next): (u16, u16)| own.checked_sub(next).unwrap_or_else(|| GF_MODULUS - next + own);
        logs.clone().zip(logs.skip(1).chain([0])).map(quotient).collect()
    };
    code.shards().filter_map(|shard| Some((shard, factors(restored.get(&shard.index())?)))).collect()
}

fn length_of<'a>(code: Code, mut parts: impl ExactSizeIterator<Item = &'a [u8]>) -> usize {
    assert_eq!(parts.len(), code.data(), "the codec gets as many shards as the code has data shards");
    let bytes = parts.next().map_or(0, <[u8]>::len);
    let is_even = bytes.is_multiple_of(size_of::<Column>()) && parts.all(|part| part.len() == bytes);
    assert!(is_even, "the codec gets the same whole columns of each shard");
    bytes
}

fn checked<T>(result: Result<T, reed_solomon_simd::Error>) -> T {
    result.unwrap_or_else(|error| unreachable!("the codec gets different shards of a valid code: {error}"))
}

#[cfg(test)]
mod tests {
    use lode_core::redundancy::erasure::{CELL_BYTES, Layout};
    use proptest::prelude::*;

    use super::*;

    fn content(bytes: u64) -> Vec<u8> {
        let mut content = vec![0; at(bytes)];
        blake3::Hasher::new().finalize_xof().fill(&mut content);
        content
    }

    fn at(position: u64) -> usize {
        position.try_into().unwrap()
    }

    fn shards_of(layout: Layout) -> Vec<Vec<u8>> {
        let (blob, mut done) = (content(layout.size_bytes()), 0);
        let mut shards = vec![vec![0; at(layout.shard_bytes())]; layout.code().data()];
        for cell in layout.cells(0..u64::MAX) {
            let bytes = at(cell.length_bytes);
            shards[cell.shard.index()][at(cell.first)..][..bytes].copy_from_slice(&blob[done..][..bytes]);
            done += bytes;
        }
        let parity = Encoder::new(layout.code()).encode(&shards.iter().map(Vec::as_slice).collect::<Vec<_>>());
        shards.into_iter().chain(parity.into_iter().map(Vec::from)).collect()
    }

    fn assert_restores(decoder: &mut Decoder, shards: &[Vec<u8>], left: &[Shard]) {
        let have: Vec<_> = left.iter().map(|shard| (*shard, shards[shard.index()].as_slice())).collect();
        let lost = decoder.code.shards().filter(|shard| shard.is_data() && !left.contains(shard));
        let lost: Vec<_> = lost.map(|shard| (shard, Bytes::copy_from_slice(&shards[shard.index()]))).collect();
        assert!(decoder.decode(&have) == lost, "from {left:?}, with {} bytes each", shards[0].len());
    }

    /// Stored shards depend on this, so neither the layout nor a new version of the library may change it.
    #[test]
    fn the_shards_of_a_blob_never_change() {
        let mut hasher = blake3::Hasher::new();
        for code in ["2+1", "2+2", "3+2", "4+2", "2+5", "8+3", "12+4"] {
            hasher.update(&shards_of(Layout::new(code.parse().unwrap(), 1_100_001)).concat());
        }
        assert_eq!(
            hasher.finalize().to_hex().as_str(),
            "4b4359c83d31a3cd994cfc901f963493e4eed6f7bb450a620a0bb64de76ba6eb"
        );
    }

    #[test]
    fn each_loss_is_restored_around_the_borders_of_cells_and_stripes() {
        for code in (3..=6).filter_map(Code::for_disks) {
            let mut decoder = Decoder::new(code);
            let borders = [64, CELL_BYTES].into_iter().flat_map(|cell| [cell, cell * code.data() as u64]);
            for size in borders.flat_map(|border| border - 1..=border + 1) {
                let shards = shards_of(Layout::new(code, size));
                for pattern in (0_u32..1 << code.total()).filter(|bits| bits.count_ones() as usize == code.data()) {
                    let left: Vec<_> = code.shards().filter(|shard| pattern >> shard.index() & 1 == 1).collect();
                    assert_restores(&mut decoder, &shards, &left);
                }
            }
        }
    }

    proptest! {
        #[test]
        fn two_parity_cells_are_those_of_the_library(data in 2_usize..6, columns in 1_usize..70, seed: u64) {
            let mut stripe = vec![0; data * columns * 64];
            fastrand::Rng::with_seed(seed).fill(&mut stripe);
            let cells: Vec<_> = stripe.chunks(columns * 64).collect();
            let parity = Encoder::new(Code::new(data, 2).unwrap()).encode(&cells);
            prop_assert!(parity == reed_solomon_simd::encode(data, 2, &cells).unwrap());
        }

        #[test]
        fn any_code_restores_from_any_shards_in_any_order(data in 2_usize..16, parity in 1_usize..15, size in 1_u64..20_000, seed: u64) {
            let code = Code::new(data, parity.min(16 - data)).unwrap();
            let mut left: Vec<_> = code.shards().collect();
            fastrand::Rng::with_seed(seed).shuffle(&mut left);
            assert_restores(&mut Decoder::new(code), &shards_of(Layout::new(code, size)), &left[..data]);
        }
    }
}
