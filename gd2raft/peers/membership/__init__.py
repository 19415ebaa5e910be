"""This peer as a member of its pool: who belongs to it, who is online, and who votes."""
