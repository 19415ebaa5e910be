"""Receives events, stores them, and delivers them to webhooks."""
