"""`bench volfiles`: volfiles of random volumes, compared with glusterd's."""
