"""Adds the load format `openlake` to vLLM, which calls `register` in each of its processes. Other load formats are not affected."""

import logging


def register() -> None:
    """The entry point of the plug-in. With a release of vLLM that lacks its classes, it only logs a warning."""
    try:
        from ._vllm_loader import install

        install()
    except (ImportError, AttributeError) as error:
        # A release without these classes must still start.
        logging.getLogger("openlake").warning("This release of vLLM cannot use --load-format openlake: %s", error)
