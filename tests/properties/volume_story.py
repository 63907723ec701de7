"""Volumes that jobs share, and the changes after which such a volume rules out nodes or stops doing so."""

from tests.claim_manifests import STORAGE, ZONE, manifest, nodes_with, pv, pvc

DRIVER = "files.example.com"
CLAIMS = ("data", "models", "zonal")


def volume(name, meta=None, **spec):
    source = {"csi": {"driver": DRIVER, "volumeHandle": name}}
    return pv(name, meta=meta, storageClassName="", accessModes=["ReadWriteMany", "ReadWriteOncePod"], **source, **spec)


def claim(name, mode="ReadWriteMany"):
    return pvc(name, of="", mode=mode, volumeName=name)


def bound_claims():
    """Two claims that rule out no node, and one that only the nodes of zone a can reach."""
    in_zone = volume("zonal", nodeAffinity={"required": nodes_with(ZONE, "a")})
    return [volume("data"), volume("models"), in_zone, *map(claim, CLAIMS)]


def mount(*names):
    return {"volumes": [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]}


def random_mount(draw):
    return mount(*draw.choice((["data"], ["data"], ["data"], ["models"], ["data", "models"], ["zonal"], [])))


def volume_limit(node_name, count):
    drivers = [{"name": DRIVER, "nodeID": node_name, "allocatable": {"count": count}}]
    return manifest(STORAGE, "CSINode", node_name, spec={"drivers": drivers})


def random_change(draw):
    """Return the steps of a change, and those that undo it. A step is "add", "update" or "delete", and a manifest."""
    name = draw.choice(("data", "data", "models"))
    limit = volume_limit(f"n{draw.randrange(3)}", draw.randrange(2))
    changes = [
        ([("delete", claim(name))], [("delete", volume(name)), ("add", volume(name)), ("add", claim(name))]),
        ([("delete", volume(name))], [("add", volume(name))]),
        ([("update", volume(name, {"labels": {ZONE: "b"}}))], [("update", volume(name))]),
        ([("update", claim(name, "ReadWriteOncePod"))], [("update", claim(name))]),
        ([("add", limit)], [("delete", limit)]),
    ]
    return draw.choice(changes)


def carry_out(engine, steps):
    for verb, subject in steps:
        (engine.delete if verb == "delete" else engine.apply)(subject)
