"""The parts of `openlake.vllm_connector`. Imports point left:

    chunk_store, messages, options, prefix_caching, reloads, replicas <- plan, refusals, metrics, paged_cache <- scheduler, worker

Three rules exclude the usual faults of a connector:

- The network touches only staging buffers, each of which belongs to one transfer.
- Only the engine's thread touches the paged cache, in the order of the model's own work.
- A save copies its blocks in the step that names them. So it holds no block, and outlives a preemption or the end of its request.
"""
