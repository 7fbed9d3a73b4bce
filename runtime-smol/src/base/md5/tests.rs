use futures::FutureExt as _;
use md5::Digest as _;
use proptest::collection::vec;
use proptest::prelude::*;
use smol::block_on;

use super::*;

/// A load that stays as it is for an hour.
fn fixed_load(is_high: bool) -> Load {
    let (mut load, hour) = (Load::new(2), Duration::from_hours(1));
    load.note(time::Instant::START, 0, || Duration::ZERO);
    load.note(time::Instant::START + hour, 0, || hour * u32::from(is_high));
    load
}

/// A pool for each kernel of this processor.
fn pools(most_bytes: usize, is_busy: bool) -> impl Iterator<Item = Arc<Pool>> {
    Kernel::available().into_iter().map(move |kernel| {
        let bodies = Mutex::new(Bodies::new(fixed_load(is_busy)));
        Arc::new(Pool { kernel, processors: 2, most_bytes, began: Instant::now(), bodies })
    })
}

fn streams<const COUNT: usize>(pool: &Arc<Pool>) -> [Md5Stream; COUNT] {
    std::array::from_fn(|_| Md5Stream::in_pool(Arc::clone(pool)))
}

fn content(length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&length.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes.into()
}

fn digest(bytes: &[u8]) -> [u8; 16] {
    md5::Md5::digest(bytes).into()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn each_kernel_agrees_with_scalar_code(shapes in vec((0_usize..130, 0_usize..2000), 1..=LANES)) {
        let bodies: Vec<_> = shapes.iter().map(|(before, length)| (*before, content(before + length))).collect();
        for kernel in Kernel::available() {
            let (mut states, mut rests) = (vec![Md5::default(); bodies.len()], Vec::new());
            for (md5, (before, body)) in states.iter_mut().zip(&bodies) {
                md5.update(&body[..*before]);
                rests.push((md5, &body[*before..]));
            }
            lanes::update(kernel, &mut rests);
            for (md5, (_, body)) in states.into_iter().zip(&bodies) {
                prop_assert_eq!(md5.finalize(), digest(body));
            }
        }
    }

    #[test]
    fn bodies_on_many_threads_get_their_own_digests_while_the_load_changes(
        uploads in vec((vec((0_usize..20_000, prop::bool::weighted(0.8)), 0..12), prop::bool::weighted(0.8)), 1..12),
        most_bytes in 0_usize..400_000,
    ) {
        for pool in pools(most_bytes, true) {
            let start = &std::sync::Barrier::new(uploads.len());
            std::thread::scope(|scope| {
                for (chunks, is_completed) in &uploads {
                    let [mut stream] = streams(&pool);
                    scope.spawn(move || {
                        let mut whole = Vec::new();
                        start.wait();
                        for (length, is_busy) in chunks {
                            let chunk = content(*length);
                            for read in chunk.chunks(7001) {
                                stream.preview(whole.len() as u64, read);
                                whole.extend_from_slice(read);
                                stream.pool.bodies().load = fixed_load(*is_busy);
                            }
                            block_on(stream.add(&chunk));
                            std::thread::yield_now();
                        }
                        if *is_completed {
                            assert_eq!(block_on(stream.finish(&Bytes::new())), digest(&whole));
                        }
                    });
                }
            });
            prop_assert_eq!(pool.bodies().queued_bytes, 0);
        }
    }
}

#[test]
fn a_body_takes_slow_ones_along_and_does_not_wait_for_them() {
    for pool in pools(usize::MAX, true) {
        let [mut fast, mut slow, _silent @ ..] = streams::<20>(&pool);
        block_on(slow.add(&content(1000)));
        assert_eq!(pool.bodies().queued_bytes, 1000);
        assert_eq!(fast.finish(&content(5000)).now_or_never(), Some(digest(&content(5000))));
        assert_eq!(pool.bodies().queued_bytes, 0);
    }
}

#[test]
fn queues_are_bounded_and_stay_short_with_idle_processors() {
    for (most_bytes, is_busy, queued) in
        [(4 << 20, true, 2 << 20), (1 << 20, true, 1 << 20), (usize::MAX, false, 512 << 10)]
    {
        for pool in pools(most_bytes, is_busy) {
            let [mut stream, _other] = streams(&pool);
            block_on(stream.add(&content(3 << 20)));
            assert_eq!(pool.bodies().queued_bytes, queued);
        }
    }
}

#[test]
fn a_body_waits_for_company_only_under_load_and_not_for_ever() {
    for is_busy in [false, true] {
        for pool in pools(usize::MAX, is_busy) {
            let [mut last, mut being_stored @ ..] = streams::<5>(&pool);
            being_stored.iter_mut().for_each(|stream| _ = block_on(stream.finish(&Bytes::new())));
            last.enqueue(&content(1000));
            assert_eq!(last.end().is_some(), is_busy);
            assert_eq!(block_on(last.finish(&Bytes::new())), digest(&content(1000)));
        }
    }
}
