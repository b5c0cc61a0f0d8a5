"""Runs the examples of the Python pages of the manual as they stand, with the test's bucket."""

import re

from local_cluster import ROOT


def example(heading, language, bucket):
    pages = [ROOT / f"docs/operating/{name}.md" for name in ("integrations", "files", "training", "copy", "python", "model-versions")]
    text = "".join(page.read_text() for page in pages).partition(f"# {heading}\n")[2]
    code = re.search(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)[1]
    return re.sub(r"(s3|openlake)://(models|datasets|checkpoints)/", rf"\1://{bucket}/\2/", code)


def run_example(heading, bucket, **names):
    exec(example(heading, "python", bucket), names)
    return names
