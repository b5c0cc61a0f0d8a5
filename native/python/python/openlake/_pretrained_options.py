"""Refuses the options of transformers that cannot apply to a bucket."""

import re
from collections.abc import Mapping
from typing import Any

# transformers accepts any keyword, and would ignore these.
_S3_PARAMETER = re.compile(r"[A-Z][A-Za-z]{2,}|aws_\w+|endpoint_url|(region|profile)_name|client_kwargs|anon")
NOT_FOR_BUCKETS = ("revision", "version_id", "storage_options")


def refuse_options(options: Mapping[str, Any], names: tuple[str, ...]) -> None:
    for name, value in options.items():
        # A prefix has one revision, which programs for the Hub call "main".
        if (name in names or _S3_PARAMETER.fullmatch(name)) and value not in (None, False, "") and (name, value) != ("revision", "main"):
            # The options of a store can hold its keys.
            shown = "set" if isinstance(value, Mapping) or name not in names else repr(value)
            raise ValueError(f"{name} is {shown}: expected none, because the URL and the client alone select the files in a bucket")
