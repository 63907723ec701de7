"""Fair sharing as pure maths: resources, shares and what tenants deserve.

Nothing here knows a queue, a plugin or an engine; every file holds one formula and names where it comes from.
"""
