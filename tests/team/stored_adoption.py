"""Runs the fixtures `adopted-d08a9077-*.tar.xz`, for both their writer and their tests."""

from pathlib import Path
from unittest import TestCase

from adopting import Adopter
from harness import REPOSITORY
from services import Broker, database

COMMIT = "d08a9077"
# The catalog names the disks by this address, so it cannot change.
CLUSTER_ADDRESS = "127.0.0.1:32700"
CLUSTER_KEY = "03" * 32


def archive_of(catalog: str) -> Path:
    return REPOSITORY / f"tests/fixtures/adopted-{COMMIT}-{catalog}.tar.xz"


class AdoptedStore:
    """`lode server --adopt-minio` on the directories in `folder`, with the services that it needs. All end with `test`."""

    def __init__(self, test: TestCase, catalog: str, folder: Path) -> None:
        self.postgres = database(test) if catalog == "postgres" else None
        self.options = ["--adopt-minio"]
        variables = {}
        if self.postgres:
            self.options += ["--catalog", self.postgres, "--bus", Broker(test).url, "--cluster-address", CLUSTER_ADDRESS]
            variables["LODE_CLUSTER_KEY"] = CLUSTER_KEY
        self.store = Adopter(test, sorted(folder.glob("d?")), **variables)

    def start(self) -> None:
        self.store.start(*self.options)
