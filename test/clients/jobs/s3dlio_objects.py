"""s3dlio, the S3 client of MLPerf Storage: samples written and read in batches, and a checkpoint in parts."""

import os

import s3dlio

root = f"s3://{os.environ['BUCKET']}/"
samples = {f"{root}train/{number:02}": os.urandom(5000 * number) for number in range(40)}
s3dlio.put_many(list(samples.items()))
assert sorted(s3dlio.list(f"{root}train/")) == list(samples)
assert {url: bytes(body) for url, body in s3dlio.get_many(list(samples))} == samples

small_url, small = f"{root}run 1/small", os.urandom(1000)
s3dlio.put_bytes(small_url, small)
# From 32 MiB, s3dlio reads an object in parallel ranges.
large_url, large = f"{root}run 1/checkpoint", os.urandom(40_000_000)
writer = s3dlio.MultipartUploadWriter.from_uri(large_url)
writer.write(large)
assert writer.close()["parts"] > 1
for url, body in ((small_url, small), (large_url, large)):
    assert s3dlio.stat(url)["size"] == len(body), url
    assert bytes(s3dlio.get(url)) == body, url
    assert bytes(s3dlio.get_range(url, 5, len(body) - 10)) == body[5:-5], url

s3dlio.delete(small_url)
s3dlio.delete(f"{root}train/", recursive=True)
assert s3dlio.list(root, recursive=True) == [large_url]
