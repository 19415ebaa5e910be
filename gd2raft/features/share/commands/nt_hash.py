"""The NT hash of a password, which is all that Samba needs to store.

It is MD4 (RFC 1320) of the password in UTF-16. OpenSSL 3 no longer offers MD4 to Python.
"""

lazy from Cryptodome.Hash import MD4


def nt_hash(password: str) -> str:
    """
    >>> nt_hash("password")
    '8846F7EAEE8FB117AD06BDD830B7586C'
    """
    return MD4.new(password.encode("utf-16-le")).hexdigest().upper()
