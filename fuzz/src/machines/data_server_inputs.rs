//! Fuzzes the state machine of a data server with requests, queries and outages, and with a disk that answers in any
//! order or fails. The driver keeps the contract of `lode-core` and nothing more. It checks all invariants after each
//! step. At the end, everything that is in progress must finish.

mod completions;
mod driver;
mod effects;
mod upload;

use self::driver::Driver;
use crate::input::reader::Reader;

/// See the module documentation. The bytes are read as steps. The first byte of each step selects its kind.
pub fn data_server_inputs(data: &[u8]) {
    let mut reader = Reader::new(data);
    let mut driver = Driver::new(&mut reader);
    while !reader.is_at_end() {
        step(&mut driver, &mut reader);
    }
    driver.finish();
}

fn step(driver: &mut Driver, reader: &mut Reader<'_>) {
    match reader.below(12) {
        0 => driver.wait_for_deadline(),
        1 => driver.pass(reader.time_step(), true),
        2 => driver.pass(reader.time_step(), false),
        3 => driver.toggle_bus(),
        4 => driver.hear_nonsense(reader),
        5 => driver.query(reader),
        6 | 7 => driver.request(reader),
        8 => driver.asker_goes(reader),
        9 => driver.complete_one(reader),
        10 => driver.complete_again(reader),
        _ => driver.labels_fail(),
    }
}
