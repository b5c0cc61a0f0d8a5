"""Runs a function in forked processes that form a process group. A forked rank need not import PyTorch again."""

import multiprocessing
import os
import pickle
import socket
import traceback

import torch
import torch.distributed as dist

FORK = multiprocessing.get_context("fork")


def on_ranks(count, job):
    """The results of `job(rank)`."""
    listener = socket.create_server(("127.0.0.1", 0))

    def run(rank, pipe):
        # OpenMP's threads do not survive a fork.
        torch.set_num_threads(1)
        os.environ["GLOO_SOCKET_IFNAME"] = "lo"
        try:
            descriptor = os.dup(listener.fileno()) if rank == 0 else None
            store = dist.TCPStore(*listener.getsockname(), count, is_master=rank == 0, master_listen_fd=descriptor)
            dist.init_process_group("gloo", store=store, rank=rank, world_size=count)
            result = job(rank)
            dist.barrier()
            pipe.send_bytes(pickle.dumps((None, result)))
        except BaseException:
            pipe.send_bytes(pickle.dumps((traceback.format_exc(), None)))

    processes, pipes = [], []
    with listener:
        try:
            for rank in range(count):
                own, theirs = FORK.Pipe()
                processes.append(FORK.Process(target=run, args=(rank, theirs)))
                processes[-1].start()
                pipes.append(own)
                theirs.close()
            failures, results = zip(*(pickle.loads(pipe.recv_bytes()) for pipe in pipes), strict=True)
        finally:
            for process in processes:
                process.kill()
                process.join()
    assert not any(failures), "\n".join(filter(None, failures))
    return list(results)
