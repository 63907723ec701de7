"""Opens the checkpoints of version 3 that 2.1.0 and 2.2.0 wrote. Those of earlier versions pass these steps too.

Later releases write that version as well, so each step looks for its own sign.
"""
