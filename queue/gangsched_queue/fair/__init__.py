"""activeQ and backoffQ under a fair-share QueueSort, such as DRF or proportion.

Every binding changes a share, so a heap with fixed keys would soon be in the wrong order. A *tenant* is a Queue object,
which has a share. These stores sort the tenants, and then the entities within each tenant.
"""
