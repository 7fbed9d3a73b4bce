//! When the broker goes away, each server gets `Down` once. When it is back, each gets `Up` and can communicate as
//! before.

use std::time::Duration;

use lapin::options::{ExchangeDeclareOptions, ExchangeDeleteOptions};
use lapin::types::FieldTable;
use lode_core::cluster::bus::{BusCommand, BusEvent, ReplyRoute};
use lode_smol::bus::Role;
use lode_tests::base::extent::some_or_all;
use lode_tests::base::wait;
use lode_tests::peers::broker::Broker;

use super::server::{SOON, Server, assert_they_talk, operation, saying};

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_stopped_and_a_killed_broker_are_survived_again_and_again() {
    let broker = Broker::start();
    let url = broker.url();
    let (api, data) = (Server::up_on(&url, Role::Api), Server::up_on(&url, Role::Data));
    let ways = [Broker::stop, Broker::kill].into_iter().cycle();
    for lose in ways.take(some_or_all(2, 4)) {
        assert_they_talk(&api, &data);
        api.ask(ReplyRoute::Private(operation()), "left open");
        assert_eq!(data.next_query().body, b"left open");
        lose(&broker);
        for server in [&api, &data] {
            server.expect(&BusEvent::Down, SOON);
            server.link.send(BusCommand::Heartbeat(saying("lost")));
            assert!(server.hears_nothing());
        }
        broker.start_again();
        api.expect(&BusEvent::Up, wait::LIMIT);
        data.expect(&BusEvent::Up, wait::LIMIT);
        assert_they_talk(&api, &data);
        assert_eq!(broker.queues(&url).len(), 4);
        assert_eq!(broker.connections_and_channels(&url).0, 2);
    }
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_broker_that_is_absent_at_start_is_waited_for() {
    let broker = Broker::stopped();
    let (api, data) = (Server::on(&broker.url(), Role::Api), Server::on(&broker.url(), Role::Data));
    assert!(api.next(Duration::from_secs(2)).is_none());
    broker.start_again();
    api.expect(&BusEvent::Up, wait::LIMIT);
    data.expect(&BusEvent::Up, wait::LIMIT);
    assert_they_talk(&api, &data);
    // A link that cannot reach its broker must not delay the end of its process either.
    broker.stop();
    api.shut_down();
    data.shut_down();
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn the_next_host_of_the_url_takes_over() {
    let (absent, first, second) = (Broker::stopped(), Broker::start(), Broker::start());
    let url = format!("{},{},{}", absent.url(), first.address(), second.address());
    let (api, data) = (Server::up_on(&url, Role::Api), Server::up_on(&url, Role::Data));
    assert_they_talk(&api, &data);
    first.kill();
    for server in [&api, &data] {
        server.expect(&BusEvent::Down, SOON);
        server.expect(&BusEvent::Up, wait::LIMIT);
    }
    assert_they_talk(&api, &data);
    assert_eq!(second.connections_and_channels(&second.url()).0, 2);
}

/// Returns how long it took until both had noticed it. `alone::deadlines` runs this.
pub(crate) fn broker_hangs() -> Duration {
    let broker = Broker::start();
    let (api, data) = (Server::up_on(&broker.url(), Role::Api), Server::up_on(&broker.url(), Role::Data));
    assert_they_talk(&api, &data);
    broker.pause();
    let took = api.expect(&BusEvent::Down, SOON) + data.expect(&BusEvent::Down, SOON);
    // While the broker hangs, the kernel still accepts connections for it. Wait long enough to see several such
    // attempts fail.
    assert!(api.next(Duration::from_secs(12)).is_none());
    broker.resume();
    api.expect(&BusEvent::Up, wait::LIMIT);
    data.expect(&BusEvent::Up, wait::LIMIT);
    assert_they_talk(&api, &data);
    wait::until_true(SOON, "what hung is cleared away", || {
        broker.queues(&broker.url()).len() == 4 && broker.connections_and_channels(&broker.url()).0 == 2
    });
    took
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_broker_that_takes_no_messages_is_noticed_by_all_and_left_in_peace() {
    broker_takes_no_messages();
}

/// RabbitMQ notifies only clients that publish. The API server here does not publish, and would mistake the silence for
/// the death of all other servers. Returns how long it took until it had noticed it.
pub(crate) fn broker_takes_no_messages() -> Duration {
    let broker = Broker::start();
    let url = broker.url();
    let (api, data) = (Server::up_on(&url, Role::Api), Server::up_on(&url, Role::Data));
    assert_they_talk(&api, &data);
    broker.lacks_memory();
    // The broker tells its connections a moment later. Until then it takes messages.
    wait::until_true(wait::LIMIT, "both connections know of the alarm", || broker.connections_held_back() == 2);
    data.link.send(BusCommand::Heartbeat(saying("lost")));
    let took = api.expect(&BusEvent::Down, SOON);
    data.expect(&BusEvent::Down, SOON);
    for server in [&api, &data] {
        assert_eq!(server.next(Duration::from_secs(6)), None, "it waits, and does not connect again and again");
    }
    assert_eq!(broker.connections_and_channels(&url).0, 2);
    broker.has_memory();
    api.expect(&BusEvent::Up, SOON);
    data.expect(&BusEvent::Up, SOON);
    assert_they_talk(&api, &data);
    took
}

/// The broker does not read from a blocked connection, so it would keep each one that a server gives up.
#[test]
#[ignore = "takes minutes: tests/run --all"]
fn a_long_alarm_needs_one_connection_and_ends_if_the_broker_hangs() {
    let broker = Broker::start();
    let api = Server::up_on(&broker.url(), Role::Api);
    broker.lacks_memory();
    api.expect(&BusEvent::Down, wait::LIMIT);
    assert_eq!(api.next(Duration::from_secs(75)), None);
    assert_eq!(broker.connections_and_channels(&broker.url()).0, 1);
    broker.pause();
    std::thread::sleep(Duration::from_secs(35));
    broker.resume();
    // The alarm is still on, so only a new connection can come up.
    api.expect(&BusEvent::Up, wait::LIMIT);
}

#[test]
#[ignore = "takes long: tests/run --all"]
fn a_deleted_exchange_is_made_again_and_everybody_bound_to_it() {
    let url = Broker::shared().vhost();
    let (api, data) = (Server::up_on(&url, Role::Api), Server::up_on(&url, Role::Data));
    smol::block_on(async {
        let connection = lapin::Connection::connect(&url, lapin::ConnectionProperties::default()).await.unwrap();
        let channel = connection.create_channel().await.unwrap();
        for exchange in ["apiServers", "dataServers"] {
            channel.exchange_delete(exchange.into(), ExchangeDeleteOptions::default()).await.unwrap();
            let durable = ExchangeDeclareOptions { durable: true, ..ExchangeDeclareOptions::default() };
            let kind = lapin::ExchangeKind::Fanout;
            channel.exchange_declare(exchange.into(), kind, durable, FieldTable::default()).await.unwrap();
        }
    });
    // Servers bind their queues again when they hear nothing: data servers after a minute.
    let are_bound = || ["apiServers", "dataServers"].iter().all(|name| Broker::shared().bindings(&url, name) > 0);
    wait::until_true(2 * wait::LIMIT, "both servers have bound their queues again", are_bound);
    assert_they_talk(&api, &data);

    smol::block_on(async {
        let connection = lapin::Connection::connect(&url, lapin::ConnectionProperties::default()).await.unwrap();
        let channel = connection.create_channel().await.unwrap();
        channel.exchange_delete("dataServers".into(), ExchangeDeleteOptions::default()).await.unwrap();
    });
    data.expect(&BusEvent::Down, SOON);
    data.expect(&BusEvent::Up, SOON);
    wait::until_true(SOON, "both servers have bound their queues again", are_bound);
    while api.next(Duration::from_secs(4)).is_some() {}
    assert_they_talk(&api, &data);
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_refused_password_is_not_taken_for_an_absent_broker() {
    let url = Broker::shared().vhost().replace("guest:guest", "guest:wrong");
    let server = Server::on(&url, Role::Api);
    assert!(server.next(Duration::from_secs(3)).is_none());
    server.shut_down();
}
