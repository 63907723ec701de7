"""The former name of the retry skipper."""

from gangsched.engine.accel.retries.skipper import RetrySkipper

IdleRetries = RetrySkipper
