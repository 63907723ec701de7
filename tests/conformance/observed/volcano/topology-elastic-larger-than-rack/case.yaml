about: >-
  5 pods with a minimum of 2 and a hard tier 1; racks of 1 and 3 nodes. Observed on Volcano at commit ed72c7c:
  train-0, train-1, train-2, train-3, train-4 not bound; nobody evicted.
differs_reason: gangsched follows Volcano 1.16.1, which asks a rack for the room of the minimum only.
command: run -f in.yaml -c volcano-scheduler.conf -o json
exit: 1
json:
  bindings|default/train-0: null
  bindings|default/train-1: null
  bindings|default/train-2: null
  bindings|default/train-3: null
  bindings|default/train-4: null
  evicted|#: 0
