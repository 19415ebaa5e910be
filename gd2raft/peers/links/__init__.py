"""Owns what is known about the links between peers. A link works when a round trip completes.

`Links` in knowledge.py is the only interface. Server quorum, health, `ok-to-stop`, the warning about
outdated reads and `cluster recover` ask it, and keep no evidence of their own. It has three sources:

* log_traffic.py reads what the log's own messages show, which costs no further message.
* probe.py tests one link on request, with small and full-size packets and on both ports.
* peers/held_connections.py lets the kernels probe each other while a volume needs server quorum.

core/pool/links.py has the results and the rules that follow from them.
"""
