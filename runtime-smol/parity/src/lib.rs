//! The parity of the codes 2+2, 3+2 and 4+2. It is that of `reed-solomon-simd`, whose encoder copies each cell in and out.
//!
//! For these codes, its transforms come down to `s = (a + b)·m + (c + d)·n`, `p = s + a + c` and `q = s + b + d`.
//!
//! This is a crate so that each profile optimizes it for speed. Optimized for size, it takes twelve times as long.

use reed_solomon_simd::engine::{DefaultEngine, Engine as _, tables};

/// So much of each cell is worked on at a time, so that it stays in the processor's first cache.
const SLICE_BYTES: usize = 1024;

/// Every processor has vectors of this size.
type Vector = [u8; 16];

/// Fills `p` and `q` with the parity of these data cells.
///
/// # Panics
/// Unless there are two to four data cells, and all cells have one length, which is a multiple of 64.
pub fn encode(data: &[&[u8]], p: &mut [u8], q: &mut [u8]) {
    let is_even = p.len().is_multiple_of(64) && q.len() == p.len() && data.iter().all(|cell| cell.len() == p.len());
    assert!(is_even && (2..=4).contains(&data.len()), "two to four cells have the same whole columns");
    let engine = DefaultEngine::new();
    for (number, (p, q)) in p.chunks_mut(SLICE_BYTES).zip(q.chunks_mut(SLICE_BYTES)).enumerate() {
        let slice = |index| data.get(index).map_or(&[0; SLICE_BYTES][..], |cell: &&[u8]| &cell[number * SLICE_BYTES..]);
        let data = std::array::from_fn(|index| slice(index).as_chunks().0);
        encode_slice(&engine, data, p.as_chunks_mut().0, q.as_chunks_mut().0);
    }
}

fn encode_slice(engine: &DefaultEngine, [a, b, c, d]: [&[Vector]; 4], p: &mut [Vector], q: &mut [Vector]) {
    // With equal lengths, the loops check no bounds.
    let (count, factors) = (p.len(), tables::get_skew());
    let (a, b, c, d, q) = (&a[..count], &b[..count], &c[..count], &d[..count], &mut q[..count]);
    for at in 0..count {
        p[at] = add(a[at], b[at]);
        q[at] = add(c[at], d[at]);
    }
    engine.mul(p.as_flattened_mut().as_chunks_mut().0, factors[2]);
    engine.mul(q.as_flattened_mut().as_chunks_mut().0, factors[4]);
    for at in 0..count {
        let shared = add(p[at], q[at]);
        p[at] = add(shared, add(a[at], c[at]));
        q[at] = add(shared, add(b[at], d[at]));
    }
}

fn add(mut sum: Vector, other: Vector) -> Vector {
    for at in 0..sum.len() {
        sum[at] ^= other[at];
    }
    sum
}
