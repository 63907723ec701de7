"""What the commands print: tables, traces and their JSON documents."""
