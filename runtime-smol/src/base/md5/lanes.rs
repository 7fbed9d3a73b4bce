//! Divides the bytes of several bodies between the vector kernel and scalar code.

use lode_core::s3::checksum::Md5;
use lode_md5::{Kernel, LANES};

/// Adds its bytes to each of up to [`LANES`] states. This is fastest if all have the same length.
pub(super) fn update(kernel: Kernel, bodies: &mut [(&mut Md5, &[u8])]) {
    if bodies.len() > 1 || kernel.beats_scalar() {
        bodies.iter_mut().for_each(|(md5, bytes)| *bytes = md5.fill_block(bytes));
        let Some(blocks) = bodies.iter().map(|(_, bytes)| bytes.len() / 64).min() else { return };
        // Spare lanes repeat others.
        let lanes: [_; LANES] = std::array::from_fn(|lane| &bodies[lane % bodies.len()]);
        let mut states = lanes.map(|(md5, _)| md5.words());
        kernel.compress(&mut states, lanes.map(|(_, bytes)| &bytes.as_chunks().0[..blocks]));
        for ((md5, bytes), words) in bodies.iter_mut().zip(states) {
            md5.advance(blocks, words);
            *bytes = &bytes[blocks * 64..];
        }
    }
    bodies.iter_mut().for_each(|(md5, rest)| md5.update(rest));
}
