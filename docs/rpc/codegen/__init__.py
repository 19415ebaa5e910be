"""Generates documentation, CDDL, test vectors and C code from the peer RPC's methods.

Run it with `python -m docs.rpc.codegen`.

    schema.py      converts the msgspec structs into plain records
    compatible.py  finds the changes that would break older peers
    cddl.py        writes CDDL (RFC 8610) for readers and for zcbor
    vectors.py     writes golden messages in hex
    page.py        writes the table of methods in Markdown
    c_tree.py      writes the C codecs (with zcbor), framing and stubs
    zcbor_tool.py  installs and runs zcbor in its own environment
    output.py      writes or compares the generated files

A running daemon never imports this package. It does not interpret the messages, and the module that
declares them is an argument.
"""
