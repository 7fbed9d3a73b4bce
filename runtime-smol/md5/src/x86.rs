//! One source for AVX2 and AVX-512VL. For the latter, the compiler makes one instruction of each rotation and of each
//! function of three words. The registers stay at 256 bits, because wider ones slow the clock of some processors.

#![allow(unsafe_code, reason = "the instructions are chosen at run time")]

use std::arch::asm;
use std::arch::x86_64::{
    __cpuid, __m256i, _mm256_add_epi32 as add, _mm256_and_si256 as and, _mm256_loadu2_m128i, _mm256_or_si256 as or,
    _mm256_set1_epi32 as splat, _mm256_slli_epi32, _mm256_srli_epi32, _mm256_unpackhi_epi32 as high_words,
    _mm256_unpackhi_epi64 as high_pairs, _mm256_unpacklo_epi32 as low_words, _mm256_unpacklo_epi64 as low_pairs,
    _mm256_xor_si256 as xor,
};
use std::mem::transmute;

use crate::{Block, Kernel, LANES, States};

/// The table T of RFC 1321.
#[rustfmt::skip]
static SINES: [u32; 64] = [
    0xd76a_a478, 0xe8c7_b756, 0x2420_70db, 0xc1bd_ceee, 0xf57c_0faf, 0x4787_c62a, 0xa830_4613, 0xfd46_9501,
    0x6980_98d8, 0x8b44_f7af, 0xffff_5bb1, 0x895c_d7be, 0x6b90_1122, 0xfd98_7193, 0xa679_438e, 0x49b4_0821,
    0xf61e_2562, 0xc040_b340, 0x265e_5a51, 0xe9b6_c7aa, 0xd62f_105d, 0x0244_1453, 0xd8a1_e681, 0xe7d3_fbc8,
    0x21e1_cde6, 0xc337_07d6, 0xf4d5_0d87, 0x455a_14ed, 0xa9e3_e905, 0xfcef_a3f8, 0x676f_02d9, 0x8d2a_4c8a,
    0xfffa_3942, 0x8771_f681, 0x6d9d_6122, 0xfde5_380c, 0xa4be_ea44, 0x4bde_cfa9, 0xf6bb_4b60, 0xbebf_bc70,
    0x289b_7ec6, 0xeaa1_27fa, 0xd4ef_3085, 0x0488_1d05, 0xd9d4_d039, 0xe6db_99e5, 0x1fa2_7cf8, 0xc4ac_5665,
    0xf429_2244, 0x432a_ff97, 0xab94_23a7, 0xfc93_a039, 0x655b_59c3, 0x8f0c_cc92, 0xffef_f47d, 0x8584_5dd1,
    0x6fa8_7e4f, 0xfe2c_e6e0, 0xa301_4314, 0x4e08_11a1, 0xf753_7e82, 0xbd3a_f235, 0x2ad7_d2bb, 0xeb86_d391,
];

pub(crate) fn kernels() -> Vec<Kernel> {
    let mut kernels = Vec::new();
    if is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512vl") {
        // Some of AMD's processors take two cycles for each vector instruction.
        let beats_scalar = __cpuid(0).ebx.to_le_bytes() == *b"Genu";
        // SAFETY: The processor has these instructions.
        kernels.push(Kernel {
            compress: |states, lanes| in_vectors(states, |state| unsafe { with_avx512(state, &lanes) }),
            beats_scalar,
        });
    }
    if is_x86_feature_detected!("avx2") {
        // SAFETY: The processor has these instructions.
        kernels.push(Kernel {
            compress: |states, lanes| in_vectors(states, |state| unsafe { with_avx2(state, &lanes) }),
            beats_scalar: false,
        });
    }
    kernels
}

/// Gives `compress` one vector for each word of the states.
fn in_vectors(states: &mut States, compress: impl FnOnce(&mut [__m256i; 4])) {
    let columns = [0, 1, 2, 3].map(|word| states.map(|state| state[word]));
    // SAFETY: Any bits are valid for both types.
    let mut vectors = unsafe { transmute::<[[u32; LANES]; 4], [__m256i; 4]>(columns) };
    compress(&mut vectors);
    // SAFETY: As above.
    let columns = unsafe { transmute::<[__m256i; 4], [[u32; LANES]; 4]>(vectors) };
    *states = std::array::from_fn(|lane| columns.map(|column| column[lane]));
}

/// Sixteen steps from the step `$first` on. `$word` says which word of the block a step takes.
macro_rules! round {
    ($state:ident, $words:ident, $first:literal, $shifts:tt, $word:expr, $mix:expr) => {
        round!(@four $state, $words, $first, $shifts, $word, $mix);
        round!(@four $state, $words, $first + 4, $shifts, $word, $mix);
        round!(@four $state, $words, $first + 8, $shifts, $word, $mix);
        round!(@four $state, $words, $first + 12, $shifts, $word, $mix);
    };
    (@four $state:ident, $words:ident, $first:expr, [$($shift:literal),*], $word:expr, $mix:expr) => {
        let mut _step: usize = $first;
        $(
            let ([a, b, c, d], word) = ($state, $word(_step) % 16);
            let early = settled(add(a, add($words[word / 4][word % 4], splat(SINES[_step].cast_signed()))));
            let sum = add(early, $mix(b, c, d));
            let rotated = or(_mm256_slli_epi32::<$shift>(sum), _mm256_srli_epi32::<{ 32 - $shift }>(sum));
            $state = [d, add(b, rotated), b, c];
            _step += 1;
        )*
    };
}

/// Four words of the block `$at`. Each vector has one of them for all lanes.
macro_rules! quarter {
    ($lanes:ident, $at:expr, $number:literal) => {{
        let bytes = |lane: usize| $lanes[lane][$at].as_chunks::<16>().0[$number].as_ptr().cast();
        // SAFETY: Both point to 16 bytes, which need no alignment.
        let row = |lane| settled(unsafe { _mm256_loadu2_m128i(bytes(lane + 4), bytes(lane)) });
        let (a, b, c, d) = (row(0), row(1), row(2), row(3));
        let (a, b, c, d) = (low_words(a, b), low_words(c, d), high_words(a, b), high_words(c, d));
        [low_pairs(a, b), high_pairs(a, b), low_pairs(c, d), high_pairs(c, d)]
    }};
}

macro_rules! kernel {
    ($name:ident, $features:literal) => {
        #[target_feature(enable = $features)]
        fn $name(result: &mut [__m256i; 4], lanes: &[&[Block]; LANES]) {
            let count = lanes.iter().map(|blocks| blocks.len()).min().unwrap_or(0);
            let Some(last) = count.checked_sub(1) else { return };
            let mut state = [settled(result[0]), settled(result[1]), settled(result[2]), settled(result[3])];
            let mut next = [quarter!(lanes, 0, 0), quarter!(lanes, 0, 1), quarter!(lanes, 0, 2), quarter!(lanes, 0, 3)];
            let ones = splat(-1);
            for at in 0..count {
                // The rounds leave the processor time to arrange the next block.
                let (before, words, ahead) = (state, next, last.min(at + 1));
                round!(state, words, 0, [7, 12, 17, 22], |step| step, |b, c, d| xor(d, and(b, xor(c, d))));
                next[0] = quarter!(lanes, ahead, 0);
                round!(state, words, 16, [5, 9, 14, 20], |step| 5 * step + 1, |b, c, d| xor(c, and(d, xor(b, c))));
                next[1] = quarter!(lanes, ahead, 1);
                round!(state, words, 32, [4, 11, 16, 23], |step| 3 * step + 5, |b, c, d| xor(b, settled(xor(c, d))));
                next[2] = quarter!(lanes, ahead, 2);
                round!(state, words, 48, [6, 10, 15, 21], |step| 7 * step, |b, c, d| xor(c, or(b, xor(d, ones))));
                next[3] = quarter!(lanes, ahead, 3);
                for word in 0..4 {
                    state[word] = settled(add(state[word], before[word]));
                }
            }
            *result = state;
        }
    };
}

kernel!(with_avx512, "avx512f,avx512vl");
kernel!(with_avx2, "avx2");

/// Hides from the compiler how a value was computed. It would otherwise move that work behind the previous step's result.
#[inline]
#[target_feature(enable = "avx2")]
fn settled(mut value: __m256i) -> __m256i {
    // SAFETY: There is no instruction.
    unsafe { asm!("/* {0} */", inout(ymm_reg) value, options(nomem, nostack, preserves_flags)) };
    value
}
