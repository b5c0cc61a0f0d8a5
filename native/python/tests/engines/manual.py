"""The examples of the manual, with the test's bucket and endpoint."""

import os
import re
import shlex

from local_cluster import ROOT


def examples(page, language, cache_url):
    text = (ROOT / "docs/operating" / page).read_text()
    address = os.environ["AWS_ENDPOINT_URL"].removeprefix("http://")
    text = text.replace("kv-cache.HOST:PORT", f"kv-cache.localhost:{address.rpartition(':')[2]}")
    # The test's cluster has no TLS.
    text = text.replace("https://HOST:PORT", "http://HOST:PORT").replace("HOST:PORT", address)
    text = text.replace('"scheme": "https"', '"scheme": "http"').replace('"disable_tls": false', '"disable_tls": true')
    text = text.replace("kv-cache", cache_url.removeprefix("s3://")).replace("us-east-1", os.environ["AWS_REGION"])
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)


def commands(page, program, cache_url):
    """The words of each command that runs `program`."""
    script = "".join(examples(page, "sh", cache_url)).replace("\\\n", "")
    return [shlex.split(line) for line in re.findall(r"(?:[^'\n]|'[^']*')+", script) if program in line.partition("'")[0]]
