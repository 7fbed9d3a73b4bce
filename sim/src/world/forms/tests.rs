//! Breaks the rules for shards on purpose, on the disks of a cluster that has come to rest.

use super::*;
use crate::base::node::Node::{Api, Data};
use crate::base::trace::Keep;
use crate::plan::{Action, CatalogSetup, Scope};
use crate::scenario::Story;
use crate::world::queue::Event;
use lode_core::catalog::interface::{BlobRequest, Request};

/// The checkers that fail after this change. It gets the places of an object that is stored as 2+1 on three of four servers.
fn found(change: impl FnOnce(&mut World<'_>, &[Place])) -> Vec<&'static str> {
    let set = Action::SetRedundancy { of: Scope::Cluster, to: "2+1".parse().ok() };
    let story = Story::new(1, 4).with_catalog(CatalogSetup::kept_up()).at(1.0).operation(Api(1), 0, set);
    let plan = story.at(7.0).put(Api(1), 0, 1000).plan();
    let mut world = World::new(&plan, Keep::Nothing);
    world.arrange_plan();
    world.queue.push(world.settled_at(), Event::FinalReads);
    world.go_on(world.settled_at());
    assert_eq!(world.violations, []);
    let shard = world.history.holdings.iter().find(|held| held.name.shard().is_some()).unwrap().name;
    let places = world.sound_places(shard.whole());
    change(&mut world, &places);
    world.check_upkeep();
    world.violations.iter().map(|violation| violation.checker).collect()
}

fn remove(world: &mut World<'_>, (node, name): Place) {
    let removed = world.data_mut(node).unwrap().disk.blobs.remove(&name).unwrap();
    world.watch_removal(node, &removed);
}

fn put_on_the_free_server(world: &mut World<'_>, places: &[Place], name: NameId) {
    let free = (1..=4).map(Data).find(|free| places.iter().all(|(node, _)| node != free)).unwrap();
    let file = world.data(places[0].0).unwrap().disk.blobs[&places[0].1];
    world.data_mut(free).unwrap().disk.blobs.insert(name, file);
}

#[test]
fn shards_that_are_removed_are_missed() {
    assert_eq!(found(|world, places| remove(world, places[0])), ["never_weaker", "form_is_wanted", "copies_are_noted"]);
    let two = found(|world, places| places[..2].iter().for_each(|place| remove(world, *place)));
    assert!(two.contains(&"stays_decodable"), "{two:?}");
}

#[test]
fn the_beginning_of_another_form_is_no_excuse_for_a_removal() {
    let weaker = found(|world, places| {
        put_on_the_free_server(world, places, places[0].1.whole());
        remove(world, places[0]);
    });
    assert!(weaker.contains(&"never_weaker"), "{weaker:?}");
}

#[test]
fn a_shard_that_exists_twice_is_caught() {
    let doubled = found(|world, places| put_on_the_free_server(world, places, places[0].1));
    assert_eq!(doubled, ["no_stray_shard", "copies_are_noted", "labels_are_told"]);
}

#[test]
fn a_commit_without_a_spare_shard_is_caught() {
    let short = found(|world, places| world.watch_coded_commit(Api(1), "2+1".parse().unwrap(), &places[..2]));
    assert_eq!(short, ["commit_is_durable"]);
}

#[test]
fn the_id_of_a_shard_in_the_catalog_is_caught() {
    let asked = found(|world, places| {
        let blobs = vec![BlobId::of_name(&world.object_name(places[0].1)).unwrap()];
        world.watch_ids(&Request::Blob(BlobRequest::Settle { blobs, held_on: None }));
    });
    assert_eq!(asked, ["whole_ids"]);
}
