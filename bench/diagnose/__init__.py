"""Plants causes of slowness in a real pool, and checks what `gd2 volume diagnose` names."""
