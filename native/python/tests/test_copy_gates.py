"""A failed copy restores the configuration of a model only if none of its files has changed."""

import pytest
from test_copy_losses import codes, put
from test_copy_options import INDEX, SHARDS, sharded, stored

from openlake import _copy
from openlake._invalidation import invalid_content


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
@pytest.mark.parametrize("failing", [SHARDS, SHARDS[1:]], ids=["all shards", "one shard"])
def test_weights_that_may_not_be_read_are_not_taken_for_unchanged(proxy, proxied, origin, bucket_url, failing):
    def deny(exchange):
        denied = failing if exchange.method == "PUT" else SHARDS
        if exchange.path.endswith(tuple(f"/target/{name}" for name in denied)):
            exchange.status, exchange.reply = 403, b"<Error><Code>AccessDenied</Code></Error>"

    source = put(origin, f"{bucket_url}/source/", sharded(b"new"))
    target = put(origin, f"{bucket_url}/target/", sharded(b"old"))
    proxy.before = deny
    assert "AccessDenied" in codes(_copy.copy(proxied, source, target, False))
    closed = {name: invalid_content(name) for name in ("config.json", INDEX)}
    changes = {} if failing == SHARDS else {SHARDS[0]: b"new", **closed}
    assert stored(origin, target) == sharded(b"old") | changes
