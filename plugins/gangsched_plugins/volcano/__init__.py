"""Volcano's session plugins: thin layers over the fair-share formulas and the kube node plugins."""
