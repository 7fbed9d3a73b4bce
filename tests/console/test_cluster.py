"""The overview and the servers, with a process for each server and RabbitMQ between them."""

import os
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from harness import HOST, LODE, ROOT, Browsing, Process, Server, expect, free_port, password, scratch, until

# The first moment at which the page shows this state of this server, by the clock of the machine.
WATCH = """([address, state]) => {
    const look = () => document.querySelector(`[data-key="${address}"][data-state="${state}"]`) && (window[state] ??= Date.now() / 1000);
    new MutationObserver(look).observe(document.body, { subtree: true, attributes: true, childList: true });
}"""

# The names of the progress bars that the page has shown. They stay only for seconds.
WATCH_PROGRESS = """() => {
    window.shown = new Set();
    const bars = () => [...document.querySelectorAll("progress, [role=progressbar]")].filter(bar => bar.checkVisibility());
    const look = () => bars().forEach(bar => shown.add(bar.ariaLabel));
    new MutationObserver(look).observe(document.body, { subtree: true, attributes: true, childList: true });
}"""

CLUSTER_KEY = {"LODE_CLUSTER_KEY": "07" * 32}


class Cluster(Browsing):
    def start_data(self, machine, disk):
        address = f"127.0.0.1:{free_port()}"
        options = ["--listen", address, "--root", "data", "--bus", os.environ["LODE_TEST_BUS"], "--machine", machine, "--disk", disk]
        data = self.own(Process(LODE, "data", *options, variables=CLUSTER_KEY))
        data.address = address
        return data

    def start_api(self, folder, *more):
        plain = free_port()
        options = ["--listen", f"127.0.0.1:{plain}", "--bus", os.environ["LODE_TEST_BUS"], "--catalog", "sqlite:catalog.db"]
        server = self.own(Server("api", *options, "--repair-rate", "400KiB", *more, s3_option="--s3", folder=folder, variables=CLUSTER_KEY))
        server.plain = plain
        return server.ready()

    def told(self, part):
        return [server["address"] for server in self.server.operate("GET", "/cluster")[part]]

    def counted(self, what):
        return sum(point[what] for point in self.server.operate("GET", "/console/traffic")["points"])

    def test_a_day_of_an_operator(self):
        datas = [self.start_data(machine, disk) for machine in ("north", "south", "west") for disk in ("sda", "sdb")]
        lost, retired, checked = datas[0], datas[2], datas[4]
        self.server = self.start_api(folder := scratch())
        until("all have joined", lambda: len(self.told("data_servers")) == 6)
        self.server.s3.create_bucket(Bucket="photos")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda number: self.server.put("photos", str(number), os.urandom(1 << 16)), range(80)))

        self.log_in()
        self.sees_health("All 6 disks work")
        expect(self.main.locator(".card h2")).to_have_text(["Cluster", "Traffic"])
        expect(self.page.locator(".machine h3 .name")).to_have_text(["north", "south", "west"])
        expect(self.page.locator(".figures strong").nth(0)).to_have_text("5 MiB")
        expect(self.page.locator(".figures strong").nth(2)).to_have_text("80")

        for state in ["Silent", "Gone"]:
            self.page.evaluate(WATCH, [lost.address, state])
        lost.child.send_signal(signal.SIGSTOP)
        until("it has expired", lambda: self.told("gone") == [lost.address])
        expired = time.time()
        self.sees(f"{lost.address} is missing")
        self.assertLess(self.page.evaluate("Silent"), self.page.evaluate("Gone"))
        if os.environ.get("LODE_TEST_ALL"):
            self.assertLess(self.page.evaluate("Gone") - expired, 2)
            self.assertLess(self.page.evaluate("Silent"), expired)
        expect(self.page.locator(".machine").first.locator(".disk")).to_have_count(2)
        self.sees("Repair is delayed")
        self.check("overview-trouble")
        until("the traffic is counted", lambda: self.counted("received_bytes") >= 80 << 16)
        self.assertIn(self.counted("requests"), range(81, 90))
        expect(self.page.locator(".chart .line").first).not_to_have_attribute("d", "")

        lost.kill()
        self.page.evaluate(WATCH_PROGRESS)
        self.link("Manage servers").click()
        self.button(f"Forget {lost.address}").click()
        self.sees("No data will be lost")
        self.confirm("Forget")
        until("the repair has shown its progress", lambda: self.page.evaluate("shown.has('Progress of the repair')"))
        self.button(f"Scrub {checked.address}").click()
        self.sees("no corruption")
        self.button(f"Drain {retired.address}").click()
        self.confirm("Drain")
        until("the drain has shown its progress", lambda: self.page.evaluate("shown.has('Progress of the drain')"))
        self.check("servers-working")
        self.sees("It is empty and can be removed")
        retired.kill()
        self.sees_health("All 4 disks work, and no copy is missing")
        self.assertEqual({len(self.server.read("photos", str(number))) for number in range(80)}, {1 << 16})

        # The session works at another API server, but not at its open plain interface, where stored pages can run.
        other, session = self.start_api(folder, "--allow-unauthenticated"), self.server.session(ROOT)
        self.assertEqual(other.send("GET", "/console/s3?/photos/7", session).status, 200)
        self.assertEqual(other.send("GET", "/cluster").status, 401)
        self.assertEqual(other.send("GET", "/cluster", port=other.plain).status, 200)
        for target in ["/", "/session", "/console/s3?/photos/7"]:
            self.assertEqual(other.send("GET", target, {**session, **password(ROOT)}, port=other.plain).status, 404)

    def test_the_code_of_a_new_store_is_drawn(self):
        self.server = self.own(Server("server", "d{1...6}", "--buckets", "photos")).ready()
        self.server.put("photos", "large", os.urandom(1 << 20))
        self.log_in()
        expect(self.main.locator(".card h2")).to_have_text(["Disks", "Traffic", "Heartbeats"])
        expect(self.main.locator(".disk")).to_have_count(6)
        self.sees("Any 4 of these 6 shards")
        expect(self.page.locator(".shards li")).to_have_text(["data"] * 4 + ["parity"] * 2)
        self.sees("1 blob can lose 2 shards")
        self.check("overview-code")

    def test_dead_disks_are_named_with_advice_that_works(self):
        self.server = self.own(Server("server", "d{1...6}", "--buckets", "photos")).ready()
        self.server.put("photos", "large", os.urandom(1 << 20))
        self.log_in()
        verdict = self.page.locator(".verdict")
        for name in ["d4", "d5"]:
            (self.server.folder / name).rename(self.server.folder / f"unplugged-{name}")
            self.sees(f"{name} has failed", verdict)
            expect(verdict).not_to_contain_text("Delete objects")
            self.check(f"overview-{name}-dead")
        variables = {"LODE_SERVER": f"127.0.0.1:{self.server.port}", "LODE_ACCESS_KEY": ROOT[0], "LODE_SECRET_KEY": ROOT[1]}
        for name in ["d4", "d5"]:
            (self.server.folder / name).mkdir()
        for command in verdict.locator("code", has_text="lode replace").all_inner_texts():
            subprocess.run([LODE, *command.split()[1:]], env=variables, check=True, capture_output=True)
        expect(verdict).not_to_contain_text("has failed")
        self.sees("1 blob can lose 2 shards")

    def test_a_server_that_lacks_its_parts_says_so(self):
        self.expected_errors.append("status of 503")
        nowhere = f"127.0.0.1:{free_port()}"
        for catalog, finding in [
            ("none", "The message broker cannot be used"),
            (f"postgres://lode@{nowhere}/lode", "The catalog does not answer"),
        ]:
            port = free_port()
            options = ["--listen", f"127.0.0.1:{free_port()}", "--console-address", f"127.0.0.1:{port}", "--bus", f"amqp://{nowhere}"]
            api = self.own(Process(LODE, "api", *options, "--catalog", catalog))
            until("it listens", lambda api=api: "the console is served" in api.log.read_text())
            self.log_in(url=f"http://{HOST}:{port}/")
            self.sees(finding)
        self.check("overview-without-parts")
