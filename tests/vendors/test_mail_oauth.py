"""Alerts through a mail server that wants OAuth, and the causes of failed deliveries (docs/alerts.md)."""

import base64
import json
from urllib.parse import parse_qsl

import jwt
import pytest
from aiosmtpd.smtp import AuthResult

from support.admin import Refused
from support.certificates import self_signed
from support.gateway import started
from support.loopback_server import LoopbackServer
from support.mail import MailServer

MAILBOX, SECRET, TOKEN = "alerts@example.com", "canary-secret", "t" * 300


class Services(LoopbackServer):
    """A token service, and below `/slack` a webhook of an archived channel."""

    def __init__(self):
        self.asked = []
        super().__init__()

    def answer(self, _method, path, _headers, content):
        if path.startswith("/slack"):
            return 410, {}, b"channel_is_archived"
        form = dict(parse_qsl(content.decode()))
        self.asked.append((path, form))
        if form.get("client_secret", SECRET) != SECRET:
            return 401, {}, b'{"error": "invalid_client", "error_description": "AADSTS7000215: Invalid secret."}'
        return 200, {}, json.dumps({"access_token": TOKEN, "expires_in": 3600}).encode()


class Exchange(MailServer):
    """Rejects every password, as Microsoft 365 does."""

    def authenticate(self, *_):
        return AuthResult(success=False, handled=False, message="550 5.7.30 Basic authentication is not supported")

    async def auth_XOAUTH2(self, _server, arguments):
        is_right = base64.b64decode(arguments[1]).decode() == f"user={MAILBOX}\1auth=Bearer {TOKEN}\1\1"
        return AuthResult(success=is_right, handled=False)


@pytest.fixture(scope="module")
def services():
    with Services() as server:
        yield server


@pytest.fixture(scope="module")
def mail():
    with Exchange(login=(MAILBOX, SECRET)) as server:
        yield server


@pytest.fixture(scope="module")
def gateway(tmp_path_factory, services):
    with started(tmp_path_factory.mktemp("node"), "", {"AZURE_AUTHORITY_HOST": services.url}) as node:
        yield node


def delivery(gateway, name):
    (result,) = gateway.admin.call("POST", f"/receivers/{name}/test")["deliveries"]
    return result["delivered"], result["detail"]


def add(gateway, name, smtp, **fields):
    body = {"name": name, "kind": "email", "to": [f"{name}@example.com"], "smtp": smtp, **fields}
    return gateway.admin.call("PUT", f"/receivers/{name}", body)


def test_microsoft_365_refuses_the_password_and_takes_the_applications_token(gateway, mail, services):
    add(gateway, "a-ops", mail.smtp)
    is_delivered, detail = delivery(gateway, "a-ops")
    assert not is_delivered and "550 5.7.30" in detail and "smtp_oauth" in detail

    shown = gateway.shown("receiver", "set", "a-ops", "--smtp-oauth", "entra,tenant=acme,client_id=app")
    assert (shown["smtp"]["password"], shown["smtp_oauth"]["entra"]["tenant"]) == ("***", "acme")
    assert delivery(gateway, "a-ops")[0] and mail.to("a-ops@example.com")
    form = {"grant_type": "client_credentials", "client_id": "app", "client_secret": SECRET}
    assert services.asked == [("/acme/oauth2/v2.0/token", form | {"scope": "https://outlook.office365.com/.default"})]

    gateway.admin.call("POST", "/teams", {"name": "search"})
    add(gateway, "search", None, team="search")
    assert delivery(gateway, "search")[0], "a team shares the cluster's mail server"
    with pytest.raises(Refused, match="smtp_oauth: is only for the cluster"):
        add(gateway, "search", mail.smtp, team="search", smtp_oauth="google")

    gateway.shown("receiver", "set", "a-ops", "--smtp-password", "expired")
    assert "AADSTS7000215" in delivery(gateway, "a-ops")[1]
    assert SECRET not in json.dumps(gateway.admin.get("/audit")) + (gateway.file.data.parent / "node.log").read_text()


def test_no_setting_sends_the_stored_secret_to_another_token_service(gateway, mail, services):
    with pytest.raises(Refused, match="token_url"):
        add(gateway, "moved", mail.smtp, smtp_oauth={"entra": {"token_url": services.url}})


def test_gmail_takes_a_refresh_token_or_a_service_account(gateway, mail, services, tmp_path):
    user = {"type": "authorized_user", "client_id": "app", "client_secret": SECRET, "refresh_token": "again"}
    add(gateway, "gmail", mail.smtp | {"password": json.dumps(user | {"token_uri": services.url})}, smtp_oauth="google")
    assert delivery(gateway, "gmail")[0] and services.asked[-1][1]["refresh_token"] == "again"

    self_signed(tmp_path / "account")
    account = {"type": "service_account", "client_email": "robot@example.com", "token_uri": services.url}
    (tmp_path / "account.json").write_text(
        json.dumps(account | {"private_key": (tmp_path / "account.key").read_text()})
    )
    gateway.shown("receiver", "set", "gmail", "--smtp-password", f"${{file:{tmp_path}/account.json}}")
    assert delivery(gateway, "gmail")[0]
    claims = jwt.decode(services.asked[-1][1]["assertion"], options={"verify_signature": False})
    assert (claims["sub"], claims["scope"]) == (MAILBOX, "https://mail.google.com/")


def test_slacks_error_is_shown_with_its_cause(gateway, services):
    gateway.admin.call("POST", "/receivers", {"name": "slack", "kind": "slack", "url": f"{services.url}/slack/T0"})
    assert delivery(gateway, "slack") == (False, "status 410: channel_is_archived")
