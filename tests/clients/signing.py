"""Reproduces the signing vectors with nothing but docs/internals/formats.md and the standard library.

Usage: python3 signing.py VECTORS.json. The Ed25519 here is slow and not constant-time: use a library for real keys.
"""

import base64
import hashlib
import json
import sys
from typing import Any

STRUCTS = {
    "rule": "from:str? to:str?",
    "terms": "id:str asset:str partner:str direction:str delivery:delivery energy:int load_min:int load_max:int? "
    "energy_total:int? valid_from:int? valid_until:int? price:int",
    "settlement": "meter:str epoch:int consumption:int label:str co2eq:int autoseal:int?",
    "batch": "roster:raw epoch:int label:str rows:row*",
    "row": "place:u32 consumption:int co2eq:int",
    "upsert": "asset:str type:text? rule:rule? metadata:map valid_from:int?",
    "contract": "terms:terms status:str priority:int",
    "limit": "name:str value:int",
    "allowance": "meter:str first:int last:int count:int old_drawn:int old_fed_in:int drawn:int fed_in:int",
    "market_terms": "kind:str price_rule:str k:int gate:int horizon:int max_energy:int min_price:int max_price:int "
    "imbalance_buy:int imbalance_sell:int",
    "order": "side:str energy:int price:int",
    "order_list": "market:str asset:str epoch:int revision:int orders:order*",
    "voter": "node:int key:raw?",
    "document": "name:text version:int valid_from:int content:bytes",
    "run": "number:int previous:raw first:int last:int entry:int root:raw content:bytes signatures:raw*",
}
ACTIONS = {
    0: "asset:str type:text? rule:rule? metadata:map",
    1: "terms:terms status:str priority:int",
    2: "contract:str change:str",
    3: "asset:str contracts:str*",
    4: "settlements:settlement*",
    5: "asset:str epoch:int",
    6: "asset:str epoch:int",
    7: "epoch:int under:str?",
    8: "asset:str approvals:int auditors:set",
    9: "asset:str epoch:int",
    10: "node:int key:raw peer:text?",
    11: "node:int",
    12: "node:int",
    13: "meters:str*",
    14: "batch:batch",
    15: "asset:str type:text? rule:rule? metadata:map valid_from:int",
    16: "contract:str change:str valid_from:int",
    17: "asset:str contracts:str* valid_from:int",
    18: "totals:settlement*",
    19: "node:int rules:int",
    20: "rules:int",
    21: "batch:batch",
    22: "meter:str time:int? reading:int stage:bool",
    23: "assets:upsert*",
    24: "contracts:contract*",
    25: "terms:terms priority:int notice:int",
    26: "contract:str terms:raw",
    27: "key:raw role:str scope:scope",
    28: "key:raw role:str scope:scope",
    29: "admins:set",
    30: "old:raw new:raw?",
    31: "auto:bool grace_epochs:int correction_epochs:int",
    32: "action:raw",
    33: "voters:voter* admins:set",
    34: "meter:str fed_in:bool",
    35: "meter:str time:int? reading:int",
    36: "allowances:allowance*",
    37: "action:raw",
    38: "asset:str record:record",
    39: "key:raw? reset:bool limits:limit*",
    40: "market:str terms:market_terms",
    41: "market:str",
    42: "market:str assets:str*",
    43: "lists:order_list*",
    44: "market:str assets:str*",
    45: "totals:settlement* flows:str?*",
    46: "contract:str new_id:str price:int energy:int valid_from:int? drop_later:bool",
    47: "first:int last:int",
}


def struct(layout: str, value: dict[str, Any]) -> bytes:
    fields = (field.split(":") for field in layout.split())
    return b"".join(encode(kind, value.get(name)) for name, kind in fields)


def encode(kind: str, value: Any) -> bytes:
    if kind.endswith("?"):
        return b"\0" if value is None else b"\1" + encode(kind[:-1], value)
    if kind.endswith("*"):
        return encode("u32", len(value)) + b"".join(encode(kind[:-1], item) for item in value)
    match kind:
        case "int":
            return int(value).to_bytes(8, "big", signed=True)
        case "u32":
            return int(value).to_bytes(4, "big")
        case "bool":
            return bytes([value])
        case "raw":
            return bytes.fromhex(value)
        case "str" | "text":
            text = str(value).encode()
            return len(text).to_bytes(2 if kind == "str" else 4, "big") + text
        case "bytes":
            return encode("u32", len(value) // 2) + bytes.fromhex(value)
        case "record":
            return b"\0" + encode("document", value) if "name" in value else b"\1" + encode("run", value)
        case "set":
            return encode("raw*", sorted(value))
        case "map":
            pairs = (encode("text", name) + encode("text", value[name]) for name in sorted(value))
            return encode("u32", len(value)) + b"".join(pairs)
        case "delivery":
            return encode("str", value[0]) + (encode("int?", value[1]) if value[0] == "shared" else b"")
        case "scope" if value == "*":
            return b"\0"
        case "scope":
            return (b"\1" if value[-1] in "/*" else b"\2") + encode("str", value.removesuffix("*"))
    return struct(STRUCTS[kind], value)


def digest(kind: str, content: bytes) -> bytes:
    return hashlib.sha256(f"gridseal/{kind}/v1\0".encode() + content).digest()


P = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, -1, P) % P
BASE = (15112221349535400772501151409588531511454012693041857206046113283949847762202, 4 * pow(5, -1, P) % P)


def add(a: tuple[int, int], b: tuple[int, int]) -> tuple[int, int]:
    t = D * a[0] * b[0] * a[1] * b[1] % P
    inverse = pow(1 - t * t, -1, P)
    return (a[0] * b[1] + a[1] * b[0]) * (1 - t) * inverse % P, (a[1] * b[1] + a[0] * b[0]) * (1 + t) * inverse % P


DOUBLES = [BASE]
for _ in range(254):
    DOUBLES.append(add(DOUBLES[-1], DOUBLES[-1]))


def times_base(scalar: int) -> bytes:
    point = (0, 1)
    for bit, double in enumerate(DOUBLES):
        if scalar >> bit & 1:
            point = add(point, double)
    return (point[1] | (point[0] & 1) << 255).to_bytes(32, "little")


def sign(seed: bytes, message: bytes) -> tuple[bytes, bytes]:
    """Returns the public key and the signature (RFC 8032)."""
    hashed = hashlib.sha512(seed).digest()
    secret = int.from_bytes(hashed[:32], "little") & (2**254 - 8) | 2**254
    public = times_base(secret)
    r = int.from_bytes(hashlib.sha512(hashed[32:] + message).digest(), "little") % ORDER
    commitment = times_base(r)
    k = int.from_bytes(hashlib.sha512(commitment + public + message).digest(), "little")
    return public, commitment + ((r + k * secret) % ORDER).to_bytes(32, "little")


def base64url(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def reproduce(given: dict[str, Any]) -> dict[str, Any]:
    """Returns the vectors with every derived value computed anew."""
    seed = bytes.fromhex(given["secret_key"])
    public = sign(seed, b"")[0]
    nonce = digest("idempotency-key", given["idempotency_key"].encode())[:16]
    head = public + nonce + encode("int", given["not_after"])
    actions = []
    for vector in given["actions"]:
        action = bytes([vector["tag"]]) + struct(ACTIONS[vector["tag"]], vector["fields"])
        signature = sign(seed, b"gridseal/envelope/v1\0" + bytes.fromhex(given["cluster"]) + head + action)[1]
        derived = {"action": action, "digest": digest("action", action), "signature": signature}
        if vector["tag"] == 25:
            derived["terms_digest"] = digest("terms", struct("terms:terms notice:int", vector["fields"]))
        actions.append(vector | {name: value.hex() for name, value in derived.items()})
    header = {"alg": "EdDSA", "typ": "gridseal-read+jwt"}
    claims = {"aud": given["cluster"], "sub": base64url(public), "exp": given["not_after"] // 1000}
    signed = ".".join(base64url(json.dumps(part, separators=(",", ":")).encode()) for part in (header, claims))
    token = f"{signed}.{base64url(sign(seed, signed.encode())[1])}"
    return given | {"public_key": public.hex(), "nonce": nonce.hex(), "token": token, "actions": actions}


if __name__ == "__main__":
    with open(sys.argv[1], encoding="utf-8") as file:
        vectors = json.load(file)
    ours = reproduce(vectors)
    for theirs, own in zip(vectors["actions"], ours["actions"], strict=True):
        assert theirs == own, f"{theirs['name']}: computed {own}"
    assert vectors == ours, "the public key, the nonce or the token differs"
    print(f"{len({vector['tag'] for vector in vectors['actions']})} kinds of action reproduced")
