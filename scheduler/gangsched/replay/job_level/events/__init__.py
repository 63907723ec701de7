"""Lets an event trace take the job-level path if its cluster is fixed, and each of its jobs starts whole.

``reader`` joins the events into jobs, ``allowed`` lists what their objects may state, and ``arrivals`` gives the jobs
the form that those of a table have.

The replay reads the trace before it chooses the path, and the command shows how far it has read. The warnings and
errors of those lines come before the first call of ``on_progress``. The trace takes the path if all of this holds:

- It is a file, a tuple or a list with at least 50 jobs. A pipe, a generator, a DataFrame and a recording take the
  engine. So does a list beside ``on_progress``, because that callback may extend the list.
- It only adds objects. Its nodes, Queues and PriorityClasses come first, at time 0.
- Each job starts whole, and its objects follow one another at one time, each group before its members.

These jobs start whole:

- a pod without a group;
- a gang that has exactly its minimum of pods;
- a tree that needs all its children, which are such gangs and have no annotation but the queue;
- a batch Job that makes one pod or one such gang, and runs all its completions at once. It has no deadline, TTL or
  failure policy, and no user's kind has replaced the built-in one.

A job's pods must share one duration, time limit, queue, priority, node selector and list of tolerations. They may
request CPU, memory and NVIDIA's GPUs. Any other field that affects scheduling needs the engine, such as an affinity, a
topology or ``preemptionPolicy: Never``. So does a label or an annotation that ``allowed`` does not list. A key with a
null, or an empty ``status``, does not rule the path out, since ``kubectl create job --dry-run=client`` prints those.

A Namespace may come with the cluster, or directly before a job at that job's time. An object of a kind that gangsched
skips, such as a ConfigMap, may come anywhere. A Service or an object of Kueue needs the engine. So does the trace if:

- a node lists images or has a ``NoExecute`` taint, or the jobs have more than 64 different combinations of node
  selector and tolerations;
- a job names another scheduler, or states a uid of its own or a creation time other than its event's;
- a job's queue does not exist, under a fair sort or with ``--queues``;
- the configuration has ``jobOrder: name``;
- under ``easy``, the pods of a job differ in their requests;
- with DefaultPreemption, a job is a pod without a group or a batch Job, or its root lacks ``disruptionMode: all`` and
  is not a gang of one pod.
"""
