"""Removes secrets from the text of a log.

GlusterFS writes whole volfiles to its logs, including the volumes' internal passwords. Secrets are
recognized by their form, which also covers former ones, and by their current values.
"""

import re
from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.keyspace import hide_secrets
from gd2raft.core.security.option_reach import SECRET_OPTIONS
from gd2raft.core.security.secret_options import HIDDEN, hide_in_text

SECRET_CHARS_MIN = 6
"""A shorter value also occurs in ordinary words, so it is recognized only by its option's name."""
_BY_FORM = re.compile(
    r"""(?x)
    ( (?i: password | secret | authorization ) ["']? (?: \s?[=:]\s? ) ["']? (?:Bearer\ )?
    | option\ \S{0,200}password[ ]
    | gd2key- | gd2token-
    | (?<=://) [^\s/@:]{1,256} : (?=[^\s/]{1,256}@)
    ) [^\s"'@]+
    | (-----BEGIN\ [A-Z ]{0,20}PRIVATE\ KEY-----) [^-]*
    """
)


def volume_secrets(view: model.View) -> set[str]:
    found: set[str] = set()

    def note(secret: str) -> str:
        found.add(secret)
        return secret

    for volume in view.volumes():
        hide_secrets(volume, note)
        values = (volume.options.get(name, "") for name in SECRET_OPTIONS)
        found.update(value for value in values if len(value) >= SECRET_CHARS_MIN)
    return found


def redact(text: str, known: Iterable[str] = ()) -> str:
    """Return the text with each secret replaced.

    >>> redact("12:  option auth.login.u1.password 0a1b-2c")
    '12:  option auth.login.u1.password [hidden]'
    >>> redact('url=https://ann:pw@example.com/a password="pw" gd2key-00ff b', known=[" b"])
    'url=https://ann:[hidden]@example.com/a password="[hidden]" gd2key-[hidden][hidden]'
    """
    text = _BY_FORM.sub(lambda found: (found[1] or found[2]) + HIDDEN, hide_in_text(text))
    for secret in known:
        text = text.replace(secret, HIDDEN)
    return text
