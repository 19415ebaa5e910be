"""The rule by which the daemon, its workers and gd2 verify the certificates of other servers.

The chain, the dates and the host name are verified, but without VERIFY_X509_STRICT. That flag is a
default of Python and of urllib3. It rejects a CA that a plain `openssl req -x509` made, although curl
and the system's other programs accept that CA.
"""

import ssl


def verifying_context(cafile: str | None = None, cadata: str | None = None) -> ssl.SSLContext:
    """Return a context that trusts the given CAs, or otherwise the system's. Raises OSError.

    Unless only `cadata` is given, this reads the system disk, so keep it off the event loop.
    """
    context = ssl.create_default_context(cafile=cafile, cadata=cadata)
    context.verify_flags = _without_strict(context.verify_flags)
    return context


def apply_to_libraries() -> None:
    """Apply the rule to every context that this process creates from now on.

    Apprise's services create their own contexts, directly or through urllib3, and accept none.
    """
    flags = vars(ssl.SSLContext)["verify_flags"]

    def set_flags(context: ssl.SSLContext, value: ssl.VerifyFlags) -> None:
        flags.fset(context, _without_strict(value))

    ssl.SSLContext.verify_flags = flags.setter(set_flags)


def _without_strict(flags: ssl.VerifyFlags) -> ssl.VerifyFlags:
    return flags & ~ssl.VERIFY_X509_STRICT
