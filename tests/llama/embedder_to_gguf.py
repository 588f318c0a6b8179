"""Downloads all-MiniLM-L6-v2 and writes it as a GGUF file for `llama-server --embeddings`: `embedder_to_gguf.py OUTPUT`."""

import json
import sys
from pathlib import Path

import gguf
import numpy as np
from huggingface_hub import hf_hub_download

MODEL = "sentence-transformers/all-MiniLM-L6-v2"


def download(name):
    return Path(hf_hub_download(MODEL, name))


def add_shape(writer, config):
    writer.add_name(MODEL)
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_layer_norm_eps(config["layer_norm_eps"])
    writer.add_causal_attention(False)
    writer.add_pooling_type(gguf.PoolingType.MEAN)
    writer.add_token_type_count(config["type_vocab_size"])


def add_tokenizer(writer):
    """WordPiece marks the continuation of a word with ##; llama.cpp marks its start with U+2581 instead."""
    pieces = download("vocab.txt").read_text(encoding="utf-8").rstrip("\n").split("\n")
    special = {piece for piece in pieces if len(piece) > 2 and piece[0] + piece[-1] == "[]"}
    respell = lambda piece: piece[2:] if piece.startswith("##") else "\u2581" + piece  # noqa: E731
    writer.add_tokenizer_model("bert")
    writer.add_token_list([piece if piece in special else respell(piece) for piece in pieces])
    writer.add_token_types([gguf.TokenType.CONTROL if piece in special else gguf.TokenType.NORMAL for piece in pieces])
    writer.add_bos_token_id(pieces.index("[CLS]"))
    writer.add_sep_token_id(pieces.index("[SEP]"))
    writer.add_unk_token_id(pieces.index("[UNK]"))
    writer.add_pad_token_id(pieces.index("[PAD]"))


def add_weights(writer, config):
    names = gguf.get_tensor_name_map(gguf.MODEL_ARCH.BERT, config["num_hidden_layers"])
    content = download("model.safetensors").read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    for name, entry in json.loads(content[8:start]).items():
        if name.startswith(("__", "pooler.")) or name.endswith("position_ids"):
            continue
        first, end = entry["data_offsets"]
        weights = np.frombuffer(content, "<f4", (end - first) // 4, start + first).reshape(entry["shape"])
        writer.add_tensor(names.get_name(name, try_suffixes=(".weight", ".bias")), weights)


def main(output):
    config = json.loads(download("config.json").read_text(encoding="utf-8"))
    writer = gguf.GGUFWriter(output, "bert")
    add_shape(writer, config)
    add_tokenizer(writer)
    add_weights(writer, config)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
