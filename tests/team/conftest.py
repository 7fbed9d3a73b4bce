"""Connects these unittest classes to pytest, which runs them in parallel, and to tests/run."""

from collections.abc import Iterator

import pytest
from harness import CLEANUPS


@pytest.fixture(scope="session", autouse=True)
def clean_up() -> Iterator[None]:
    """`atexit` is not enough: pytest-xdist kills a worker that takes more than a few seconds to exit."""
    with CLEANUPS:
        yield


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Prints the result as `cargo test` does, for tests/run. Unlike pytest, it counts a test with failed subtests once, as failed."""

    def tests_with(outcome: str) -> set[str]:
        return {report.nodeid for report in terminalreporter.stats.get(outcome, [])}

    failed = tests_with("failed") | tests_with("error")
    passed = tests_with("passed") - failed
    for name in sorted(failed):
        terminalreporter.write_line(f"test {name} ... FAILED")
    terminalreporter.write_line(f"test result: {len(passed)} passed; {len(failed)} failed")
