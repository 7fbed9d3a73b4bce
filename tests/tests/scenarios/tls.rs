//! Clusters whose servers speak TLS, with certificates that are made as the manual says.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::Duration;

use lode_tests::base::scratch::Scratch;
use lode_tests::base::wait;
use lode_tests::cluster::{Cluster, is_ready, wait_until_known};
use lode_tests::lode::{self, Server};
use lode_tests::peers::broker::Broker;
use lode_tests::peers::curl::Curl;
use lode_tests::verdict::Judged as _;
use lode_tests::workload::load::{Load, Plan};

use super::cluster_key::{is_of_a_start, new_key, write_keys};

const MANUAL: &str = include_str!("../../../runtime-smol/docs/tls.md");

/// The addresses in the commands of the manual.
const IN_MANUAL: &str = "10.0.0.1 10.0.0.11 10.0.0.12 10.0.0.13";

/// A folder with a CA, and a certificate for each address.
pub(crate) struct Certificates(Scratch);

impl Certificates {
    /// Runs the commands of the manual for these addresses.
    pub(crate) fn make(addresses: impl IntoIterator<Item = SocketAddr>) -> Self {
        let (_, section) = MANUAL.split_once("\n## Make certificates\n").expect("the manual has the section");
        let (_, rest) = section.split_once("```sh\n").expect("the section has commands");
        let (commands, _) = rest.split_once("```").expect("the block ends");
        assert!(commands.contains(IN_MANUAL), "{commands}");
        let hosts: Vec<String> = addresses.into_iter().map(|address| address.ip().to_string()).collect();
        let folder = Scratch::new();
        let commands = format!("set -e\n{}", commands.replace(IN_MANUAL, &hosts.join(" ")));
        let made = Command::new("bash").args(["-c", &commands]).current_dir(folder.path()).output().expect("bash runs");
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        Self(folder)
    }

    pub(crate) fn path(&self, file: &str) -> String {
        self.0.join(file).display().to_string()
    }

    fn ca(&self) -> String {
        self.path("ca.crt")
    }

    /// The options of a server at this address.
    pub(crate) fn options(&self, host: IpAddr) -> Vec<String> {
        ["--tls-cert", &self.path(&format!("{host}.crt")), "--tls-key", &self.path(&format!("{host}.key"))]
            .map(str::to_owned)
            .to_vec()
    }

    /// Asks a server with TLS.
    pub(crate) fn get(&self, server: SocketAddr, target: &str) -> Curl {
        Curl::run(&["--cacert", &self.ca(), &format!("https://{server}{target}")])
    }
}

/// Runs a command that must succeed, and returns what it prints.
#[track_caller]
fn run(arguments: &[&str]) -> String {
    let output = lode::run(arguments);
    assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("it is text")
}

fn wait_until_live(certificates: &Certificates, api: &Server, data_servers: usize) {
    wait::until_true(wait::LIMIT, "the API server is ready and knows the data servers", || {
        assert!(api.is_alive(), "{}", api.log());
        let cluster = certificates.get(api.address, "/cluster");
        cluster.status == 200
            && certificates.get(api.address, "/readyz").status == 200
            && cluster.json()["data_servers"].as_array().is_some_and(|servers| servers.len() == data_servers)
    });
}

/// Replaces `data.crt` by a self-signed certificate that is for the address `$2`, and lasts for `$1` hours. Only `openssl ca` takes hours.
const ISSUE: &str = r"
    printf '[ca]\ndefault_ca=a\n[a]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\npolicy=b\n[b]\ncommonName=supplied\n' > config
    : > index
    [ -e data.key ] || openssl genpkey -algorithm ed25519 -out data.key
    openssl req -new -key data.key -subj /CN=a -out request
    printf 'subjectAltName=IP:%s\n' $2 > extensions
    openssl ca -batch -notext -config config -selfsign -keyfile data.key -in request -extfile extensions -out new \
        -enddate $(date -u -d +$1hours +%Y%m%d%H%M%SZ)
    mv new data.crt
";

#[test]
#[ignore = "needs RabbitMQ"]
fn the_status_names_a_data_server_whose_certificate_expires() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let data = cluster.claim.data_address(0);
    let files = Certificates(Scratch::new());
    let issue = |hours: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-ec", ISSUE, "issue", hours, &data.ip().to_string()]).current_dir(files.0.path());
        let ran = shell.output().expect("a shell can be started");
        assert!(ran.status.success(), "{ran:?}");
    };
    issue("2");
    cluster.add_api();
    let options = ["--tls-cert", &files.path("data.crt"), "--tls-key", &files.path("data.key")].map(str::to_owned);
    cluster.add_data_in(&cluster.root(0), &options);
    let told = cluster.apis[0].await_cause("certificate_expires");
    assert!(told.contains(&format!("The TLS certificate of {data} expires in 1")), "{told}");

    issue("2000");
    cluster.apis[0].await_verdict("the certificate is renewed", |all| {
        all.iter().all(|finding| finding["cause"] != "certificate_expires").then_some(())
    });
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_cluster_with_tls_everywhere_works_and_gets_new_certificates() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let datas = [0, 1, 2].map(|number| cluster.claim.data_address(number));
    let api = cluster.claim.api_address(0);
    let certificates = Certificates::make(datas.into_iter().chain([api]));
    let key_file = certificates.0.join("cluster.key");
    write_keys(&key_file, &[&new_key()]);
    let key = ["--cluster-key".to_owned(), key_file.display().to_string()];
    for (number, data) in datas.iter().enumerate() {
        let root = cluster.root(number);
        cluster.add_data_in(&root, &[certificates.options(data.ip()).as_slice(), &key].concat());
    }
    let ca = certificates.ca();
    let more = ["--catalog", &cluster.catalog(), "--copies", "2", "--tls-interfaces", "all", "--tls-ca", &ca];
    let more = more.map(str::to_owned);
    cluster.add_api_with(&[certificates.options(api.ip()).as_slice(), &key, &more].concat());
    wait_until_live(&certificates, &cluster.apis[0], 3);

    let (server, file) = (api.to_string(), certificates.path("file"));
    let bytes: Vec<u8> = (0..=250).cycle().take(3 << 20).collect();
    fs::write(&file, &bytes).expect("the folder can be written");
    let copy = certificates.path("copy");
    run(&["put", "s3://objects/large", &file, "--server", &server, "--tls-ca", &ca]);
    run(&["get", "s3://objects/large", &copy, "--server", &server, "--tls-ca", &ca]);
    assert!(fs::read(&copy).expect("it was written") == bytes);
    run(&["bench", "mixed", "--count", "100", "--keys", "10", "--server", &server, "--tls-ca", &ca, "--quiet"]);
    run(&[
        "bench", "get", "--count", "5", "--keys", "1", "--size", "2MiB", "--server", &server, "--tls-ca", &ca,
        "--quiet",
    ]);
    let status = run(&["status", "--server", &server, "--tls-ca", &ca]);
    assert!(datas.iter().all(|data| status.contains(&data.to_string())), "{status}");

    // Who does not know the CA is told about it, and plain HTTP gets nowhere.
    let refused = lode::run(&["status", "--server", &server]);
    let told = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && told.contains("--tls-ca"), "{told}");
    for server in [api, datas[0]] {
        let refused = Curl::run(&[&format!("http://{server}/objects/large")]);
        assert!(refused.status == 426 && refused.text().contains("https://"), "{refused:?}");
    }

    // New certificates by a new CA, while the old one is still trusted.
    let renewed = Certificates::make(datas.into_iter().chain([api]));
    let both = [&ca, &renewed.ca()].map(|file| fs::read_to_string(file).expect("it is a text")).concat();
    fs::write(&ca, both).expect("the file is ours");
    std::thread::sleep(Duration::from_secs(6));
    for host in datas.into_iter().chain([api]).map(|address| address.ip()) {
        for file in [format!("{host}.crt"), format!("{host}.key")] {
            fs::copy(renewed.path(&file), certificates.path(&file)).expect("the files are ours");
        }
    }
    for server in datas.into_iter().chain([api]) {
        wait::until_true(wait::LIMIT, "the server has its new certificate", || {
            renewed.get(server, "/healthz").status == 200
        });
    }
    run(&["get", "s3://objects/large", &copy, "--server", &server, "--tls-ca", &renewed.ca()]);
    let key = key_file.display().to_string();
    for data in &datas {
        run(&["scrub", &data.to_string(), "--tls-ca", &ca, "--cluster-key", &key]);
    }
    run(&["drain", &datas[2].to_string(), "--tls-ca", &ca, "--cluster-key", &key]);
    run(&["get", "s3://objects/large", &copy, "--server", &server, "--tls-ca", &ca]);
    assert!(fs::read(&copy).expect("it was written") == bytes);
    cluster.assert_all_alive();
}

#[test]
#[ignore = "needs RabbitMQ"]
fn a_data_server_with_a_foreign_certificate_gets_nothing() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    let datas = [0, 1, 2].map(|number| cluster.claim.data_address(number));
    let (ours, foreign) = (Certificates::make(datas), Certificates::make(datas));
    for (number, data) in datas.iter().enumerate() {
        let root = cluster.root(number);
        let certificates = if number == 2 { &foreign } else { &ours };
        cluster.add_data_in(&root, &certificates.options(data.ip()));
    }
    let more = ["--catalog", &cluster.catalog(), "--copies", "1", "--tls-ca", &ours.ca()].map(str::to_owned);
    cluster.add_api_with(&more);
    let api = &cluster.apis[0];
    wait::until_true(wait::LIMIT, "the API server is ready and has heard of all data servers", || {
        let servers = || api.get("/cluster").expect(200).json()["data_servers"].as_array().map(Vec::len);
        is_ready(api.address) && servers() == Some(3)
    });
    for number in 0..40 {
        let target = format!("/objects/{number}");
        api.put(&target, b"bytes").expect(200);
        assert_eq!(api.get(&target).expect(200).body, b"bytes");
    }
    let was_sent_an_object = |certificates: &Certificates, server| {
        certificates.get(server, "/metrics").expect(200).text().contains("method=\"PUT\"")
    };
    assert!(was_sent_an_object(&ours, datas[0]) && was_sent_an_object(&ours, datas[1]));
    assert!(!was_sent_an_object(&foreign, datas[2]));
    // It is logged once a minute, and not for each attempt.
    let log = api.log();
    assert!((1..=3).contains(&log.matches("a TLS connection to a server failed").count()), "{log}");
    let status = run(&["status", "--server", &api.address.to_string()]);
    assert!(status.contains("is not signed by a CA that is trusted here"), "{status}");
}

/// The steps of the manual, while clients read and write.
#[test]
#[ignore = "needs RabbitMQ"]
fn a_running_cluster_changes_over_to_tls_without_losing_anything() {
    let mut cluster = Cluster::empty(&Broker::shared().vhost());
    (0..3).for_each(|_| cluster.add_data());
    let catalog = ["--catalog".to_owned(), cluster.catalog()];
    (0..2).for_each(|_| cluster.add_api_with(&catalog));
    cluster.wait_until_ready();
    let datas: Vec<SocketAddr> = cluster.datas.iter().map(|data| data.address).collect();
    let certificates = Certificates::make(datas.iter().copied());
    let load = Load::start(&Plan { clients: 3, ..Plan::mixed(&cluster) });
    let restart = |server: &mut Server, options: &[(&str, &str)]| {
        server.stop();
        options.iter().for_each(|(option, value)| server.set_option(option, value));
        server.start_again();
    };
    for mode in ["offer", "require"] {
        for data in &mut cluster.datas {
            let options = certificates.options(data.address.ip());
            restart(data, &[("--tls-cert", &options[1]), ("--tls-key", &options[3]), ("--tls-mode", mode)]);
            wait::until_true(wait::LIMIT, "the data server is ready", || {
                certificates.get(data.address, "/readyz").status == 200
            });
            cluster.apis.iter().for_each(|api| wait_until_known(api.address, &datas));
        }
        if mode == "offer" {
            for server in &mut cluster.apis[..2] {
                restart(server, &[("--tls-ca", &certificates.ca())]);
                let api = server.address;
                wait::until_true(wait::LIMIT, "the API server is ready", || is_ready(api));
                wait_until_known(api, &datas);
            }
        }
    }
    std::thread::sleep(Duration::from_secs(1));
    let records = load.stop_after(101);
    let failed: Vec<String> = records
        .failed()
        .into_iter()
        .filter(|record| !is_of_a_start(&record.outcome))
        .map(ToString::to_string)
        .collect();
    assert!(failed.is_empty(), "{} of {} requests failed:\n{}", failed.len(), records.0.len(), failed.join("\n"));
    assert!(records.0.len() > 100, "only {} requests were made", records.0.len());
    for data in datas {
        assert_eq!(Curl::run(&[&format!("http://{data}/healthz")]).status, 426);
    }
}
