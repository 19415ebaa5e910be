"""The daemon process: starts and stops all components, wires the other packages together, and
serves REST and the peer RPC.
"""
