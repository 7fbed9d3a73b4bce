"""Runs the tasks of undo.md."""

import re
from dataclasses import replace

from pages import steps
from terminal import TerminalTest, with_distinct_time

PAGE = "undo.md"


def confirmed(step):
    """Lode asks for confirmation only on a terminal."""
    return replace(step, commands=f"{step.commands.rstrip()} --yes")


class Undo(TerminalTest):
    def setUp(self):
        super().setUp()
        self.start_store()
        self.type(*steps(PAGE, "Set an undo window"))

    def test_undo_and_view(self):
        accident, history, undo, check = steps(PAGE, "Undo an accident")
        self.type(with_distinct_time(accident), history, confirmed(undo), check)

        find_view, download = steps(PAGE, "Read a bucket as it was")
        view = re.search(r"photos--\w+", self.type(find_view))[0]
        self.type("lode rm s3://photos/2026/a.jpg")
        self.type(download.with_values({"photos--20270102t072020139z": view}), "cmp earlier/2026/a.jpg photo.jpg")

        restore, check = steps(PAGE, "Restore into a new bucket")
        self.type(confirmed(restore), check)

    def test_purge(self):
        self.type("lode put s3://photos/raw/a.jpg photo.jpg", "lode rm s3://photos/raw/a.jpg")
        name_catalog, purge, shorten, check = steps(PAGE, "Free space")
        self.assertIn("versions: 1 (", self.type(name_catalog, confirmed(purge)))
        self.type(confirmed(shorten))
        self.retry("lode bucket list | grep 'undo 1d, 0 B kept'")
        self.retry(check)
        self.assertNotIn("LODE_CATALOG", self.variables)
