"""The directories that `makedirs` of fsspec has made in this process, and that have not had a file yet. A bucket cannot store them."""

# As BUCKET/KEY, by endpoint. All filesystems and clients share them, because fsspec has an instance for each thread.
_by_endpoint: dict[str, set[str]] = {}


def empty_folders(endpoint_url: str) -> set[str]:
    return _by_endpoint.setdefault(endpoint_url, set())


def empty_parents(endpoint_url: str, url: str) -> set[str]:
    if not (folders := _by_endpoint.get(endpoint_url)):
        return set()
    parts = url.removeprefix("s3://").split("/")
    return folders.intersection("/".join(parts[:depth]) for depth in range(2, len(parts)))


def forget_parents(endpoint_url: str, url: str) -> None:
    """Of an object that exists. From now on they exist as long as they have objects."""
    if parents := empty_parents(endpoint_url, url):
        empty_folders(endpoint_url).difference_update(parents)
