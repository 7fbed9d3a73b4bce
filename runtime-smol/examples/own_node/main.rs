//! A cluster node of your own, built from the state machines of `lode-core` with `smol`, `lapin`, `async-h1` and
//! `http-types`. It uses nothing from Lode's runtime.
//!
//! The node plays both roles in a cluster without a catalog. Like a data server, it sends heartbeats, answers locate
//! queries, and serves one object, `hello`. Like an API server, it tracks which data servers are alive, and locates
//! objects on them.
//!
//! ```sh
//! cargo run --example own_node -- 127.0.0.1:7600 amqp://127.0.0.1:5672/%2f
//! curl http://127.0.0.1:7600/members
//! curl http://127.0.0.1:7600/locate/hello
//! ```
//!
//! Begin with `node.rs`, which drives the state machines. `bus.rs` and `http.rs` do the I/O.
//!
//! To stay short, the node has no cluster key, sets no limits for its clients, and exits if it loses the broker.

mod bus;
mod http;
mod node;
#[cfg(test)]
mod tests;

fn main() -> Result<(), node::Error> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [address, bus_url] = arguments.as_slice() else {
        return Err("usage: own_node IP:PORT AMQP_URL".into());
    };
    smol::block_on(node::run(address.parse()?, bus_url))
}
