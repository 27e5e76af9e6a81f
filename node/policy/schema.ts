/** The Cedar schema of everything that the grid policy covers, apart from what plugins declare. */

const PRINCIPALS = `entity Group;
entity Role enum ["admin", "member", "node"];
entity Member in [Group, Role];`

const SIZE = `name: String,
  nodes: Long,
  cores: Long,
  totalCores: Long,
  gpus: Long,
  totalGpus: Long,
  memoryBytes: Long,
  exclusive: Bool,`

/** The actions that use one machine. A node's own policy covers only these. */
export const NODE_ACTIONS = ['job.submit', 'job.reserve', 'app.publish', 'app.connect'] as const

export const NODE_SCHEMA = `${PRINCIPALS}

entity Node { name: String, owners: Set<Member>, labels: Set<String> };

entity Job {
  ${SIZE}
  timeLimitSeconds: Long,
  image: String,
  priority: Long,
  arraySize: Long,
  queue: String,
};
action "job.submit" appliesTo { principal: Member, resource: Job, context: { node: Node } };

entity Reservation {
  ${SIZE}
  durationSeconds: Long,
};
action "job.reserve" appliesTo { principal: Member, resource: Reservation, context: { node: Node } };

entity Application { name: String };
action "app.publish", "app.connect" appliesTo { principal: Member, resource: Application, context: { node: Node } };`

const GRID_SCHEMA = `${NODE_SCHEMA}

entity Invitation { role: String, uses: Long, ttlSeconds: Long, labels: Set<String> };
action "vo.invite" appliesTo { principal: Member, resource: Invitation };

entity Space { name: String };
action "space.create", "object.read", "object.write" appliesTo { principal: Member, resource: Space };

entity Topic { name: String, space: String };
action "topic.publish", "topic.subscribe" appliesTo { principal: Member, resource: Topic };`

/** The types, actions and attributes of the schema above, apart from those that rules about files also use. */
const CORE_TERMS: ReadonlySet<string> = new Set(
  GRID_SCHEMA.match(/(?<=entity )(?!Member)\w+|\w+\.\w+|\b(?!name|principal|resource)\w+(?=:)/g),
)

export function isCoreTerm(term: string): boolean {
  return CORE_TERMS.has(term)
}

export function isNodeAction(action: string): boolean {
  return NODE_ACTIONS.some((one) => one === action)
}

export interface PolicySchemas {
  readonly current: string
  /** The schema for the rules that cover only files: what plugins declare. */
  readonly files: string
}

export function gridSchemas(declared: Iterable<string>): PolicySchemas {
  return { current: [GRID_SCHEMA, ...declared].join('\n\n'), files: ['entity Member;', ...declared].join('\n\n') }
}
