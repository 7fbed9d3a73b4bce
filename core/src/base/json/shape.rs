//! Refuses JSON that would take far more memory than its length once it is parsed.
//!
//! Two bytes of text can become a value of 32 bytes, and five can become an object of 600.

/// The most levels of objects and lists. Our deepest documents have about ten.
const MAX_DEPTH: usize = 64;

/// The most values. 20,000 users with their groups and policies have 160,000.
const MAX_VALUES: usize = 500_000;

/// The most members of one object. Their names are kept in a sorted map.
const MAX_MEMBERS: usize = 100_000;

/// Which limit a document exceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Limit {
    #[error("more than {MAX_DEPTH} levels of objects and lists")]
    Depth,
    #[error("more than {MAX_VALUES} values")]
    Values,
    #[error("an object with more than {MAX_MEMBERS} members")]
    Members,
    #[error("more than {0} objects")]
    Objects(usize),
}

/// A limit, and the line in which it is exceeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Excess {
    pub(crate) limit: Limit,
    pub(crate) line: usize,
}

/// Checks the shape of a text without allocating. It does not check that the text is valid JSON.
pub(crate) fn check_shape(text: &[u8], max_objects: usize) -> Result<(), Excess> {
    let mut line = 1;
    let mut depth = 0_usize;
    let mut values = 0;
    let mut objects = 0;
    let mut members_by_depth = [0; MAX_DEPTH + 2];
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => skip_string(&mut bytes),
            b'\n' => line += 1,
            b',' => values += 1,
            b':' => members_by_depth[depth] += 1,
            b'[' | b'{' => {
                depth += 1;
                members_by_depth[depth] = 0;
                values += 1;
                objects += usize::from(*byte == b'{');
            }
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        let limit = if depth > MAX_DEPTH {
            Limit::Depth
        } else if values > MAX_VALUES {
            Limit::Values
        } else if members_by_depth[depth] > MAX_MEMBERS {
            Limit::Members
        } else if objects > max_objects {
            Limit::Objects(max_objects)
        } else {
            continue;
        };
        return Err(Excess { limit, line });
    }
    Ok(())
}

/// Advances past the closing quote.
fn skip_string(bytes: &mut core::slice::Iter<'_, u8>) {
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => return,
            b'\\' => _ = bytes.next(),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn each_limit_is_found_outside_strings_only() {
        let excesses = [
            ("[".repeat(MAX_DEPTH + 1), Limit::Depth),
            ("0,".repeat(MAX_VALUES + 1), Limit::Values),
            ("0:[],".repeat(MAX_MEMBERS + 1), Limit::Members),
            ("{}".repeat(101), Limit::Objects(100)),
        ];
        for (text, limit) in excesses {
            assert_eq!(check_shape(format!("\"\\\\\"\n{text}").as_bytes(), 100), Err(Excess { limit, line: 2 }));
            assert_eq!(check_shape(format!("\"\\\"{text}\"").as_bytes(), 100), Ok(()));
        }
    }
}
