//! The released requests and answers are adapters. They must carry everything, and mean the same as Lode's own.

use lode_core::base::time::WallTime;
use lode_core::catalog::changes::Watched;
use lode_core::catalog::interface::{Answer, Request};
use lode_core::catalog::{CatalogAnswer, CatalogRequest, model, settings_copy};
use proptest::prelude::*;

use super::{origins, requests, sharing, uploads};

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn released_requests_and_answers_lose_nothing(
        requests in prop_oneof![requests::sequence(), uploads::sequence(), sharing::sequence(), origins::sequence()],
    ) {
        let now = WallTime::from_millis(1_600_000_000_001);
        let mut catalog = model::Catalog::new();
        for request in requests {
            let released = CatalogRequest::from(request.clone());
            prop_assert_eq!(&Request::from(released.clone()), &request);
            prop_assert_eq!(format!("{:?}", Watched::of(&released)), format!("{:?}", Watched::new(&request)));
            prop_assert_eq!(settings_copy::is_outdated_by(&released), settings_copy::is_changed_by(&request));

            let answer = catalog.execute(now, &request);
            prop_assert_eq!(Answer::from(CatalogAnswer::from(answer.clone())), answer);
        }
    }
}
