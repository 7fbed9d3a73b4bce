//! The rounds of MD5 (RFC 1321) for eight streams at once.
//!
//! Each step of MD5 needs the result of the last one. So vector instructions hash eight streams in about the time of one.
//! This is a crate of its own so that every profile can optimize it.

#[cfg(target_arch = "x86_64")]
mod x86;

/// The number of streams that a [`Kernel`] hashes at once.
pub const LANES: usize = 8;

/// The unit in which MD5 takes its input.
pub type Block = [u8; 64];

/// The words A, B, C and D of each stream.
pub type States = [[u32; 4]; LANES];

/// An implementation that this processor can run.
#[derive(Debug, Clone, Copy)]
pub struct Kernel {
    compress: fn(&mut States, [&[Block]; LANES]),
    beats_scalar: bool,
}

impl Kernel {
    /// All kernels for this processor, the fastest first. There are none without AVX2.
    #[must_use]
    pub fn available() -> Vec<Self> {
        cfg_select! {
            target_arch = "x86_64" => x86::kernels(),
            _ => Vec::new(),
        }
    }

    /// Whether it is faster than scalar code even for a single stream.
    #[must_use]
    pub const fn beats_scalar(self) -> bool {
        self.beats_scalar
    }

    /// Adds to each state the blocks of its lane, but only as many as the shortest lane has.
    pub fn compress(self, states: &mut States, lanes: [&[Block]; LANES]) {
        (self.compress)(states, lanes);
    }
}
