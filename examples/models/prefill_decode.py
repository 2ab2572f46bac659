"""Prefill and decode in two processes, with the attention cache passed as device objects.

    pip install torch transformers
    python prefill_decode.py [MODEL]        # distilbert/distilgpt2, from huggingface.co

One process reads the prompt and sends its cache to the other, which writes the answer. The cache of the prompt's
first part is also kept in the node's memory, so the next question about the same text need not read it again.
"""

from __future__ import annotations

import hashlib
import os
import sys
import time
import uuid
from typing import Any

import yr
from yr.datasystem import DsTensorClient

TEXT = "The lighthouse keeper counted the ships that passed, and wrote each of them into a book. " * 30
QUESTION = "One night, a ship without a name"
NEW_TOKENS = 20


@yr.instance
class Stage:
    """A model, and a client for its tensors."""

    def __init__(self, name: str) -> None:
        import torch
        import transformers

        torch.set_grad_enabled(False)
        transformers.logging.disable_progress_bar()
        self.name = name
        self.tokenizer = transformers.AutoTokenizer.from_pretrained(name)
        self.model = transformers.AutoModelForCausalLM.from_pretrained(name).eval()
        self.client = DsTensorClient("", 0, device_id=0)  # of this worker's node
        self.client.init()
        _, cache = self.step([0], None)
        self.like = tensors_of(cache)  # of one token

    def step(self, tokens: list[int], cache: Any) -> tuple[int, Any]:
        """Reads tokens, and returns the likeliest next one."""
        import torch

        output = self.model(torch.tensor([tokens]), past_key_values=cache, use_cache=True, logits_to_keep=1)
        return int(output.logits[0, -1].argmax()), output.past_key_values

    def allocate(self, tokens: int) -> list[Any]:
        return [one.new_empty((*one.shape[:2], tokens, one.shape[3])) for one in self.like]

    def keys(self, stem: str) -> list[str]:
        return [f"{stem}-{n}" for n in range(len(self.like))]

    def prefix_keys(self, prefix: list[int]) -> list[str]:
        return self.keys(hashlib.sha256(repr((self.name, prefix)).encode()).hexdigest())

    def prefill(self, request: str, text: str, question: str) -> tuple[int, int, bool]:
        """Returns the first token, the length of the prompt, and whether its first part was in the node's memory."""
        prefix, rest = self.tokenizer.encode(text), self.tokenizer.encode(question)
        keys, stored = self.prefix_keys(prefix), self.allocate(len(prefix))
        cached = all(self.client.exist(keys)) and not self.client.mget_h2d(keys, stored)
        if cached:
            cache = cache_of(stored)
        else:
            _, cache = self.step(prefix, None)
            self.client.mset_d2h(keys, tensors_of(cache))
        token, cache = self.step(rest, cache)
        self.sending = tensors_of(cache)  # they have to stay until they are received
        self.sent = self.client.dev_send(self.keys(request), self.sending)
        return token, len(prefix) + len(rest), cached

    def receive(self, request: str, length: int) -> None:
        tensors = self.allocate(length)
        for future in self.client.dev_recv(self.keys(request), tensors):
            future.get()
        self.cache = cache_of(tensors)

    def decode(self, token: int) -> list[int]:
        tokens = [token]
        while len(tokens) < NEW_TOKENS:
            token, self.cache = self.step([token], self.cache)
            tokens.append(token)
        return tokens

    def alone(self, text: str, question: str) -> tuple[list[int], str]:
        """The same without any transfer."""
        token, self.cache = self.step(self.tokenizer.encode(text) + self.tokenizer.encode(question), None)
        tokens = self.decode(token)
        return tokens, self.tokenizer.decode(tokens)

    def forget(self, text: str) -> None:
        self.client.delete(self.prefix_keys(self.tokenizer.encode(text)))


def tensors_of(cache: Any) -> list[Any]:
    return [tensor.contiguous() for layer in cache.layers for tensor in (layer.keys, layer.values)]


def cache_of(tensors: list[Any]) -> Any:
    import transformers

    cache = transformers.DynamicCache()
    for layer, (keys, values) in enumerate(zip(tensors[::2], tensors[1::2])):
        cache.update(keys, values, layer)
    return cache


def main() -> None:
    name = sys.argv[1] if len(sys.argv) > 1 else "distilbert/distilgpt2"
    yr.init(edition="0.6")
    hub = {key: value for key, value in os.environ.items() if key.startswith("HF_")}
    stage = Stage.options(yr.InvokeOptions(cpu=500, memory=1500, env_vars={"YR_DEVICE": "host", **hub}))
    prefill, decode = stage.invoke(name), stage.invoke(name)
    (expected, answer), _ = yr.get([one.alone.invoke(TEXT, QUESTION) for one in (prefill, decode)])
    print(f"{QUESTION}{answer}".replace("\n", " "))
    yr.get(prefill.forget.invoke(TEXT))
    for _ in range(2):
        request, begun = uuid.uuid4().hex, time.perf_counter()
        token, length, cached = yr.get(prefill.prefill.invoke(request, TEXT, QUESTION))
        yr.get(decode.receive.invoke(request, length))
        took = (time.perf_counter() - begun) * 1000
        if yr.get(decode.decode.invoke(token)) != expected:
            sys.exit("the two processes wrote other tokens than one")
        how = "with" if cached else "without"
        print(f"{length} tokens {how} a cached prefix: the first after {took:.0f} ms; all are those of one process")
    yr.get(prefill.forget.invoke(TEXT))
    yr.finalize()


if __name__ == "__main__":
    main()
