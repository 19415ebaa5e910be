"""Creates the directories that clients have mounted on a volume's new and emptied bricks.

A brick refuses the mount of a subdirectory that it lacks. Self-heal can take hours to get there, and
a new set gets the directory only when a mount of the whole volume looks it up.

On a sharded volume such a mount does harm, so a change that makes the bricks refuse it
needs consent, and health reports it where they do not.
"""
