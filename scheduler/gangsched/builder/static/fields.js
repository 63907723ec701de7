// The form of each kind of row. `span` counts sixths of its width; `refers` names the kind of row to choose from.

const field = (name, label, span, more = {}) => ({ name, label, span, ...more });
const amounts = (prefix = "", title = "") => [
  field(`${prefix}cpu`, `${title}CPU`, 2, { stepped: true }),
  field(`${prefix}memory`, title ? `${title}memory` : "Memory", 2),
  field(`${prefix}gpu`, `${title}GPUs`, 2, { stepped: true }),
];

const name = field("name", "Name", 3);
const stage = field("stage", "Arrives in stage", 3, { hint: "1", stepped: true });
const priority = field("priority", "Priority of the tree", 3, { hint: "0", stepped: true });
const queue = field("queue", "Queue", 3, { refers: "queue", none: "default", rootOnly: true });
const namespace = field("namespace", "Namespace", 3, { hint: "default" });
const extra = field("extra", "Other fields, as YAML", 6, { lines: 5 });

const group = (title, members) => ({
  title,
  main: [
    name,
    field("parent", "Parent", 3, { refers: "composite", none: "none (a root)" }),
    field("policy", "Policy", 3, {
      options: [
        ["gang", "gang"],
        ["basic", "basic"],
      ],
    }),
    field("minimum", `Minimum ${members}`, 3, { stepped: true }),
    priority,
    field("topology", "Topology key", 3, { hint: "a node label" }),
    queue,
  ],
  more: [stage, namespace, extra],
});

export const FORMS = {
  composite: group("CompositePodGroup", "groups"),
  group: group("PodGroup", "pods"),
  pods: {
    title: "Pods",
    main: [
      field("count", "Pods", 3, { stepped: true }),
      field("parent", "Group", 3, { refers: "group", none: "none" }),
      ...amounts(),
      stage,
      field("during", "Arrives", 3, {
        options: [
          ["", "before a cycle"],
          ["yes", "during a cycle"],
        ],
      }),
      queue,
    ],
    more: [field("until", "Ends in stage", 3, { hint: "never", stepped: true }), priority, namespace, extra],
  },
  node: {
    title: "Node",
    main: [name, stage, ...amounts(), field("labels", "Labels", 6, { hint: "key=value, key=value" })],
    more: [extra],
  },
  queue: {
    title: "Queue",
    main: [
      name,
      field("weight", "Weight", 3, { hint: "1", stepped: true }),
      ...amounts("capability.", "Capability\n"),
      ...amounts("guarantee.", "Guarantee\n"),
      field("hierarchy", "HDRF path", 4, { hint: "root/NAME" }),
      field("weights", "Path weights", 2),
    ],
    more: [stage, extra],
    note: "A capability of 0 sets no limit on CPU or memory. For GPUs, it allows none.",
  },
  other: { title: "Object", main: [field("extra", "Manifest", 6, { lines: 16 }), stage], more: [] },
};
