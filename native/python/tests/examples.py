"""Runs the examples of the Python pages of the manual as they stand, with the test's bucket."""

import re

from local_cluster import ROOT


def code_blocks(page):
    """The heading, the language and the text of each."""
    heading = ""
    for found in re.finditer(r"^#+ ([^\n]+)|^```(\w*)\n(.*?)^```", page, re.DOTALL | re.MULTILINE):
        if found[1]:
            heading = found[1]
        else:
            yield heading, found[2], found[3]


def in_bucket(code, bucket):
    return re.sub(r"(s3|openlake)://(first|models|datasets|checkpoints|kv-cache)/", rf"\1://{bucket}/\2/", code)


def example(heading, language, bucket):
    pages = [ROOT / f"docs/operating/{name}.md" for name in ("integrations", "files", "training", "copy", "python", "model-versions")]
    text = "".join(page.read_text() for page in pages).partition(f"# {heading}\n")[2]
    return in_bucket(next(code for _, found, code in code_blocks(text) if found == language), bucket)


def run_example(heading, bucket, **names):
    exec(example(heading, "python", bucket), names)
    return names
