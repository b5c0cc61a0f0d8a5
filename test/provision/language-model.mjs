/** Downloads the model that the tests of `openlake.torch` save and load, into the cache outside the repository. */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { run } from '../../operator/local/prepare.mjs';
import { makePythonEnvironment, pythonEnvironment, pythonFolder } from './python-clients.mjs';

const MODEL = 'HuggingFaceTB/SmolLM2-135M';
const HUB = ['huggingface_hub==2.10.0'];
/** The timeout is explicit because the client fails with one of more than 24 days, which some mirrors ask for. */
const SETTINGS = ['HF_HUB_DISABLE_TELEMETRY=1', 'HF_HUB_ETAG_TIMEOUT=1800'];
const DOWNLOAD = `
import sys, huggingface_hub
for name in ('config.json', 'model.safetensors', 'tokenizer.json', 'tokenizer_config.json'):
    huggingface_hub.hf_hub_download(sys.argv[1], name, local_dir=sys.argv[2], token=False)
`;

/** native/python/tests/torch/language_model.py looks for it here. */
const folder = join(dirname(pythonFolder), 'SmolLM2-135M');

if (!existsSync(join(folder, 'ready'))) {
  makePythonEnvironment(HUB, 'the client of Hugging Face');
  console.log(`provision: ${MODEL} (270 MB): a real model for the tests of openlake.torch`);
  run('env', [...SETTINGS, join(pythonEnvironment(HUB), 'bin', 'python'), '-c', DOWNLOAD, MODEL, folder]);
  writeFileSync(join(folder, 'ready'), '');
}
