"""Plans the commit of a checkpoint. It needs fewer facts than a model, because one file names all that a reader loads.

A reader of a model takes whatever has the usual names, so a model's plan depends on what the folder and its remote hold. A reader of a
checkpoint takes only what its marker names, and fails or takes an earlier checkpoint if any of it is missing. So nothing is invalidated,
and a save does not wait for the uploads of a link.
"""

from collections.abc import Collection, Sequence

from .._weight_names import saved_models
from .facts import Change, Folder, Remote
from .plan import plan_publish
from .steps import Step


def plan_commit(marker: str, unused: Collection[str]) -> list[Step]:
    """For a distributed checkpoint, whose data is stored already. `unused` is the data that only the previous marker names.

    No fact of the folder or the remote could change this plan: each save gives its data new names, so the marker is the only file that
    is overwritten, and the change is atomic.
    """
    return plan_publish(Folder(), Change({marker: "changed"}, unused=unused), Remote())


def plan_listed_upload(names: Sequence[str], marker: str, listed: Collection[str], kept: Collection[str]) -> list[Step]:
    """For a checkpoint of the Trainer, whose marker lists its files. New weights supersede `listed` ones, unless these are `kept`.

    The folder is what the previous marker has `listed`, because a restore downloads nothing else. Its name has the training step, and any
    mixture of two saves of one step is valid. So no files count as `together`, and the remote needs no protection.
    """
    change = Change(
        files=dict.fromkeys([*names, marker], "added"),
        models=saved_models(names),
        may_remove=lambda name: name not in kept,
    )
    steps = plan_publish(Folder(listed), change, Remote())
    # The checkpoint mirrors a local folder. Which weights lie side by side there is the Trainer's choice.
    return [step for step in steps if step.action != "warn"]
