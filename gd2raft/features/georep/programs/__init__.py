"""Programs that run in the system's Python, as gsyncd does. They use only the standard library."""
