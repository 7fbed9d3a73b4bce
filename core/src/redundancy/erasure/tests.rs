use alloc::string::ToString as _;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::*;
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::object::{BlobId, Properties};

fn shard() -> impl Strategy<Value = Shard> {
    (2_usize..16, 1_usize..15, 0_usize..16).prop_map(|(data, parity, index)| {
        let code = Code::new(data, parity.min(MAX_SHARDS - data)).unwrap();
        code.shard(index % code.total()).unwrap()
    })
}

/// Mostly near the border of a cell.
fn position() -> impl Strategy<Value = u64> {
    let past = prop_oneof![0_u64..3, 0_u64..1100, 0..CELL_BYTES];
    (0_u64..34, past).prop_map(|(cells, past)| (cells * CELL_BYTES + past).saturating_sub(1))
}

#[test]
fn what_is_no_redundancy_is_refused() {
    for text in ["", "0", "17", "+3", "03", "1+1", "4+0", "15+2", "4++2", "4+2+1", "4 + 2", "260+2", "4+2.0"] {
        assert!(text.parse::<Redundancy>().is_err(), "{text}");
    }
    for (text, survives) in [("1", 0), ("16", 15), ("4+2", 2), ("15+1", 1)] {
        let redundancy: Redundancy = text.parse().unwrap();
        assert_eq!((redundancy.to_string().as_str(), redundancy.survives()), (text, survives));
    }
}

#[test]
fn the_stored_names_of_a_shard_never_change() {
    let holder: Holder = "[::1]:80/4+2.5".parse().unwrap();
    let blob = "00000000000000ab-0000000000000007".parse().unwrap();
    assert_eq!(holder.stored_id(blob).to_string(), "00000000000000ab-e425000000000007");
    let note = |start: &str| {
        ShardNote::from_properties(&alloc::format!("shard={start},9,{}", "0".repeat(64)).parse().unwrap())
    };
    assert_eq!(note("rs16,4+2.5,262144").map(|note| (note.shard, note.size_bytes)), holder.shard.zip(Some(9)));
    assert_eq!(["rs8,4+2.5,262144", "rs16,4+2.6,262144", "rs16,4+2.5,65536"].map(note), [None; 3]);
}

proptest! {
    #[test]
    fn entries_ids_and_notes_give_their_shard_back(shard in shard(), server in "a:1|\\[::1\\]:80|disk-0123456789ab", counter in 0_u64..1 << 48) {
        let holder = Holder::of_shard(server.parse().unwrap(), shard);
        prop_assert_eq!(&Holder::from_entry(&holder.entry()), &holder);
        prop_assert_eq!(Holder::parse_entry(&holder.to_string()), Ok(holder.entry()));
        prop_assert!(holder.to_string().parse::<ServerAddress>().is_err());
        let blob = BlobId::from_bytes((7 << 64 | u128::from(counter)).to_be_bytes());
        prop_assert_eq!(blob.split_shard(), (blob, None));
        prop_assert_eq!(holder.stored_id(blob).split_shard(), (blob, Some(shard)));
        let (note, mut properties) = (ShardNote { shard, size_bytes: counter, checksum: Checksum::new([3; 32]) }, Properties::default());
        note.add_to(&mut properties).unwrap();
        prop_assert_eq!(ShardNote::from_properties(&properties), Some(note));
    }

    #[test]
    fn a_range_is_one_run_of_cells_in_each_shard(shard in shard(), size in position(), one in position(), other in position()) {
        let (layout, range) = (Layout::new(shard.code(), size), one.min(other)..one.max(other));
        let (data, decoded) = (shard.code().data() as u64, layout.range_to_decode(range.clone()));
        prop_assert!((size..size + 64 * data).contains(&(layout.shard_bytes() * data)));
        let bytes: u64 = layout.cells(range.clone()).map(|cell| cell.length_bytes).sum();
        prop_assert_eq!(bytes, range.end.min(size) - range.start.min(size));
        prop_assert!(decoded.end <= layout.shard_bytes() && decoded.start % 64 == 0 && decoded.end % 64 == 0);
        for shard in shard.code().shards() {
            let cells: Vec<_> = layout.cells(range.clone()).filter(|cell| cell.shard == shard).collect();
            prop_assert!(cells.windows(2).all(|pair| pair[0].first + pair[0].length_bytes == pair[1].first));
            let run = cells.first().zip(cells.last()).map(|(first, last)| first.first..last.first + last.length_bytes);
            prop_assert!(run.iter().all(|run| decoded.start <= run.start && run.end <= decoded.end));
            prop_assert_eq!(layout.range_in(shard, range.clone()), run);
        }
    }
}
