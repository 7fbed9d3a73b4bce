#!/usr/bin/env python3
"""Changes one small place of the core's access rules, undo, recovery or mirror at a time, and checks whether a test notices.

The changes come from `cargo mutants` (cargo install --locked cargo-mutants cargo-nextest). Their order is shuffled with
a seed, so that the first ones are a random sample. Each change is made in copies of the sources. The core's own tests
judge it first; if they pass, the simulator does (sim/tests/judge.rs). Each verdict is appended to a file at once.
Mutants with a verdict are skipped, so that an interrupted run can be continued:

    sim/tests/mutants.py                     all mutants without a verdict
    sim/tests/mutants.py --most 200          at most the first 200
    sim/tests/mutants.py --again missed      the missed ones again
"""

import argparse
import collections
import json
import os
import pathlib
import queue
import random
import resource
import shutil
import signal
import subprocess
import sys
import threading

TOP = pathlib.Path(__file__).resolve().parents[2]
VERDICTS = TOP / "sim/tests/mutants.tsv"
MACHINES = [
    "core/src/{s3/access,catalog/history,recovery,catalog/mirror}.rs",
    "core/src/{s3/access,catalog/history,recovery,catalog/mirror}/**/*.rs",
    "core/src/s3_service/{undo,views,history_expiry,admin/undo}.rs",
]
MOST_MEMORY = 12 << 30
# A test that runs longer than this is in an endless loop.
PATIENCE = '[profile.default]\nslow-timeout = { period = "40s", terminate-after = 2, grace-period = "0s" }\n'
# The tests next to a mutant are the most likely to catch it, so they run first.
NEAREST_FIRST = '[[profile.default.overrides]]\nfilter = "test(/^{module}::/)"\npriority = {depth}\n'
# `cargo mutants` writes code for crates with a standard library. These are the equivalents for the core.
WITHOUT_STD = {"vec![": "alloc::vec![", "::std::": "::core::", "Box::": "alloc::boxed::Box::"}


class Judge:
    """A copy of the sources with its own build, and the command that judges changes there."""

    def __init__(self, out, name, arguments, patience, opt_level, **settings):
        self.name, self.arguments, self.patience = name, arguments, patience
        self.sources = out / name / "sources"
        shutil.rmtree(self.sources, ignore_errors=True)
        files = subprocess.check_output(
            ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=TOP, text=True)
        for file in filter(None, files.split("\0")):
            (self.sources / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(TOP / file, self.sources / file)
        profiles = {
            f"CARGO_PROFILE_{profile}_{setting}": value
            for profile in ("DEV", "TEST")
            for setting, value in (("DEBUG", "0"), ("OPT_LEVEL", opt_level))
        }
        here = {"CARGO_TARGET_DIR": str(out / name / "build"), "CARGO_INCREMENTAL": "1"}
        self.environment = os.environ | profiles | here | settings

    def verdict(self):
        """Judges the sources as they are. Returns passed, failed, unviable or timeout, and the output."""
        limit = lambda: resource.setrlimit(resource.RLIMIT_AS, (MOST_MEMORY, MOST_MEMORY))
        command = ["nice", "-n", "10", "cargo", *self.arguments]
        running = subprocess.Popen(command, cwd=self.sources, env=self.environment, start_new_session=True, text=True,
                                   errors="replace", preexec_fn=limit, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        try:
            printed, _ = running.communicate(timeout=self.patience)
        except subprocess.TimeoutExpired:
            os.killpg(running.pid, signal.SIGKILL)
            return "timeout", running.communicate()[0]
        if running.returncode == 0:
            return "passed", printed
        if "could not compile" in printed:
            return "unviable", printed
        return ("timeout" if "TIMEOUT [" in printed else "failed"), printed

    def judge(self, mutant):
        """Judges the sources with this change, and then reverts it."""
        file = self.sources / mutant["file"]
        original = file.read_bytes()
        try:
            subprocess.run(["patch", "--quiet", str(file)], input=mutant["diff"], text=True, check=True)
            return self.verdict()
        finally:
            file.write_bytes(original)
            # Otherwise the property tests would remember failures of this mutant and apply them to the next one.
            shutil.rmtree(self.sources / "core/proptest-regressions", ignore_errors=True)


def without_std(line):
    """Translates a line of a diff for the core."""
    if line.startswith("+") and "changed by cargo-mutants" in line:
        for theirs, ours in WITHOUT_STD.items():
            line = line.replace(theirs, ours)
    return line


def mutants(sources, seed):
    """Returns all mutants of these sources, shuffled."""
    command = ["cargo", "mutants", "--list", "--json", "--diff", "--package", "lode-core"]
    listed = subprocess.check_output(command + [word for glob in MACHINES for word in ("--file", glob)], cwd=sources)
    listed = sorted(json.loads(listed), key=lambda mutant: mutant["name"])
    for mutant in listed:
        mutant["diff"] = "".join(map(without_std, mutant["diff"].splitlines(keepends=True)))
    random.Random(seed).shuffle(listed)
    return listed


def test_order(mutant):
    """Returns settings for nextest that run the tests of the mutant's module first, and then those of its parents."""
    path = pathlib.Path(mutant["file"]).relative_to("core/src").with_suffix("").parts
    return "".join(NEAREST_FIRST.format(module="::".join(path[:depth]), depth=depth) for depth in range(len(path), 0, -1))


def read_verdicts():
    """Returns the known verdicts by name of the mutant."""
    lines = VERDICTS.read_text().splitlines() if VERDICTS.exists() else []
    return dict(reversed(line.split("\t")[:2]) for line in lines)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=2026, help="seed for the order")
    parser.add_argument("--most", type=int, help="judge only this number of mutants")
    parser.add_argument("--again", help="judge mutants with this verdict again")
    parser.add_argument("--judge-seeds", default="2000", help="number of seeds for the simulator")
    wish = parser.parse_args()

    out = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", TOP / "target")).resolve() / "mutants"
    patience = out / "nextest.toml"
    out.mkdir(parents=True, exist_ok=True)
    patience.write_text(PATIENCE)
    until_one_fails = ["--max-fail", "1:immediate", "--config-file", str(patience)]
    unoptimized = ["--config", "profile.dev.package.lode-core.opt-level=0"]
    tests = Judge(out, "tests", ["nextest", "run", "--package", "lode-core", "--lib", *unoptimized, *until_one_fails], 600, opt_level="0")
    simulator = Judge(out, "simulator", ["test", "--quiet", "--package", "lode-sim", "--test", "judge"], 600, opt_level="1",
                      LODE_JUDGE_SEEDS=wish.judge_seeds)
    for judge in (tests, simulator):
        judge.patience, usual = 1800, judge.patience
        verdict, printed = judge.verdict()
        judge.patience = usual
        if verdict != "passed":
            sys.exit(f"{judge.name}: {verdict} before anything was changed\n{printed}")

    known = read_verdicts()
    chosen = mutants(tests.sources, wish.seed)[:wish.most]
    left = [mutant for mutant in chosen if known.get(mutant["name"]) in (None, wish.again)]
    lock, passed = threading.Lock(), queue.Queue()

    def note(mutant, verdict):
        with lock:
            known[mutant["name"]] = verdict
            VERDICTS.write_text("".join(f"{said}\t{name}\n" for name, said in known.items()))
            print(f"{verdict}\t{mutant['name']}", flush=True)
            if verdict == "missed":
                print(mutant["diff"])

    def second_judge():
        while (mutant := passed.get()) is not None:
            verdict, _ = simulator.judge(mutant)
            note(mutant, {"passed": "missed", "failed": "caught-by-simulator"}.get(verdict, verdict))

    second = threading.Thread(target=second_judge)
    second.start()
    try:
        for mutant in left:
            patience.write_text(PATIENCE + test_order(mutant))
            verdict, _ = tests.judge(mutant)
            if verdict == "passed":
                passed.put(mutant)
            else:
                note(mutant, {"failed": "caught-by-tests"}.get(verdict, verdict))
    finally:
        passed.put(None)
        second.join()

    counts = collections.Counter(known[mutant["name"]] for mutant in chosen)
    caught = sum(counts[verdict] for verdict in ("caught-by-tests", "caught-by-simulator", "timeout"))
    viable = caught + counts["missed"]
    print(dict(counts), f"{caught} of {viable} viable caught: {100 * caught / max(viable, 1):.1f} %")


if __name__ == "__main__":
    main()
