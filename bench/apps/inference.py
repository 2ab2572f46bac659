"""Batch inference: the program loads a model and puts it, and an actor on each core embeds batches of sentences."""

from __future__ import annotations

import os
import zlib
from pydoc_data.topics import topics
from typing import Any, Callable

import numpy as np
import torch
from systems import CORES
from transformers import AutoModel, AutoTokenizer

STORE_MIB = 2048
BATCH = 16
WORDS = 16  # of a sentence


class Embedder:
    def __init__(self, tokenizer: Any, model: torch.nn.Module) -> None:
        self.tokenizer, self.model = tokenizer, model

    def embed(self, sentences: list[str]) -> np.ndarray:
        tokens = self.tokenizer(sentences, padding="max_length", truncation=True, max_length=32, return_tensors="pt")
        with torch.inference_mode():
            states = self.model(**tokens).last_hidden_state
        mask = tokens["attention_mask"].unsqueeze(-1)
        return ((states * mask).sum(1) / mask.sum(1)).numpy()


def prepare(ray: Any, scale: int) -> tuple[str, Callable[[], Any]]:
    words = [word for text in topics.values() for word in text.split() if word.isalpha()]  # Python's manual
    sentences = [" ".join(words[at : at + WORDS]) for at in range(0, 128 * scale * WORDS, WORDS)]
    folder = os.environ["YR_BENCH_MODEL"]
    tokenizer, model = ray.put(AutoTokenizer.from_pretrained(folder)), ray.put(AutoModel.from_pretrained(folder))
    actors = [ray.remote(num_cpus=1)(Embedder).remote(tokenizer, model) for _ in range(CORES)]

    def embed(texts: list[str]) -> int:
        batches = [texts[at : at + BATCH] for at in range(0, len(texts), BATCH)]
        vectors = ray.get([actors[k % CORES].embed.remote(batch) for k, batch in enumerate(batches)])
        return zlib.crc32(np.concatenate(vectors))

    embed(sentences[: CORES * BATCH])
    return f"{len(sentences)} sentences", lambda: embed(sentences)
