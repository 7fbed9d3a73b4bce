"""samtools stores its output through htslib, which searches the raw answers for `ETag: `."""

import os
import random
import subprocess
import unittest

from harness import ROOT, Store


class Samtools(unittest.TestCase):
    def test_small_and_large_uploads_are_stored(self):
        store = Store("disk", "--buckets", "reads")
        self.addCleanup(store.kill)
        variables = {"PATH": os.environ["PATH"], "AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1]}
        variables |= {"HTS_S3_HOST": store.url.removeprefix("http://"), "HTS_S3_ADDRESS_STYLE": "path"}
        bases = random.Random(1)
        # htslib sends parts of 5 MiB.
        for name, count in {"small": 1, "large": 12_000}.items():
            with self.subTest(name):
                sequences = ["".join(bases.choices("ACGT", k=1000)) for _ in range(count)]
                reads = "".join(f"read\t4\t*\t0\t0\t*\t*\t0\t0\t{sequence}\t*\n" for sequence in sequences).encode()
                subprocess.run(["samtools", "view", "-o", f"s3+http://reads/{name}.sam", "-"], input=reads, env=variables, check=True)
                self.assertEqual(store.s3.get_object(Bucket="reads", Key=f"{name}.sam")["Body"].read(), reads)
