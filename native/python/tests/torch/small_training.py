"""A small run of the Trainer of transformers. As a script, it is one of two nodes that share no disk."""

import json
import os
import sys

import peft
import torch
import transformers

from openlake import Client
from openlake.trainer import BucketCheckpoints

DATASET = [{"input_ids": ids, "labels": ids} for ids in torch.randint(16, (8, 6), generator=torch.Generator().manual_seed(0))]


def new_model(is_adapter=False, last_step=None):
    """With dropout, so that its weights depend on the random state. It raises instead of the step after `last_step`."""
    torch.manual_seed(0)
    sizes = {"vocab_size": 16, "hidden_size": 8, "intermediate_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2}
    model = transformers.LlamaForCausalLM(transformers.LlamaConfig(**sizes, attention_dropout=0.5))
    model.steps = steps = []

    def count(module, _):
        if module.training:
            if len(steps) == last_step:
                raise InterruptedError
            steps.append(len(steps))

    model.lm_head.register_forward_pre_hook(count)
    return peft.get_peft_model(model, peft.LoraConfig(r=2, lora_dropout=0.5, task_type="CAUSAL_LM")) if is_adapter else model


def weights_of(model):
    return torch.cat([each.detach().flatten() for each in model.parameters()]).tolist()


def new_trainer(checkpoints, folder, model=None, compute_metrics=None, **options):
    quiet = {"report_to": "none", "disable_tqdm": True, "use_cpu": True}
    options = {"max_steps": 6, "save_steps": 1, "per_device_train_batch_size": 1, "learning_rate": 0.01, **quiet, **options}
    args = transformers.TrainingArguments(str(folder), **options)
    data = {"train_dataset": DATASET, "eval_dataset": DATASET[:1], "compute_metrics": compute_metrics}
    return transformers.Trainer(model or new_model(), args, callbacks=[checkpoints], **data)


def train(url, folder, model=None, client=None, **options):
    checkpoints = BucketCheckpoints(url, client=client)
    trainer = new_trainer(checkpoints, folder, model, **options)
    trainer.train(resume_from_checkpoint=checkpoints.download(trainer.args))
    return trainer


class FailingClient(Client):
    def upload_file(self, path, url):
        if url.endswith("checkpoint-4/rng_state_1.pth"):
            raise PermissionError(url)
        return super().upload_file(path, url)


def main(url, root):
    rank, results = int(os.environ["RANK"]), {}
    results["whole"] = weights_of(train(f"{url}/whole", f"{root}/whole-{rank}").model)
    for name, folder in (("empty", f"empty-{rank}"), ("shared", "shared"), ("swapped", f"swapped-first-{1 - rank}")):
        try:
            train(f"{url}/{name}", f"{root}/{name}-first-{rank}", client=FailingClient())
        except OSError as error:
            results[f"{name} error"] = repr(error)
        # The node that becomes rank 0 has files of rank 1 from a run that got further.
        if name == "swapped" and rank == 1:
            for step in (4, 5):
                os.makedirs(f"{root}/swapped-first-1/checkpoint-{step}", exist_ok=True)
                with open(f"{root}/swapped-first-1/checkpoint-{step}/rng_state_1.pth", "w") as file:
                    file.write("stale")
        model = train(f"{url}/{name}", f"{root}/{folder}").model
        results[name], results[f"{name} steps"] = weights_of(model), len(model.steps)
    with open(f"{root}/{rank}.json", "w") as file:
        json.dump(results, file)
    torch.distributed.barrier()


if __name__ == "__main__":
    main(*sys.argv[1:])
