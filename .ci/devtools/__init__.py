"""The parts of `./dev`. They import only the standard library."""
