//! Programs written for release 0.1.0 must still build and behave as before. These are the examples from its
//! documentation, unchanged. Do not adapt them when an interface grows: an example that no longer builds is a breaking
//! change.

use std::error::Error;
use std::sync::Arc;

use lode_tests::base::scratch::Scratch;

type Ended = Result<(), Box<dyn Error>>;

#[test]
fn who_lives_is_told() -> Ended {
    use core::time::Duration;
    use lode_core::base::time::Instant;
    use lode_core::cluster::membership::{Heard, Membership};
    use lode_core::cluster::wire::Heartbeat;

    let mut membership = Membership::new(Duration::from_secs(10), 1000);
    membership.bus_up(Instant::START);
    let heartbeat = Heartbeat { address: "127.29.1.1:22345".parse()?, details: None };
    assert_eq!(membership.heard(Instant::START + Duration::from_secs(1), heartbeat), Heard::Joined);
    let deadline = membership.next_deadline().unwrap();
    assert_eq!(deadline, Instant::START + Duration::from_secs(11));
    assert_eq!(membership.expire(deadline).len(), 1);
    assert!(membership.is_empty());
    Ok(())
}

#[test]
fn a_whole_machine_is_driven() -> Ended {
    use lode_core::api_server::ApiServer;
    use lode_core::api_server::messages::{ApiEffect, ApiInput, ApiOperation, ApiResponse};
    use lode_core::base::id::{Incarnation, RequestId};
    use lode_core::base::machine::{Effects, Machine as _};
    use lode_core::base::name::ObjectName;
    use lode_core::base::time::Instant;
    use lode_core::cluster::bus::BusEvent;
    use lode_core::cluster::config::ApiConfig;
    use lode_core::http::refusal::Refusal;

    let mut server = ApiServer::new(ApiConfig::default(), Incarnation::new(1))?;
    let mut effects = Effects::new();
    server.handle(Instant::START, ApiInput::Bus(BusEvent::Up), &mut effects);
    let operation = ApiOperation::Put { name: ObjectName::from_segment(b"test2")?, declared_bytes: Some(3) };
    server.handle(
        Instant::START,
        ApiInput::Request { request: RequestId(1), operation: operation.into() },
        &mut effects,
    );
    let refused = ApiResponse::Refused(Refusal::NoDataServer);
    assert_eq!(effects.drain().last(), Some(ApiEffect::Respond { request: RequestId(1), response: refused }));
    Ok(())
}

#[test]
fn blobs_are_written_and_read() -> Ended {
    use lode_core::base::name::ObjectName;
    use lode_smol::disk::{BlobStore, WantedDigests};

    let folder = Scratch::new();
    smol::block_on(async {
        let (store, _report) = BlobStore::open(folder.path())?;
        let name = ObjectName::from_segment(b"greeting")?;
        let mut writer = store.begin(&name, Some(5), WantedDigests::default()).await?;
        writer.write(b"hello").await?;
        let written = writer.finish();
        assert_eq!(written.size_bytes(), 5);
        written.commit().await?;
        let reader = store.open_blob(&name).await?.ok_or("not there")?;
        let mut stream = reader.stream(1..4);
        assert_eq!(stream.next().await?, Some(b"ell".as_slice()));
        assert_eq!(stream.next().await?, None);
        Ok(())
    })
}

#[test]
fn whole_servers_run_in_another_program() -> Ended {
    use lode_smol::api::ApiServer;
    use lode_smol::base::shutdown::Shutdown;
    use lode_smol::bus::EmbeddedBus;
    use lode_smol::data::DataServer;

    let folder = Scratch::new();
    let bus = Arc::new(EmbeddedBus::new());
    let api = ApiServer::builder("127.0.0.1:0".parse()?, bus.clone()).build()?;
    let data = DataServer::builder("127.0.0.1:0".parse()?, folder.join("root"), bus).build()?;
    let (trigger, shutdown) = Shutdown::new();
    let readiness = api.readiness();
    let stop = async {
        while !readiness.is_ready() {
            smol::Timer::after(std::time::Duration::from_millis(1)).await;
        }
        trigger.request();
    };
    smol::block_on(futures::future::join3(api.run(shutdown.clone()), data.run(shutdown), stop));
    Ok(())
}
