"""A real mail server on loopback, which keeps what it receives."""

import email
import email.policy

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

from support.processes import free_ports
from support.wait import eventually


class MailServer:
    """`smtp` is a receiver's field of that name. The server rejects recipients that begin with `unknown`.

    `tls` is the `ssl.SSLContext` for a `security` other than `none`. `login` is a username and a password.
    """

    def __init__(self, security="none", tls=None, login=None):
        (self.port,) = free_ports(1)
        self.smtp = {"host": "127.0.0.1", "port": self.port, "security": security, "from": "quorate@example.com"}
        self.login, self.envelopes = login, []
        if login:
            self.smtp.update(username=login[0], password=login[1])
        self.controller = Controller(
            self,
            hostname="127.0.0.1",
            port=self.port,
            server_hostname="localhost",
            ready_timeout=30,
            ssl_context=tls if security == "tls" else None,
            tls_context=tls if security == "starttls" else None,
            require_starttls=security == "starttls",
            auth_require_tls=False,
            authenticator=self.authenticate,
        )

    def __enter__(self):
        self.controller.start()
        return self

    def __exit__(self, *_):
        self.controller.stop()

    def to(self, address):
        """Returns the parsed messages that a recipient got, oldest first."""
        contents = [it.content for it in list(self.envelopes) if address in it.rcpt_tos]
        return [email.message_from_bytes(content, policy=email.policy.default) for content in contents]

    def wait_for(self, address, text=""):
        """Returns a recipient's first message whose body has this text."""
        return eventually(
            lambda: [it for it in self.to(address) if text in it.get_content()], what=f"{text!r} for {address}"
        )[0]

    def authenticate(self, _server, _session, _envelope, _mechanism, given):
        return AuthResult(success=(given.login.decode(), given.password.decode()) == self.login, handled=False)

    async def handle_RCPT(self, _server, session, envelope, address, _options):
        if self.login and not session.authenticated:
            return "530 log in first"
        if address.startswith("unknown"):
            return "550 no such mailbox"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server, _session, envelope):
        self.envelopes.append(envelope)
        return "250 OK"
