"""Skald's end-to-end encryption, checked against the protocol's test vectors.

    python seal.py ../../shared/client/skald/testdata/skald-crypto.txt
"""
import base64, hashlib, sys
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

if len(sys.argv) != 2:
    print("Usage: python seal.py VECTORS-FILE", file=sys.stderr)
    sys.exit(2)

answers = {}
for line in open(sys.argv[1]):
    name, equals, value = line.partition("=")
    if equals and not line.startswith("#") and name.strip() != "COUNTERS":
        words = name.split()
        decode = base64.b64decode if "(b64)" in words else bytes.fromhex
        answers[words[1] if words[0][0] == "V" else words[0]] = decode(value.strip())

def same(name, got):
    assert got == answers[name], f"{name}: {got.hex()} is not {answers[name].hex()}"
    print("ok", name)
    return got

def derive(secret, salt, info):
    return HKDF(hashes.SHA256(), 32, salt, info).derive(secret)

public = {}
for who in ("agent", "client"):  # all keys of an end follow from its seed
    seed = answers["SEED_" + who.upper()]
    x = X25519PrivateKey.from_private_bytes(same(f"{who}_x25519_priv", derive(seed, b"skald-kdf-v1", b"x25519")))
    e = Ed25519PrivateKey.from_private_bytes(same(f"{who}_ed25519_priv", derive(seed, b"skald-kdf-v1", b"ed25519")))
    public[who] = x, x.public_key().public_bytes_raw(), e, e.public_key().public_bytes_raw()
    same(f"{who}_x25519_pub", public[who][1])
    same(f"{who}_ed25519_pub", public[who][3])

(agent_x, _, _, agent), (_, client_x, client_e, client) = public["agent"], public["client"]
namespace = same("namespace_id", hashlib.sha256(b"skald-namespace-v1\0" + agent).digest())
shared = same("shared_secret", agent_x.exchange(X25519PublicKey.from_public_bytes(client_x)))
key = AESGCM(same("aes_key", derive(shared, b"skald-session-v1", b"aes-256-gcm")))
for way, direction, sender, recipient in (("a2c", 1, agent, client), ("c2a", 2, client, agent)):
    nonce = same(f"nonce_{way}", direction.to_bytes(4, "big") + (1).to_bytes(8, "big"))  # direction, counter
    same(f"sealed_{way}", key.encrypt(nonce, answers[f"PT_FRAMED_{way.upper()}"], same(f"aad_{way}", namespace + sender + recipient)))
same("auth_sig_client", client_e.sign(b"skald-relay-auth-v1\0" + answers["CHALLENGE_NONCE"]))
