"""The health codes for certificates, keys and unencrypted traffic."""

from gd2raft.core.findings import Code, Events, Severity

CERTIFICATE_ENDS = Code(
    "CERTIFICATE_ENDS",
    Severity.WARNING,
    "The TLS certificate of a volume's bricks on a peer expires within three weeks.",
    "Replace the certificate (ssl.own-cert) with a new one, then stop and start the volume.",
    "gd2 volume get {volume} ssl.own-cert",
    events=Events("CERTIFICATE_ENDS", "CERTIFICATE_RENEWED"),
    remark="certificate expiring",
    followed=True,
)
TOKEN_EXPIRES = Code(
    "TOKEN_EXPIRES",
    Severity.WARNING,
    "An API token expires soon, or has expired in the last 30 days. The warning begins three weeks "
    "ahead, but not before the last quarter of the token's lifetime. A token that was created for "
    "a week or less is not reported.",
    "Give its program a new token from `gd2 token create USER`. Then remove the old one with "
    "`gd2 token revoke ID`.",
    "gd2 token list",
)
TLS_PENDING = Code(
    "TLS_PENDING",
    Severity.WARNING,
    "`client.ssl` or `server.ssl` was changed on a started volume, but the volume still runs "
    "with the old setting.",
    "Set both options to the same value. To turn TLS on, first install certificates on all of "
    "the volume's peers and clients. Then stop and start the volume. A volume with redundancy "
    "can switch with `gd2 volume tls VOLUME on` or `off` instead.",
    "gd2 volume tls {volume} status",
    remark="TLS change pending",
)
VOLUME_KEYS_KNOWN = Code(
    "VOLUME_KEYS_KNOWN",
    Severity.INFO,
    "A detached peer knows the internal password of shared storage, or of a volume that limits "
    "its clients or uses squashing. Except for shared storage, the password is rotated automatically. "
    "Rotation waits for offline peers with bricks, for a rebalance, and for mounts on peers that "
    "need the old password.",
    "Run `gd2 volume rekey VOLUME` to rotate the password now or to see what prevents it. The "
    "volume stays available.",
    "gd2 volume rekey {volume}",
)
CLIENT_KEYS_OLD = Code(
    "CLIENT_KEYS_OLD",
    Severity.INFO,
    "Clients trust a certificate authority whose key was known to a detached peer, or the "
    "authority is being replaced.",
    "Run `gd2 client rekey start`. Install new files from `gd2 client certificate NAME` on "
    "each client, then run `gd2 client rekey commit`. Mounts keep working.",
    "gd2 client rekey start",
)
KEYS_RESTORED = Code(
    "KEYS_RESTORED",
    Severity.INFO,
    "Users or clients have keys that were restored from an export. Any key that was revoked "
    "after the export was made is valid again.",
    "Run `gd2 user remove` or `gd2 user renew` for each user. For clients, run "
    "`gd2 client rekey start`, install new files from `gd2 client certificate NAME` on each "
    "one, then run `gd2 client rekey commit`.",
    "gd2 user list",
)
PASSWORD_IN_CLEAR = Code(
    "PASSWORD_IN_CLEAR",
    Severity.INFO,
    "A volume without TLS sends its internal password unencrypted. Peers use the password to "
    "bypass squashing or `auth.allow`, and anyone who can read the network traffic can do the "
    "same.",
    "Install the files of `gd2 client certificate NAME` on each client, and stop the programs that "
    "have files open on the volume. Then run `gd2 volume tls VOLUME on`. If you trust the network, "
    "run `gd2 health acknowledge PASSWORD_IN_CLEAR` instead.",
    "gd2 volume tls {volume} status",
)
PLAIN_HTTP = Code(
    "PLAIN_HTTP",
    Severity.INFO,
    "The API also accepts plain HTTP. Anyone on the network can read that traffic.",
    "Once all programs use HTTPS, set rest.plain-http to `off`, or to `local` to allow plain "
    "HTTP only from each peer's own machine.",
    "gd2 cluster set rest.plain-http local",
)
