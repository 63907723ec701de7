"""The active queue under ``retry: on-release``, where rejected jobs keep their place and no timer runs."""
