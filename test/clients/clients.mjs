/**
 * The S3 clients that the tests run at their defaults: where each comes from, which program in `jobs/` does its main job, and what a user
 * has to know. `npm run generate` makes the table of docs/reference/s3-clients.md of it.
 */
import { AWS_CLI, BOTO3 } from '../provision/python-clients.mjs';

/**
 * @typedef {object} Client
 * @property {string} name
 * @property {'always' | 'asked'} when `asked`: large or slow, so only in `npm run test:clients`
 * @property {{ python: readonly string[] } | { maven: readonly string[] } | { go: readonly string[] } | { npm: readonly string[] } |
 *   { debian: string } | { conda: readonly string[] }} from packages of one registry; the first is the client itself. `conda`: of conda-forge
 * @property {string} [version] where the package has another number than the client in it
 * @property {string} program in `jobs/`
 * @property {string} job what it does there
 * @property {string} [settings] what it needs beside the variables of the manual's pod
 * @property {true} [needsTrustStore] so the commands of the page's section on Java run before it
 * @property {string} [limits]
 * @property {true} [comparesEtags] with the MD5 of the data, so `npm test` also runs it on a bucket with CRC64 ETags
 * @property {true} [isCache] so it also runs on a cache bucket
 */

const AWSCRT = 'awscrt==0.38.3';
const PYARROW = 'pyarrow==27.0.0';
const CONNECTOR = 's3torchconnector[dcp]==1.5.0';
const STREAMER = 'runai-model-streamer-s3==0.19.0';
const LMCACHE = 'lmcache==0.5.7.post1';
const S3DLIO = 's3dlio==0.10.0';
const TORCH = 'torch==2.16.0';
const HADOOP = 'org.apache.hadoop:hadoop-aws:3.5.0';
const SPARK = 'org.apache.spark:spark-sql_2.13:4.3.0';

/** These share an environment, as each brings PyTorch: 6 GB. */
export const withTorch = [CONNECTOR, STREAMER, LMCACHE, 'runai-model-streamer==0.19.0', TORCH, BOTO3];

/** It needs a newer OpenTelemetry than LMCache allows, so it cannot join them. */
export const MSC = ['multi-storage-client[boto3]==1.7.0', BOTO3, AWSCRT];

/** small-ranges.test.ts runs all its programs in this environment. */
export const withLance = ['pylance==15.0.0', PYARROW, 'numpy', 'safetensors==0.8.0'];

/** Spark brings Hadoop; the others are what S3A uses of AWS. */
const withHadoop = [HADOOP, SPARK, ...['s3', 's3-transfer-manager', 'sts'].map((part) => `software.amazon.awssdk:${part}:2.35.4`)];

/**
 * Packages that several clients share, those of this one first.
 * @param {string} client
 * @param {readonly string[]} packages
 */
function sharing(client, packages) {
  return [client, ...packages.filter((other) => other !== client)];
}

export const PLAIN_HTTP = '`AWS_ALLOW_HTTP=true` for plain HTTP';
const TRUST_STORE = 'a [trust store](#java) for a private CA';

/** @type {readonly Client[]} */
export const clients = [
  {
    name: 'AWS CLI',
    when: 'always',
    from: { python: [AWS_CLI, BOTO3] },
    program: 'aws_cli.sh',
    job: 'recursive upload, copy and download; rename; removal of a nonempty bucket; read of a noncurrent version',
  },
  {
    name: 'boto3',
    when: 'always',
    from: { python: [BOTO3, AWS_CLI] },
    program: 'boto3_defaults.py',
    job: 'multipart transfers, copy, presigned URL, locking with `If-None-Match`, batch delete, versioning',
  },
  {
    name: 'AWS SDK for JavaScript',
    when: 'always',
    from: { npm: ['@aws-sdk/client-s3', '@aws-sdk/s3-request-presigner'] },
    program: 'javascript_sdk.mjs',
    job: 'put, copy, presigned PUT as a browser sends it, batch delete',
  },
  {
    name: 'AWS SDK for Java',
    when: 'asked',
    from: {
      maven: ['software.amazon.awssdk:s3:2.61.10', 'software.amazon.awssdk:s3-transfer-manager:2.61.10', 'org.slf4j:slf4j-nop:2.0.17'],
    },
    program: 'JavaSdk.java',
    job: 'put, multipart transfers, copy, presigned URL, list, batch delete',
    settings: TRUST_STORE,
    needsTrustStore: true,
  },
  {
    name: 'AWS SDK for Go',
    when: 'asked',
    from: {
      go: [
        'github.com/aws/aws-sdk-go-v2/service/s3@v1.119.8',
        'github.com/aws/aws-sdk-go-v2/config@v1.34.9',
        'github.com/aws/aws-sdk-go-v2/feature/s3/manager@v1.23.45',
      ],
    },
    program: 'go_sdk.go',
    job: 'multipart upload and download, copy, presigned URL, list, batch delete',
  },
  {
    name: 'aws-crt',
    when: 'always',
    from: { python: [AWSCRT, BOTO3] },
    program: 'crt_requests.py',
    job: 'parallel multipart transfers, small and empty objects',
    settings: 'the application sets the host and TLS options',
  },
  {
    name: 'boto3 with aws-crt',
    when: 'always',
    from: { python: [BOTO3, AWSCRT] },
    program: 'boto3_checksums.py',
    job: 'all ten checksum algorithms with single PUT, multipart upload and copy; rejection of mismatches',
  },
  {
    name: 'Mountpoint’s client (in s3torchconnector)',
    when: 'always',
    from: { python: ['s3torchconnectorclient==1.5.0'] },
    program: 'mountpoint_objects.py',
    job: 'streaming upload and download, rename by copy, list',
  },
  {
    name: 'Apache Libcloud',
    when: 'always',
    from: { python: ['apache-libcloud==3.9.1'] },
    program: 'libcloud_objects.py',
    job: 'bucket and object listing, single and multipart upload, download, delete',
    settings: '`host` and `port`; `secure=False` for plain HTTP; `verify_hash=False` with [CRC64 ETags](../operating/etags.md#clients)',
    comparesEtags: true,
  },
  {
    name: 'rclone',
    when: 'always',
    from: { python: ['rclone-bin==1.76.1'] },
    program: 'rclone.sh',
    job: 'sync, sync after `touch`, check, move, purge, point-in-time view of a bucket',
    settings: '`provider = Other`, `env_auth = true`, `endpoint`, `region`',
    comparesEtags: true,
  },
  {
    name: 's5cmd',
    when: 'always',
    from: { python: ['s5cmd==0.3.3'] },
    version: '2.3.0',
    program: 's5cmd.sh',
    job: 'bulk upload, copy, move and download',
    settings: '`S3_ENDPOINT_URL` for the endpoint',
  },
  {
    name: 's3cmd',
    when: 'always',
    from: { python: ['s3cmd==2.4.0'] },
    program: 's3cmd.sh',
    job: 'put, copy, move, get, delete',
    settings: '`--host` and `--host-bucket` set to the same host; `--no-ssl` for plain HTTP',
    comparesEtags: true,
  },
  {
    name: 'MinIO Client (mc)',
    when: 'asked',
    from: { conda: ['minio-client=2025.08.13.08.35.41'] },
    version: '2025-08-13',
    program: 'mc.sh',
    job: 'mirror by two teams into separate buckets, public prefix, shared link, default encryption, SSE-C',
    settings: 'an alias; `openlake user`, `key` and `policy` in place of `mc admin`',
  },
  {
    name: 'restic',
    when: 'always',
    from: { debian: 'restic' },
    version: '0.14',
    program: 'restic.sh',
    job: 'two backups, check of all data, restore, prune',
    settings: 'repository `s3:ENDPOINT/BUCKET/FOLDER`',
  },
  {
    name: 's3fs (pandas, dask, Hugging Face)',
    when: 'always',
    from: { python: ['s3fs==2027.1.0'] },
    program: 's3fs_files.py',
    job: 'write, append to a large file, move, remove a folder',
  },
  {
    name: 's3fs-fuse',
    when: 'asked',
    from: { debian: 's3fs' },
    version: '1.90',
    program: 's3fs_fuse.sh',
    job: 'a mounted bucket: `cp -p`, rename, append, `chmod`, remove',
    settings: '`-o url=ENDPOINT -o use_path_request_style`',
  },
  {
    name: 'Apache Arrow (pyarrow)',
    when: 'always',
    from: { python: [PYARROW] },
    program: 'pyarrow_dataset.py',
    job: 'partitioned Parquet dataset written and read, file moved',
    settings: '`endpoint_override`',
  },
  {
    name: 'Parquet reader of pyarrow',
    when: 'always',
    from: { python: [PYARROW] },
    program: 'parquet_column.py',
    job: 'one narrow column of a wide file, compared byte by byte',
    settings: '`endpoint_override`',
  },
  {
    name: 'Lance (pylance)',
    when: 'always',
    from: { python: withLance },
    program: 'lance_rows.py',
    job: 'table of vectors written; 1,000 random rows taken, compared byte by byte',
    settings: PLAIN_HTTP,
  },
  {
    name: 'Polars',
    when: 'always',
    from: { python: ['polars==2.2.0'] },
    program: 'polars_parquet.py',
    job: 'Parquet written, scanned with a filter',
    settings: PLAIN_HTTP,
  },
  {
    name: 'DuckDB',
    when: 'always',
    from: { python: ['duckdb==2.0.0', 'duckdb-extensions==2.0.0', 'duckdb-extension-httpfs==2.0.0'] },
    program: 'duckdb_tables.py',
    job: 'partitioned Parquet written, queried with a glob pattern',
    settings:
      'a secret with `ENDPOINT` and `URL_STYLE path`; `USE_SSL false` for plain HTTP; `ca_cert_file` for a [private CA](#private-ca)',
  },
  {
    name: 'Delta Lake (delta-rs)',
    when: 'always',
    from: { python: ['deltalake==1.8.0'] },
    program: 'delta_commits.py',
    job: 'eight concurrent writers without a lost commit, compaction, vacuum',
    settings: PLAIN_HTTP,
  },
  {
    name: 's3torchconnector (PyTorch)',
    when: 'asked',
    from: { python: sharing(CONNECTOR, withTorch) },
    program: 'torch_checkpoint.py',
    job: 'distributed checkpoint of two ranks saved and loaded, dataset read',
  },
  {
    name: 's3dlio (MLPerf Storage)',
    when: 'always',
    from: { python: [S3DLIO] },
    program: 's3dlio_objects.py',
    job: 'single, batch and multipart upload; whole, ranged and batch download; list, stat, delete',
  },
  {
    name: 's3dlio in a child process',
    when: 'always',
    from: { python: [S3DLIO] },
    program: 's3dlio_checkpoint.py',
    job: 'calls of MLPerf Storage’s checkpoint workload: upload in parts of 32 MiB, download in 16 ranges at once',
    limits: '[hangs after a fork](#mlperf-storage) if the parent has used s3dlio',
    settings: 'the start method `spawn` or `forkserver`',
  },
  {
    name: 'multi-storage-client (NeMo, Megatron)',
    when: 'asked',
    from: { python: [...MSC, TORCH, 'numpy'] },
    program: 'msc_checkpoint.py',
    job: 'sharded distributed checkpoint of two ranks saved and loaded, with and without `rust_client`',
    settings: 'a [profile](#multi-storage-client)',
  },
  {
    name: 'Run:ai Model Streamer (vLLM)',
    when: 'asked',
    from: { python: sharing(STREAMER, withTorch) },
    program: 'runai_streamer.py',
    job: 'tensors of a safetensors file',
  },
  {
    name: 'LMCache',
    when: 'asked',
    from: { python: sharing(LMCACHE, withTorch) },
    program: 'lmcache.sh',
    job: 'chunks of a KV cache stored, then found and loaded by another process',
    settings: '`s3_endpoint` is `BUCKET.HOST`, so the cluster needs a [domain](custom-resources.md); `disable_tls` for plain HTTP',
    isCache: true,
  },
  {
    name: 'Hadoop S3A',
    when: 'asked',
    from: { maven: sharing(HADOOP, withHadoop) },
    program: 'HadoopJobs.java',
    job: 'directory renamed; a MapReduce job with the default committer, and one with S3A’s magic committer',
    settings: `\`fs.s3a.endpoint\`, \`fs.s3a.endpoint.region\`, \`fs.s3a.path.style.access\`; ${TRUST_STORE}`,
    needsTrustStore: true,
  },
  {
    name: 'Spark',
    when: 'asked',
    from: { maven: sharing(SPARK, withHadoop) },
    program: 'spark.sh',
    job: 'partitioned table written and overwritten with the default committer',
    settings: `as Hadoop S3A, prefixed with \`spark.hadoop.\`; ${TRUST_STORE}`,
    needsTrustStore: true,
  },
  {
    name: 'Terraform and OpenTofu, with the aws provider',
    when: 'asked',
    from: { conda: ['terraform-provider-aws=6.46.0', 'terraform=1.15.5', 'opentofu=1.11.5'] },
    program: 'terraform.sh',
    job: 'create, update, import and destroy of buckets, bucket settings and IAM entities; S3 backend with state locking',
    settings: '[see below](#terraform)',
  },
];
