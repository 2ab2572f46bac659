"""Sentence embeddings behind a URL. Requests that arrive together share one pass through the model.

yr deploy examples/services/embeddings.py:handler --pip torch --pip transformers --cpu 2000 --memory 1024
yr invoke embeddings '{"text": "a cat sits on the mat"}'
"""

from __future__ import annotations

import os
from typing import Any

import torch
import yr
from transformers import AutoModel, AutoTokenizer

MODEL = os.environ.get("MODEL", "sentence-transformers/all-MiniLM-L6-v2")  # a name on Hugging Face, or a folder
tokenizer, model = AutoTokenizer.from_pretrained(MODEL), AutoModel.from_pretrained(MODEL)


def embed_all(texts: list[str]) -> list[list[float]]:
    """Return a vector of length 1 for each text: the mean of its tokens' states."""
    tokens = tokenizer(texts, padding=True, truncation=True, max_length=256, return_tensors="pt")
    with torch.inference_mode():
        states = model(**tokens).last_hidden_state
    sums = (states * tokens["attention_mask"].unsqueeze(-1)).sum(1)
    vectors: list[list[float]] = torch.nn.functional.normalize(sums).tolist()
    return vectors


embed = yr.batch(embed_all, max_size=int(os.environ.get("BATCH_SIZE", "32")), split=True)


def handler(event: dict[str, Any], context: yr.Context) -> list[float]:
    """Embed the text of one request."""
    vector: list[float] = embed(event["text"])
    return vector
