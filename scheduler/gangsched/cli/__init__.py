"""The command line, with one file for each command. A command parses options and prints; other packages compute."""
