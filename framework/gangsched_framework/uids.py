"""Tells the uid that an API server has assigned from one that gangsched has made up."""

from __future__ import annotations


def is_server_uid(uid: str) -> bool:
    """Whether an API server assigned the uid. Our readers and builders make uids like ``Kind|namespace/name#n``."""
    return "|" not in uid
