"""The real store on a virtual clock, network and disk, for `bench sim` and for tests/store."""
