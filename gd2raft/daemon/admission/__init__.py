"""What the initiator checks or looks up before a command is planned, and warns of afterwards."""
