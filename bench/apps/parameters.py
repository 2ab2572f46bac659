"""A synchronous parameter server: trainers get the weights and return gradients, both as torch tensors."""

from __future__ import annotations

import zlib
from typing import Any, Callable

import torch
from systems import CORES

STORE_MIB = 2048
STEPS = 40
BATCH = 32
INPUTS, CLASSES = 1000, 10


def network(width: int) -> torch.nn.Module:
    torch.manual_seed(0)
    return torch.nn.Sequential(torch.nn.Linear(INPUTS, width), torch.nn.ReLU(), torch.nn.Linear(width, CLASSES))


class Server:
    def __init__(self, width: int) -> None:
        self.model = network(width)
        self.optimizer = torch.optim.SGD(self.model.parameters(), lr=0.01)

    def weights(self) -> dict[str, torch.Tensor]:
        return self.model.state_dict()

    def apply(self, *gradients: list[torch.Tensor]) -> dict[str, torch.Tensor]:
        for parameter, (first, *others) in zip(self.model.parameters(), zip(*gradients)):
            parameter.grad = sum(others, first)
        self.optimizer.step()
        self.optimizer.zero_grad()
        return self.weights()


class Trainer:
    def __init__(self, width: int, seed: int) -> None:
        self.model = network(width)
        self.random = torch.Generator().manual_seed(seed)

    def gradients(self, weights: dict[str, torch.Tensor]) -> list[torch.Tensor]:
        self.model.load_state_dict(weights)
        self.model.zero_grad()
        inputs = torch.randn(BATCH, INPUTS, generator=self.random)
        torch.nn.functional.cross_entropy(self.model(inputs), inputs[:, :CLASSES].argmax(1)).backward()
        return [parameter.grad for parameter in self.model.parameters()]


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    width = 1000 * scale
    server = ray.remote(num_cpus=0)(Server).remote(width)
    trainers = [ray.remote(num_cpus=1)(Trainer).remote(width, seed) for seed in range(CORES)]

    def train(steps: int) -> list[int]:
        weights = server.weights.remote()
        for _ in range(steps):
            weights = server.apply.remote(*[trainer.gradients.remote(weights) for trainer in trainers])
        return [zlib.crc32(tensor.numpy()) for tensor in ray.get(weights).values()]

    train(2)
    return f"{width * INPUTS // 10**6} M weights, {STEPS} steps", lambda: train(STEPS)
