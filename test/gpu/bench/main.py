"""One section of `npm run bench:gpu`. Its only argument is the step, as JSON."""

import faulthandler
import importlib
import sys
import warnings

from timing import step

# Imported on demand, because transformers and Run:ai Model Streamer take seconds to import, and may be absent.
MODULES = {
    "floors": "floors",
    "buffers": "buffers",
    "loads": "weights",
    "pretrained": "pretrained",
    "small": "weights",
    "saves": "checkpoints",
    "training": "checkpoints",
    "kv": "kv_blocks",
    "streams": "streams",
    "minio": "peers",
    "runai": "peers",
}

faulthandler.enable()
faulthandler.dump_traceback_later(step["limitSeconds"], exit=True)
warnings.filterwarnings("ignore", message=".*(torch.distributed is disabled|Detected an existing checkpoint|TypedStorage is deprecated)")
getattr(importlib.import_module(MODULES[step["section"]]), step["section"])()
sys.exit(1 if importlib.import_module("rows").failures else 0)
