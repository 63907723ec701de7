"""The actions of a session, one file each, after the packages of the same names in Volcano."""
