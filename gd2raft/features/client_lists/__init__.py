"""The commands that edit the lists of clients. core/security/client_lists.py applies the lists."""
