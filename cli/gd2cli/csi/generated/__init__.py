"""The protocol messages, which `./dev csi` generates."""
