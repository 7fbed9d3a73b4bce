"""Runs all tests of the console, or those whose names contain LODE_CONSOLE_TESTS.

A browser and its test mostly wait for each other, so each file has a process, a browser and ports of its own. With
LODE_TEST_ALL, the tests also check speed and memory, and the files run one after the other.
"""

import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

FOLDER = Path(__file__).parent
NONE_CHOSEN = 5


def passes(number, file):
    chosen = os.environ.get("LODE_CONSOLE_TESTS", "test")
    command = [sys.executable, "-B", "-m", "unittest", "discover", "--verbose", "-s", FOLDER, "-p", file.name, "-k", chosen]
    variables = {**os.environ, "LODE_CONSOLE_FILE_NUMBER": str(number)}
    print(f"{file.name} begins", flush=True)
    done = subprocess.run(command, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    print(done.stdout, flush=True)
    return done.returncode in (0, NONE_CHOSEN)


files = sorted(FOLDER.glob("test_*.py"))
with ThreadPoolExecutor(1 if os.environ.get("LODE_TEST_ALL") else 2 * os.cpu_count()) as pool:
    sys.exit(not all(list(pool.map(passes, range(len(files)), files))))
