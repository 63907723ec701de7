"""Lets an event trace take the job-level path if its cluster is fixed, and each of its jobs starts whole.

``reader`` joins the events into jobs, ``allowed`` lists what their objects may state, and ``arrivals`` gives the jobs
the form that those of a table have.
"""
