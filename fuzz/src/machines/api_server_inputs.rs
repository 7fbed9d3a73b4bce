//! Fuzzes the state machine of an API server with heartbeats, requests, answers, outages and completions in any order,
//! and moves its clock between them. The driver keeps the contract of `lode-core` and nothing more. It checks all
//! invariants after each step. At the end, everything that is in progress must finish.

mod client;
mod completions;
mod driver;
mod effects;

use self::driver::Driver;
use crate::input::reader::Reader;
use crate::input::world;

/// See the module documentation. The bytes are read as steps. The first byte of each step selects its kind.
pub fn api_server_inputs(data: &[u8]) {
    let mut reader = Reader::new(data);
    let mut driver = Driver::new(&mut reader);
    while !reader.is_at_end() {
        step(&mut driver, &mut reader);
    }
    driver.finish();
}

fn step(driver: &mut Driver, reader: &mut Reader<'_>) {
    match reader.below(13) {
        0 => driver.wait_for_deadline(),
        1 => driver.pass(reader.time_step(), true),
        12 => driver.pass(reader.time_step(), false),
        2 => driver.toggle_bus(),
        3 => driver.hear(world::heartbeat(reader)),
        4 => driver.hear_nonsense(reader),
        5 | 6 => driver.request(reader),
        7 => driver.client_goes(reader),
        8 | 9 => driver.answer(reader),
        10 => driver.complete_one(reader),
        _ => driver.complete_again(reader),
    }
}
