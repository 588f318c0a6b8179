"""Issues certificates for 127.0.0.1."""

import datetime
import ipaddress
import ssl
import subprocess

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

PEM = serialization.Encoding.PEM
LOOPBACK = "subjectAltName=IP:127.0.0.1"


def issue(path, issuer=None, serial=1, days=1, names=()):
    """Writes PATH.pem and PATH.key. Without an issuer it is an authority."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(f"CN={path.name}")
    signer, issuer_name = issuer or (key, name)
    start, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(it) for it in (-9, days))
    builder = x509.CertificateBuilder(issuer_name, name, key.public_key(), serial, start, end)
    builder = builder.add_extension(x509.BasicConstraints(not issuer, None), True)
    addresses = [x509.IPAddress(ipaddress.ip_address("127.0.0.1")), *map(x509.DNSName, names)]
    builder = builder.add_extension(x509.SubjectAlternativeName(addresses), False)
    path.with_suffix(".key").write_bytes(
        key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    path.with_suffix(".pem").write_bytes(builder.sign(signer, hashes.SHA256()).public_bytes(PEM))
    return key, name


def self_signed(path, *options):
    """Writes PATH.pem and PATH.key as `openssl req -x509` does by default, and returns a server's context."""
    certificate, key = path.with_suffix(".pem"), path.with_suffix(".key")
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate]
    subprocess.run([*command, *(options or ["-subj", "/CN=own", "-addext", LOOPBACK])], check=True, capture_output=True)
    return server_context(path)


def server_context(path):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(path.with_suffix(".pem"), path.with_suffix(".key"))
    return context
