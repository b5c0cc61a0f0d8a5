"""The seed of the random tests, as in test/support/random.ts: the test runner sets OPENLAKE_TEST_SEED, and OPENLAKE_SEED overrides it."""

import os

SEED = int(os.environ.get("OPENLAKE_SEED") or os.environ.get("OPENLAKE_TEST_SEED") or 1)
