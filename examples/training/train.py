"""Trains a small classifier, alone or under torchrun, and continues from checkpoint.pt if there is one."""

import argparse
import hashlib
import math
import os
from pathlib import Path
from typing import Any

import torch
from torch import distributed, nn
from torch.utils.data import DataLoader, Dataset, DistributedSampler

ARMS = 3
CHECKPOINT = Path("checkpoint.pt")


class Spiral(Dataset[tuple[torch.Tensor, int]]):
    """Noisy points on a spiral, labelled with their arm."""

    def __len__(self) -> int:
        return 768

    def __getitem__(self, index: int) -> tuple[torch.Tensor, int]:
        arm, radius = index % ARMS, index / len(self)
        angle = math.tau * (arm / ARMS + radius)
        return radius * torch.tensor([math.cos(angle), math.sin(angle)]) + 0.02 * torch.randn(2), arm


def save(state: dict[str, Any], path: Path) -> None:
    """Replaces a file atomically, so that the job can be stopped at any moment."""
    partial = path.with_suffix(".partial")
    torch.save(state, partial)
    partial.replace(path)


def restore(model: nn.Module, optimizer: torch.optim.Optimizer, rank: int) -> int:
    """Loads the checkpoint, which only rank 0 has, and returns the number of finished epochs."""
    states = [torch.load(CHECKPOINT, map_location="cpu") if rank == 0 and CHECKPOINT.exists() else None]
    if distributed.is_initialized():
        distributed.broadcast_object_list(states)
    state = states[0]
    if state is None:
        return 0
    model.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    print(f"resuming after epoch {state['epoch']}", flush=True)
    return int(state["epoch"])


def train(epochs: int, workers: int, device: torch.device) -> None:
    rank, ranks = (distributed.get_rank(), distributed.get_world_size()) if distributed.is_initialized() else (0, 1)
    torch.manual_seed(0)
    layers = [nn.Linear(2, 64), nn.ReLU(), nn.Dropout(0.1), nn.Linear(64, 64), nn.ReLU(), nn.Linear(64, ARMS)]
    model = nn.Sequential(*layers).to(device)
    optimizer = torch.optim.Adam(model.parameters(), lr=0.01)
    finished = restore(model, optimizer, rank)
    network = nn.parallel.DistributedDataParallel(model) if ranks > 1 else model
    data = Spiral()
    sampler: DistributedSampler[int] = DistributedSampler(data, num_replicas=ranks, rank=rank)
    loader = DataLoader(data, batch_size=64, sampler=sampler, num_workers=workers)

    for epoch in range(finished + 1, epochs + 1):
        # The order, the workers' noise and dropout depend only on the epoch, so a repeated epoch gives the same weights.
        torch.manual_seed(epoch * ranks + rank)
        sampler.set_epoch(epoch)
        for points, arms in loader:
            loss = nn.functional.cross_entropy(network(points.to(device)), arms.to(device))
            optimizer.zero_grad()
            loss.backward()
            optimizer.step()
        if rank == 0:
            save({"epoch": epoch, "model": model.state_dict(), "optimizer": optimizer.state_dict()}, CHECKPOINT)
            print(f"epoch {epoch}: loss {loss.item():.4f}", flush=True)

    if rank == 0:
        save({name: tensor.cpu() for name, tensor in model.state_dict().items()}, Path("model.pt"))
    weights = nn.utils.parameters_to_vector(model.parameters()).detach().cpu().numpy()
    print(f"rank {rank} of {ranks}: weights {hashlib.sha256(weights.tobytes()).hexdigest()[:16]}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--epochs", type=int, default=200)
    parser.add_argument("--workers", type=int, default=2, help="DataLoader processes")
    args = parser.parse_args()
    # Rounding depends on the number of threads, which could differ on the next machine.
    torch.set_num_threads(1)
    has_gpu = torch.cuda.is_available()
    if has_gpu:
        torch.cuda.set_device(int(os.environ.get("LOCAL_RANK", 0)))
    if distributed.is_torchelastic_launched():
        distributed.init_process_group("nccl" if has_gpu else "gloo")
    train(args.epochs, args.workers, torch.device("cuda" if has_gpu else "cpu"))
    if distributed.is_initialized():
        distributed.destroy_process_group()


if __name__ == "__main__":
    main()
