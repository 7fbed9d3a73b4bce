//! A whole S3 store inside your own program or test.
//!
//! ```sh
//! cargo run --example s3_store     # prints the settings for an S3 client
//! cargo test --example s3_store
//! ```

use lode_smol::embedded::EmbeddedStore;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let directory = tempfile::tempdir()?;
    // The store gets a free port on 127.0.0.1 and a random access key. It runs until it is dropped.
    let store = EmbeddedStore::builder(directory.path()).bucket("photos".parse()?).start()?;

    println!("export AWS_ENDPOINT_URL={}", store.url());
    println!("export AWS_ACCESS_KEY_ID={}", store.access_key());
    println!("export AWS_SECRET_ACCESS_KEY={}", store.secret_key());
    println!("# Try `aws s3 cp README.md s3://photos/`. Press Enter to stop the store and delete its objects.");
    std::io::stdin().read_line(&mut String::new())?;
    Ok(())
}

// The S3 client of Lode's own tests needs Linux. Use any S3 client in its place.
#[cfg(all(test, target_os = "linux"))]
mod tests {
    use lode_smol::embedded::EmbeddedStore;
    use lode_tests::s3::Client;

    #[test]
    fn an_object_is_stored_and_read_over_s3() -> Result<(), Box<dyn std::error::Error>> {
        let directory = tempfile::tempdir()?;
        let store = EmbeddedStore::builder(directory.path()).bucket("photos".parse()?).start()?;
        let client = Client {
            address: store.address(),
            access_key: store.access_key().to_owned(),
            secret_key: store.secret_key().to_owned(),
        };

        assert_eq!(client.put("/photos/cat.txt", b"meow").status(), 200);
        assert_eq!(client.get("/photos/cat.txt").text(), "meow");
        Ok(())
    }
}
