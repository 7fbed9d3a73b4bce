//! The encrypted bodies of MinIO's administration calls.

use lode_smol::base::admin_body::{open, seal_behind};

/// The first bytes are the head of a body. What is encrypted behind it opens, but not after a change, and no other bytes do.
pub fn admin_body(data: &[u8]) {
    let Some((head, content)) = data.split_first_chunk::<41>() else { return assert_eq!(open("secret", data), None) };
    // Argon2 would take a tenth of a second for each input. The fragments are the same with each method.
    let mut head = *head;
    head[32] = head[32].max(2);
    assert_eq!(open("secret", &[&head, content].concat()), None);
    let content = content.repeat(usize::from(head[0]));
    let Some(mut body) = seal_behind("secret", &head, &content) else { return assert_ne!(head[32], 2) };
    assert_eq!(open("secret", &body), Some(content));
    let at = 33 + usize::from(u16::from_le_bytes([head[1], head[2]])) % (body.len() - 33);
    if head[3] % 2 == 0 {
        body.truncate(at);
    } else {
        body[at] ^= 1;
    }
    assert_eq!(open("secret", &body), None);
}
