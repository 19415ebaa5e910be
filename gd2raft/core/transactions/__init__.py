"""The transaction state machine and the records that it stores."""
