"""Two ranks load batches with child processes, and add up their sums with torch's collectives."""

import os
import tempfile

import torch
import torch.distributed as distributed
import yr

RANKS = 2


@yr.instance
class Rank:
    def train(self, rank, meeting_file):
        distributed.init_process_group("gloo", f"file://{meeting_file}", rank=rank, world_size=RANKS)
        sums = []
        for strategy in sorted(torch.multiprocessing.get_all_sharing_strategies()):
            torch.multiprocessing.set_sharing_strategy(strategy)
            loader = torch.utils.data.DataLoader(torch.arange(8) + rank, batch_size=2, num_workers=2)
            total = sum(batch.sum() for batch in loader)
            distributed.all_reduce(total)
            sums.append(total.item())
        distributed.destroy_process_group()
        return sums


yr.init()
with tempfile.TemporaryDirectory() as folder:
    # With another library path, a worker comes from another template.
    options = [yr.InvokeOptions(env_vars={"LD_LIBRARY_PATH": f"/opt/{rank}"}) for rank in range(RANKS)]
    ranks = [Rank.options(each).invoke() for each in options]
    print(">", yr.get([each.train.invoke(rank, os.path.join(folder, "ranks")) for rank, each in enumerate(ranks)]))
