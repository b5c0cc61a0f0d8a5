"""The folder where test/provision/language-model.mjs puts the model."""

import os
from pathlib import Path

MODEL = Path(os.environ.get("OPENLAKE_TEST_CACHE", Path.home() / ".cache" / "openlake-test")) / "SmolLM2-135M"
