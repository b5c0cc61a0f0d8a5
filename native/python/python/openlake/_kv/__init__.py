"""What the KV cache adapters share: blocks in a cache bucket, and the fingerprints that name them."""
