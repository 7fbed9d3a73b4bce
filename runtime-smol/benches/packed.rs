//! What packed blobs cost one store: `cargo bench -p lode-smol --bench packed -- [BLOBS [BYTES]]`. The store is made in
//! `TMPDIR`. Processor time is that of the whole process.

use std::error::Error;
use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use lode_core::base::time::WallTime;
use lode_core::cluster::inventory::{CommittedBlob, Notes};
use lode_core::object::BlobId;
use lode_smol::disk::{BlobStore, WantedDigests};
use rustix::time::{ClockId, clock_gettime};

type Outcome = Result<(), Box<dyn Error>>;

const CLIENTS: usize = 64;
const PAGE: u32 = 1000;

fn main() -> Outcome {
    let mut numbers = std::env::args().filter_map(|argument| argument.parse::<u32>().ok());
    let (blobs, body) = (numbers.next().unwrap_or(100_000), vec![7; numbers.next().unwrap_or(4096).try_into()?]);
    let (folder, some) = (tempfile::tempdir()?, blobs.min(100_000));
    let notes = Notes { description: Some("object photos 2026/IMG_0001.jpg =image/jpeg".parse()?), label: None };
    let (store, _) = BlobStore::open(folder.path())?;
    measure("put", blobs, 1, async |number| {
        let (name, bytes) = (blob(number).name(), Some(body.len() as u64));
        let mut writer = store.begin_noted(&name, bytes, WantedDigests::default(), notes.clone()).await?;
        writer.write(&body).await?;
        Ok(writer.finish().commit().await.map(drop)?)
    })?;
    let version = "1".parse()?;
    for what in ["label", "check"] {
        measure(what, some, PAGE, async |first| {
            let committed = |back| CommittedBlob { blob: blob(blobs - 1 - back), version, written: WallTime::EPOCH };
            Ok(store.check((first..some.min(first + PAGE)).map(committed).collect()).await.map(drop)?)
        })?;
    }
    measure("list", some, PAGE, async |first| {
        Ok(store.inventory(Some(blob(first)), PAGE as usize).await.map(drop)?)
    })?;
    measure("read", some, 1, async |_| {
        let reader = store.open_blob(&blob(fastrand::u32(..blobs)).name()).await?.ok_or("a blob is missing")?;
        Ok(reader.stream(0..u64::MAX).next().await.map(drop)?)
    })?;
    measure("delete", some, 1, async |number| Ok(store.delete(&blob(number).name()).await.map(drop)?))?;
    let status = std::fs::read_to_string("/proc/self/status")?;
    status.lines().filter(|line| line.starts_with("VmHWM")).for_each(|line| println!("{line}"));
    // A store saves nothing when it is closed, so this start is like one after a kill.
    drop(store);
    let began = Instant::now();
    let _store = BlobStore::open(folder.path())?;
    println!("start  {:.2?}", began.elapsed());
    Ok(())
}

/// As under load, the ids have gaps, and neighbours arrive out of order.
fn blob(number: u32) -> BlobId {
    BlobId::from_bytes((7 << 64 | (5 * u128::from(number & !15 | number.wrapping_mul(7) & 15))).to_be_bytes())
}

fn measure(what: &str, blobs: u32, at_a_time: u32, work: impl AsyncFn(u32) -> Outcome) -> Outcome {
    let processor = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime));
    let (began, before) = (Instant::now(), processor()?);
    let numbers = stream::iter((0..blobs).step_by(at_a_time as usize)).map(Ok);
    smol::future::block_on(numbers.try_for_each_concurrent(if at_a_time > 1 { 1 } else { CLIENTS }, |at| work(at)))?;
    let (rate, each) = (f64::from(blobs) / began.elapsed().as_secs_f64(), (processor()? - before) / blobs);
    println!("{what:6} {rate:9.0} blobs a second, {each:.1?} of processor time each");
    Ok(())
}
