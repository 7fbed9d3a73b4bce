//! The limit on work that is started a second time.

use proptest::prelude::*;

use crate::api_server::pending::SecondTries;

proptest! {
    #[test]
    fn a_quiet_time_saves_32_and_then_one_request_in_20_gets_one(quiet in 0_usize..5000, busy in 0_usize..5000) {
        let mut tries = SecondTries::new();
        (0..quiet).for_each(|_| tries.request_came());
        prop_assert_eq!((0..100).filter(|_| tries.take()).count(), 32);
        let taken = (0..busy).filter(|_| {
            tries.request_came();
            tries.take()
        });
        prop_assert_eq!(taken.count(), busy / 20);
    }
}
