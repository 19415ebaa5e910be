"""The health of certificates, keys and unencrypted traffic."""
